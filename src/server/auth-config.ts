import * as z from 'zod';
import { jwtAlgorithms } from '../registry/auth/jwt-verifier.ts';
import { clientIn, clientUri } from '../domain/security/certificate-names.ts';
import { listOf } from '../base/checked-list.ts';
import { choice, file, flag, needsQuotes } from '../daemon/config/config-fields.ts';
import { addressProblem, type ConfiguredIssuer, keysAddress } from './jwt-keys.ts';

const textUnitsMax = 1_024;
const administratorsMax = 1_000;
const issuersMax = 16;

/** A string validated by `problemOf`. Errors never echo it, since a URL may contain a password. */
function text(instead: string, problemOf: (text: string) => string | undefined = () => undefined) {
  const field = z.unknown().transform((value, context): string => {
    const isText = typeof value === 'string' && value !== '' && value.length <= textUnitsMax;
    const problem = isText ? problemOf(value) : notText(value, instead);
    if (isText && problem === undefined) return value;
    context.issues.push({ code: 'custom', message: problem ?? '', input: value });
    return z.NEVER;
  });
  return field.describe('text');
}

function notText(value: unknown, instead: string): string {
  if (typeof value === 'number' || typeof value === 'boolean') return needsQuotes;
  if (value === undefined) return `is missing; ${instead}`;
  return `is ${value === null || value === '' ? 'empty' : `not text of up to ${textUnitsMax} characters`}; ${instead}`;
}

const identities = 'write cert:NAME, token:NAME, jwt:ISSUER:SUBJECT or anonymous';

function identityProblem(identity: string): string | undefined {
  const [, kind, name = ''] = /^(cert|token|jwt):(.+)$/.exec(identity) ?? [];
  const isName = clientIn(`URI:${clientUri(name)}`) === name;
  return identity === 'anonymous' || kind === 'jwt' || (kind !== undefined && isName)
    ? undefined
    : `is not a valid identity; ${identities}`;
}

function keysProblem(from: string): string | undefined {
  const address = keysAddress(from);
  return address === undefined ? undefined : addressProblem(address);
}

const issuer = z.strictObject({
  issuer: text('write the issuer claim of its tokens (iss), such as "https://issuer.example"'),
  audience: text('write the audience claim of its tokens for this cluster (aud), such as "rollcall"'),
  algorithms: listOf(choice(jwtAlgorithms), {
    other: 'write a list of the algorithms that sign its tokens, such as [RS256]',
    empty: 'is empty; write the algorithms that sign its tokens, such as [RS256]',
    max: jwtAlgorithms.length,
    tooMany: 'names an algorithm twice; write each once',
  }),
  keys: text('write the https address or the file of its JWK set', keysProblem),
  ca: file().default(''),
  tokenFile: file().default(''),
});

/** The `auth` section of the configuration: administrators, enforcement and trusted token issuers. */
export const authSchema = z
  .strictObject({
    administrators: listOf(text(identities, identityProblem), {
      other: 'write a list of identities, such as [cert:operator]',
      max: administratorsMax,
      tooMany: `has more than ${administratorsMax} identities; a few are enough`,
    }).default([]),
    enforce: flag().default(false),
    jwt: listOf(issuer, {
      other: 'write a list with issuer, audience, algorithms and keys of each issuer',
      max: issuersMax,
      tooMany: `has more than ${issuersMax} issuers; every token is trusted, so keep to a few`,
    }).default([]),
  })
  .superRefine((auth, context) => {
    for (const { path, message } of togetherProblems(auth)) context.addIssue({ code: 'custom', path, message });
  })
  .prefault({});

type CheckedAuth = Readonly<Pick<z.output<typeof authSchema>, 'administrators' | 'jwt'>>;

interface Together {
  readonly path: (string | number)[];
  readonly message: string;
}

function togetherProblems({ administrators, jwt }: CheckedAuth): Together[] {
  const problems: Together[] = [];
  for (const [i, { issuer: name, keys, ca, tokenFile }] of jwt.entries()) {
    // "jwt:a:b:c" would be the subject "b:c" of the issuer "a", and the subject "c" of "a:b".
    const rival = jwt.findIndex((other, at) => at !== i && `${name}:`.startsWith(`${other.issuer}:`));
    if (rival >= 0 && (rival < i || jwt[rival]?.issuer !== name)) {
      const message = `begins like jwt[${rival}].issuer, so that identities could be confused; leave one of them out`;
      problems.push({ path: ['jwt', i, 'issuer'], message });
    }
    if (keysAddress(keys) !== undefined) continue;
    if (ca !== '') problems.push({ path: ['jwt', i, 'ca'], message: 'has no effect, since keys is a file; remove it' });
    const message = 'has no effect, since keys is a file; remove it';
    if (tokenFile !== '') problems.push({ path: ['jwt', i, 'tokenFile'], message });
  }
  for (const [i, identity] of administrators.entries()) {
    const isKnown = jwt.some(
      ({ issuer: name }) => identity.startsWith(`jwt:${name}:`) && !identity.endsWith(`${name}:`),
    );
    if (!identity.startsWith('jwt:') || isKnown) continue;
    const message = 'names an issuer that is not in auth.jwt; write jwt:ISSUER:SUBJECT with one of its issuers';
    problems.push({ path: ['administrators', i], message });
  }
  return problems;
}

/** @param absolute Gives the absolute path of a file. */
export function issuersOf({ jwt }: CheckedAuth, absolute: (path: string) => string): ConfiguredIssuer[] {
  const named = (path: string): string | undefined => (path === '' ? undefined : absolute(path));
  return jwt.map(({ keys, ca, tokenFile, ...rest }) => {
    const from = keysAddress(keys) === undefined ? absolute(keys) : keys;
    return { ...rest, keys: { from, ca: named(ca), tokenFile: named(tokenFile) } };
  });
}

/** Logged at each start of a member that `mayLosePermissions`. */
export const enforceAdvice =
  'auth.enforce is not set, so a cluster that is new or has lost its data enforces no permissions; ' +
  'see docs/operating/access.md';

/** Whether a member identifies callers, but only stored data makes it enforce their permissions. */
export function mayLosePermissions(config: {
  readonly administrators: readonly string[];
  readonly alwaysEnforces: boolean;
  readonly tls: object | undefined;
}): boolean {
  const { administrators, alwaysEnforces, tls } = config;
  return !alwaysEnforces && (tls !== undefined || administrators.some((name) => name !== 'anonymous'));
}
