// A member behind a proxy on its machine, as in a service mesh: it sees all callers at a loopback address.
import { readFileSync } from 'node:fs';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { expect, it, vi } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { readText } from '../../kit/project/project.ts';

const cluster = await startCluster({
  tls: true,
  configuration: 'tls: { localPlaintext: false, anonymousClients: true }',
});
const operator = cluster.client();
const memberFile = (name: string): string => cluster.scratch.file(`tls/a/${name}`);

it('a member with `localPlaintext: false` rejects plaintext on each port, and serves callers with TLS', async () => {
  const plain = cluster.client({ tls: undefined, failFast: true });
  await expect(plain.discover({ service: 'web' })).rejects.toThrow('this member requires TLS');
  await expect(fetch(`${cluster.webOf()}/metrics/services`)).rejects.toThrow('fetch failed');
  await expect(fetch(`${cluster.httpOf()}/healthz`)).rejects.toThrow('fetch failed');
  expect(await operator.access.whoAmI()).toMatchObject({ identity: 'cert:example' });
});

it('`localPlaintext: false` requires TLS files, and causes a warning with `insecure: true`', () => {
  const text = readText('cluster-configs/single.yaml').replace('localPlaintext: true', 'localPlaintext: false');
  expect(() => memberConfigOf(text, 'm.yaml', '/srv')).toThrow('tls.certificate: is missing');
  const withFiles = text.replaceAll(/^( {2}(?:certificate|key|memberCa)): ""/gm, '$1: file.pem');
  expect(memberConfigOf(withFiles, 'm.yaml', '/srv')).toMatchObject({ localPlaintext: false, warnings: [] });
  const { warnings } = memberConfigOf(withFiles.replace('insecure: false', 'insecure: true'), 'm.yaml', '/srv');
  expect(warnings.map(({ field }) => field)).toEqual(['tls.localPlaintext']);
});

it("the CLI in a member's pod works with the member's certificate files", async () => {
  const files = { CA: 'members-ca.crt', CERTIFICATE: 'member.crt', KEY: 'member.key' };
  cleanUp(vi.unstubAllEnvs);
  for (const [name, file] of Object.entries(files)) vi.stubEnv(`ROLLCALL_${name}`, memberFile(file));
  vi.stubEnv('ROLLCALL_SERVER', cluster.servers);
  expect((await cli('whoami')).stdout).toContain('member:a');
});

it('a caller cannot spoof its connection, and thus its identity, with a header', async () => {
  const secure = credentials.createSsl(readFileSync(memberFile('members-ca.crt')));
  const grpc = new Client(cluster.servers, secure, { 'grpc.ssl_target_name_override': 'localhost' });
  const identities = new Set<string | null | undefined>();
  const same = (bytes: Buffer): Buffer => bytes;
  await operator.status();
  // The connection of the operator is one of the first.
  for (let id = 1; id <= 10; id++) {
    const metadata = new Metadata();
    metadata.set('rollcall-connection', String(id));
    const response = await new Promise<Buffer>((resolve, reject) => {
      grpc.makeUnaryRequest('/rollcall.v1.Access/WhoAmI', same, same, Buffer.alloc(0), metadata, (error, bytes) => {
        if (bytes === undefined) reject(error ?? new Error('no answer'));
        else resolve(bytes);
      });
    });
    identities.add(rollcall.v1.WhoAmIResponse.decode(response).identity);
  }
  grpc.close();
  expect([...identities]).toEqual(['anonymous']);
});
