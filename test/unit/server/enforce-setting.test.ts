import { expect, it } from 'vitest';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { root } from '../../kit/project/project.ts';

const member = `memberId: a
dataDirectory: data
initialMembers: [{ id: a, peer: "127.0.0.1:7401", client: "127.0.0.1:7400" }]
listen: { client: "127.0.0.1:7400", peer: "127.0.0.1:7401", http: "127.0.0.1:7402" }`;
const jwt = 'jwt: [{ issuer: i, audience: rollcall, algorithms: [RS256], keys: keys.json }]';
const tls = 'tls: { certificate: m.crt, key: m.key, memberCa: ca.crt, clientCa: clients.crt }';

function configOf(administrators: string, rest: string = '') {
  const auth = `auth: { enforce: true, administrators: [${administrators}], ${jwt} }`;
  return memberConfigOf(`${member}\n${auth}\n${rest}\n`, 'a.yaml', root);
}

it.each([
  ['cert:operator', tls],
  ['jwt:i:alice', ''],
])('auth.enforce accepts the administrator %s', (administrators, rest) => {
  expect(configOf(administrators, rest)).toMatchObject({ alwaysEnforces: true, warnings: [] });
});

it.each([
  ['', tls, 'needs an administrator'],
  ['token:root', tls, 'needs an administrator'],
  ['cert:operator', '', 'needs an administrator'],
  ['"jwt:i:*"', '', 'needs an administrator'],
  ['cert:operator, anonymous', tls, 'has no effect'],
])('auth.enforce rejects the administrators [%s]', (administrators, rest, problem) => {
  expect(() => configOf(administrators, rest)).toThrow(`auth.enforce: ${problem}`);
});

it('an administrator with a wildcard causes a warning', () => {
  expect(configOf('jwt:i:alice, "jwt:i:*"').warnings).toMatchObject([{ field: 'auth.administrators[1]' }]);
});

it('rejects a login at Google that accepts private accounts', () => {
  const loginAt = (issuer: string, more: string) =>
    memberConfigOf(
      `${member}\nauth: { oidc: { issuer: "${issuer}", clientId: c, keyFile: k, ${more} } }\n`,
      'a.yaml',
      root,
    );
  const google = 'https://accounts.google.com';
  expect(() => loginAt(google, 'parameters: { hd: example.com }')).toThrow(/auth\.oidc\.issuer: .*requiredClaims/);
  expect(loginAt(google, 'requiredClaims: { hd: [example.com] }').warnings).toEqual([]);
  expect(loginAt('https://login.example.com', '').warnings).toEqual([]);
});
