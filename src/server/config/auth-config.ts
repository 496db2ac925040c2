import * as z from 'zod';
import { jwtAlgorithms } from '../../registry/auth/jwt-verifier.ts';
import { clientIn, clientUri } from '../../domain/security/certificate-names.ts';
import { listOf } from '../../base/checked-list.ts';
import { choice, file, flag } from '../../daemon/config/config-fields.ts';
import { isPersonOrGroup, personProblem } from '../../domain/security/person-names.ts';
import { checkedText } from './checked-text.ts';
import { oidcSchema } from '../login/login-config.ts';
import { addressProblem, type ConfiguredIssuer, keysAddress } from '../access/jwt-keys.ts';

const administratorsMax = 1_000;
const issuersMax = 16;

const identities = 'write cert:NAME, token:NAME, user:NAME, group:NAME, jwt:ISSUER:SUBJECT or anonymous';

function identityProblem(identity: string): string | undefined {
  if (isPersonOrGroup(identity)) return personProblem(identity);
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
  issuer: checkedText('write the issuer claim of its tokens (iss), such as "https://issuer.example"'),
  audience: checkedText('write the audience claim of its tokens for this cluster (aud), such as "rollcall"'),
  algorithms: listOf(choice(jwtAlgorithms), {
    other: 'write a list of the algorithms that sign its tokens, such as [RS256]',
    empty: 'is empty; write the algorithms that sign its tokens, such as [RS256]',
    max: jwtAlgorithms.length,
    tooMany: 'names an algorithm twice; write each once',
  }),
  keys: checkedText('write the https address or the file of its JWK set', keysProblem),
  ca: file().default(''),
  tokenFile: file().default(''),
});

/** The `auth` section of the configuration: administrators, enforcement, trusted token issuers and company login. */
export const authSchema = z
  .strictObject({
    administrators: listOf(checkedText(identities, identityProblem), {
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
    oidc: oidcSchema.optional(),
  })
  .superRefine((auth, context) => {
    for (const { path, message } of togetherProblems(auth)) context.addIssue({ code: 'custom', path, message });
  })
  .prefault({});

type CheckedAuth = Readonly<Pick<z.output<typeof authSchema>, 'administrators' | 'jwt' | 'oidc'>>;

interface Together {
  readonly path: (string | number)[];
  readonly message: string;
}

function togetherProblems({ administrators, jwt, oidc }: CheckedAuth): Together[] {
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
    if (isPersonOrGroup(identity) && oidc === undefined) {
      problems.push({ path: ['administrators', i], message: 'needs a company login; add auth.oidc, or remove it' });
    }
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
