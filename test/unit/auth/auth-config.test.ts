import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { authSchema, issuersOf } from '../../../src/server/config/auth-config.ts';
import { needsQuotes } from '../../../src/daemon/config/config-fields.ts';

const sample = `
administrators: [cert:operator, token:ci, "jwt:https://kubernetes.default.svc:system:serviceaccount:a:b", anonymous]
jwt:
  - issuer: https://kubernetes.default.svc
    audience: rollcall
    algorithms: [RS256]
    keys: https://kubernetes.default.svc/openid/v1/jwks
    ca: /var/run/ca.crt
    tokenFile: token
  - issuer: b
    audience: rollcall
    algorithms: [ES256, EdDSA]
    keys: keys.json
`;

function problemsIn(text: string): string[] {
  const { error } = authSchema.safeParse(parse(text));
  return (error?.issues ?? []).map(({ path, message }) => `${path.join('.')}: ${message}`);
}

describe('the auth section', () => {
  it('may be missing', () => {
    expect(authSchema.parse(undefined)).toEqual({ administrators: [], enforce: false, jwt: [] });
  });

  it('resolves the paths of issuers', () => {
    expect(issuersOf(authSchema.parse(parse(sample)), (path) => resolve('/etc/rollcall', path))).toEqual([
      {
        issuer: 'https://kubernetes.default.svc',
        audience: 'rollcall',
        algorithms: ['RS256'],
        keys: {
          from: 'https://kubernetes.default.svc/openid/v1/jwks',
          ca: '/var/run/ca.crt',
          tokenFile: '/etc/rollcall/token',
        },
      },
      {
        issuer: 'b',
        audience: 'rollcall',
        algorithms: ['ES256', 'EdDSA'],
        keys: { from: '/etc/rollcall/keys.json', ca: undefined, tokenFile: undefined },
      },
    ]);
  });

  it('accepts plain HTTP for keys on loopback', () => {
    for (const host of ['127.0.0.1', 'localhost', '[::1]']) {
      expect(problemsIn(sample.replace('keys.json', `http://${host}:8080/keys`))).toEqual([]);
    }
  });

  it.each([
    ['an unsigned token', '[RS256]', '[none]', /^jwt\.0\.algorithms\.0: is "none"; write one of RS256, /],
    ['a shared secret', '[RS256]', '[RS256, HS256]', /^jwt\.0\.algorithms\.1: is "HS256"; write one of RS256, /],
    ['no algorithm', '[RS256]', '[]', /^jwt\.0\.algorithms: is empty; write/],
    [
      'no audience',
      '    audience: rollcall\n    algorithms: [RS256]',
      '    algorithms: [RS256]',
      /audience: is missing; w/,
    ],
    ['an empty issuer', 'issuer: b', 'issuer: ""', /^jwt\.1\.issuer: is empty; write/],
    ['a number as audience', 'audience: rollcall', 'audience: 7', new RegExp(`^jwt\\.0\\.audience: ${needsQuotes}$`)],
    ['keys over http', 'keys.json', 'http://issuer.example/keys', /^jwt\.1\.keys: is not an https address/],
    ['keys over ftp', 'keys.json', 'ftp://127.0.0.1/keys', /^jwt\.1\.keys: is not an https address/],
    [
      'a password in an address',
      'keys.json',
      'https://a:planted@127.0.0.1/',
      /^jwt\.1\.keys: has a password in it; [^@]+$/,
    ],
    ['an authority for a file', 'keys: keys.json', 'keys: keys.json\n    ca: a.crt', /^jwt\.1\.ca: has no effect/],
    ['an issuer twice', 'issuer: b', 'issuer: https://kubernetes.default.svc', /^jwt\.1\.issuer: begins like jwt\[0\]/],
    ['issuers that can be confused', 'issuer: b', 'issuer: https', /^jwt\.0\.issuer: begins like jwt\[1\]/],
    [
      'an identity without its kind',
      'cert:operator',
      'operator',
      /^administrators\.0: is not a valid identity; write cert:NAME/,
    ],
    [
      'a name that no certificate has',
      'cert:operator',
      '"cert:a b"',
      /^administrators\.0: is not a valid identity; write/,
    ],
    ['an administrator of an unknown issuer', 'token:ci', 'jwt:c:x', /^administrators\.1: names an issuer that/],
    ['an issuer as administrator', 'token:ci', '"jwt:b:"', /^administrators\.1: names an issuer that/],
    ['a word as administrators', /\[cert.*/, 'anonymous', /^administrators: write a list of identities/],
  ])('is rejected with %s', (_name, from, to, problem) => {
    const text = sample.replace(from, to);
    expect(text).not.toBe(sample);
    expect(problemsIn(text)).toEqual([expect.stringMatching(problem)]);
  });
});
