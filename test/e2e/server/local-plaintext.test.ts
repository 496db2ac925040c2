// A member behind a proxy on its machine, as in a service mesh: it sees all callers at a loopback address.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { memberConfigOf } from '../../../src/server/config.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import { readText } from '../../kit/project/project.ts';

const directory = mkdtempSync(join(tmpdir(), 'rollcall-local-plaintext-'));
const memberFile = (name: string): string => join(directory, 'tls/a', name);
let cluster: Cluster;
let operator: RollcallClient;
let address: string;

beforeAll(async () => {
  const members = await planMembers(1, true);
  const { configurations, client } = await makeTls(join(directory, 'tls'), members);
  const rules = '  localPlaintext: false\n  anonymousClients: true\n';
  const configuration = new Map([...configurations].map(([id, lines]) => [id, `${lines}${rules}`]));
  cluster = new Cluster({ directory, members, configuration });
  cluster.startAll();
  [address = ''] = cluster.clientAddresses;
  const tls = { ca: client.ROLLCALL_CA, certificate: client.ROLLCALL_CERTIFICATE, key: client.ROLLCALL_KEY };
  operator = new RollcallClient({ servers: address, tls, callTimeoutMs: 60_000 });
  await until(async () => (await operator.status()).featureLevel >= 7 || undefined, 'the feature level');
});

afterAll(async () => {
  operator.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('a member with `localPlaintext: false` rejects plaintext on each port, and serves callers with TLS', async () => {
  const plain = new RollcallClient({ servers: address, failFast: true });
  await expect(plain.discover({ service: 'web' })).rejects.toThrow('this member requires TLS');
  plain.close();
  const [member] = cluster.members;
  await expect(fetch(`http://127.0.0.1:${member?.web}/metrics/services`)).rejects.toThrow('fetch failed');
  await expect(fetch(`http://127.0.0.1:${member?.http}/healthz`)).rejects.toThrow('fetch failed');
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
  const variables = Object.entries(files).map(([name, file]) => [`ROLLCALL_${name}`, memberFile(file)]);
  const env = { ...process.env, ...Object.fromEntries(variables), ROLLCALL_SERVER: address };
  const { stdout } = await promisify(execFile)(process.execPath, [launcher, 'whoami'], { env });
  expect(stdout).toContain('member:a');
});

it('a caller cannot spoof its connection, and thus its identity, with a header', async () => {
  const secure = credentials.createSsl(readFileSync(memberFile('members-ca.crt')));
  const grpc = new Client(address, secure);
  const identities = new Set<string | null | undefined>();
  const same = (bytes: Buffer): Buffer => bytes;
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
