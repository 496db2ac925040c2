import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { checkServerName } from '../../../src/base/net/server-name.ts';
import { createCa, issue } from '../../../src/server/tls/certificate-authority.ts';

const nowMs = Date.UTC(2_030, 0);
const hosts = ['fd00::1', '10.0.0.1', 'api.test'];
const { certificate } = await issue(await createCa('ca', nowMs), { name: 'api', uri: 'test://api', hosts, nowMs });
const found = new X509Certificate(certificate).toLegacyObject();

it('accepts the names and addresses of a certificate, and no others', () => {
  const accepted = [...hosts, 'FD00:0::0001'];
  const all = [...accepted, 'fd00::2', '10.0.0.2', 'other.test'];
  expect(all.filter((host) => checkServerName(host, found) === undefined)).toEqual(accepted);
});

it('matches an IPv6 address that Node.js overlooks', () => {
  expect(checkServerName('fd00::1', { ...found, subjectaltname: 'DNS:api.test' })).toBeUndefined();
});
