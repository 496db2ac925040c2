import * as z from 'zod';
import { listOf } from '../../base/checked-list.ts';
import { file, wholeNumber } from '../../daemon/config/config-fields.ts';
import type { ConfigProblem } from '../../daemon/config/config-document.ts';
import { checkedText } from '../config/checked-text.ts';
import { addressProblem, keysAddress } from '../access/jwt-keys.ts';

/** The key `auth.oidc`. Its paths are absolute; '': none. */
export type LoginConfig = Readonly<z.output<typeof oidcSchema>>;

const scopesMax = 32;
const claimValuesMax = 100;
/** These protect a login, or have a key of their own. */
const ownParameters: readonly string[] = [
  'client_id',
  'code_challenge',
  'code_challenge_method',
  'nonce',
  'redirect_uri',
  'response_mode',
  'response_type',
  'scope',
  'state',
];

function issuerProblem(issuer: string): string | undefined {
  const address = keysAddress(issuer);
  if (address === undefined) return 'is not an address; write one such as "https://login.example.com"';
  if (address.username + address.password !== '') return 'has a password in it; write a path as clientSecretFile';
  return addressProblem(address);
}

const scopeProblem = (scope: string): string | undefined =>
  /^[!#-+\--[\]-~]+$/.test(scope) ? undefined : 'is not one scope; write a list, such as [openid, email]';

export const oidcSchema = z.strictObject({
  issuer: checkedText('write the address of the provider, such as "https://login.example.com"', issuerProblem),
  clientId: checkedText('write the id of the client that you registered at the provider'),
  clientSecretFile: file().default(''),
  keyFile: checkedText('write the path of a file from `openssl rand -base64 32`, the same on all members'),
  ca: file().default(''),
  scopes: listOf(checkedText('write a scope, such as email', scopeProblem), {
    other: 'write a list, such as [openid, email, groups]',
    max: scopesMax,
    tooMany: `has more than ${scopesMax} scopes`,
  }).default([]),
  nameClaim: checkedText('write the name of a claim, such as preferred_username').optional(),
  groupsClaim: checkedText('write the name of a claim, such as groups').default('groups'),
  requiredClaims: z
    .record(
      z.string(),
      listOf(checkedText('write a value of the claim, such as example.com'), {
        other: 'write a list of the accepted values, such as [example.com]',
        empty: 'is empty, so nobody could log in; write the accepted values',
        max: claimValuesMax,
        tooMany: `has more than ${claimValuesMax} values`,
      }),
    )
    .default({}),
  parameters: z
    .record(z.string(), checkedText('write the value of the parameter'))
    .superRefine((parameters, context) => {
      for (const name of ownParameters.filter((each) => Object.hasOwn(parameters, each))) {
        context.addIssue({ code: 'custom', path: [name], message: 'is set by Rollcall; remove it' });
      }
    })
    .default({}),
  hours: wholeNumber(1, 720, 'hours').default(12),
});

/** Google also verifies the company address of a private account, which outlives the employment. */
export function loginProblems(oidc: LoginConfig | undefined): ConfigProblem[] {
  if (oidc === undefined || keysAddress(oidc.issuer)?.hostname !== 'accounts.google.com') return [];
  if (Object.hasOwn(oidc.requiredClaims, 'hd')) return [];
  const text =
    'is Google, where anybody has an account, and private ones can have addresses of your company; ' +
    'accept only your own with `requiredClaims: { hd: [example.com] }`';
  return [{ path: ['auth', 'oidc', 'issuer'], text }];
}

/** @param absolute Gives the absolute path of a file. */
export function loginConfigOf(oidc: LoginConfig, absolute: (path: string) => string): LoginConfig {
  const named = (path: string): string => (path === '' ? '' : absolute(path));
  return { ...oidc, keyFile: named(oidc.keyFile), clientSecretFile: named(oidc.clientSecretFile), ca: named(oidc.ca) };
}
