// A leaked client certificate, on three members with TLS.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

const cluster = await startCluster({
  size: 3,
  tls: true,
  configuration: (id) => `auth: { administrators: [cert:operator] }\naudit: { file: ${id}.jsonl }`,
});
const { scratch } = cluster;
const directory = scratch.file('tls');
const folder = new ClusterFolder(directory, Date.now());
await folder.addClient('operator', []);
const follower = (await cluster.leader()) === 'a' ? 'b' : 'a';
const server = cluster.addressOf(follower);

const filesIn = (at: string) => ({
  ca: join(at, 'ca.crt'),
  certificate: join(at, 'client.crt'),
  key: join(at, 'client.key'),
});
const own = (name: string): string => join(directory, 'clients', name);
const as = (at: string, ...args: string[]) => {
  const flags = Object.entries(filesIn(at)).flatMap(([name, path]) => [`--${name}`, path]);
  return cluster.cli([...args, '--server', server, ...flags]);
};
const operator = (...args: string[]) => as(own('operator'), ...args);

/** Issues a certificate, and returns the folder of a copy. */
async function leak(name: string): Promise<string> {
  cpSync(await folder.addClient(name, []), scratch.file(name), { recursive: true });
  return scratch.file(name);
}

const clientWith = (at: string): RollcallClient => cluster.client({ tls: filesIn(at) });

const identityOf = (client: RollcallClient): Promise<string> =>
  client.access.whoAmI().then(
    ({ identity }) => identity,
    (error: Error) => error.message,
  );

it('ends the streams of a leaked certificate, while its service goes on with the renewed one', async () => {
  const thief = clientWith(await leak('web'));
  const service = clientWith(own('web'));
  const [stolen, kept] = [thief.watch({ service: 'db' }), service.watch({ service: 'db' })];
  await Promise.all([stolen.next(), kept.next()]);
  const ended = stolen.next().catch((error: Error) => error.message);

  expect((await cli('certs', 'renew', 'web', '--directory', directory)).stdout).not.toContain('operator');
  const revoked = await operator('certs', 'revoke', 'web', '--except', filesIn(own('web')).certificate);
  expect(revoked).toMatchObject({ exitCode: 0 });
  expect(await ended).toContain('was revoked');
  await operator('register', 'db', '--id', '1', '--persistent', '--endpoint', 'main=tcp://127.0.0.1:1');
  expect(await kept.next()).toMatchObject({ done: false });
  expect(await identityOf(service)).toBe('cert:web');
});

it('accepts a certificate that is issued right afterwards, also in a client that was rejected', async () => {
  const client = clientWith(await leak('ci'));
  await operator('certs', 'revoke', 'cert:ci');
  await expect.poll(() => identityOf(client)).toContain('was revoked');
  // The command dates the certificate, so it needs the time of the members.
  vi.spyOn(SystemClock.prototype, 'wallMs').mockImplementation(() => cluster.clock.wallMs());
  await cli('certs', 'renew', 'ci', '--directory', directory);
  cpSync(own('ci'), scratch.file('ci'), { recursive: true });
  await expect.poll(() => identityOf(client)).toBe('cert:ci');
});

it('audits calls with a revoked certificate, an unknown token or no credential', async () => {
  const copy = await leak('mail');
  await operator('certs', 'revoke', 'cert:mail');
  await expect.poll(async () => (await as(copy, 'discover', 'db')).stderr).toContain('was revoked');
  const token = scratch.write('unknown.token', 'planted-secret');
  for (const flags of [[], ['--token-file', token]])
    await cli('discover', 'db', '--server', server, '--ca', filesIn(copy).ca, ...flags);
  const audit = () => scratch.read(`${follower}.jsonl`);
  for (const [actor, message] of [
    ['cert:mail', 'was revoked'],
    ['anonymous', 'needs a client certificate'],
    ['anonymous', 'no such token'],
  ])
    await expect.poll(audit).toMatch(new RegExp(`${actor}.*127.0.0.1:.*Authenticate.*UNAUTHENTICATED.*${message}`));
  expect(audit()).not.toContain('planted-secret');
});

it('revokes one file, lists it, and undoes it', async () => {
  const copy = await leak('db');
  const { certificate } = filesIn(copy);
  await operator('certs', 'revoke', '--file', certificate);
  expect(await as(copy, 'services')).toMatchObject({ exitCode: 4 });
  expect((await operator('certs', 'revoked')).stdout).toMatch(/^db +[\da-f]{35} .* cert:operator$/m);
  expect((await operator('certs', 'revoke', 'db', '--except', certificate)).stderr).toContain('by its serial number');
  await operator('certs', 'revoke', '--file', certificate, '--undo');
  expect(await as(copy, 'services')).toMatchObject({ exitCode: 0 });
  expect((await operator('certs', 'revoke', 'db', '--undo')).stderr).toContain('also those of earlier revocations');
  expect(await operator('certs', 'revoke', 'db', '--undo', '--force')).toMatchObject({ exitCode: 3 });
  expect(await as(copy, 'certs', 'revoke', 'operator')).toMatchObject({ exitCode: 4 });
});

it('says what a revocation or its removal leaves as it is', async () => {
  const outcome = (exitCode: number, text: string) => ({ exitCode, stderr: expect.stringContaining(text) as string });
  expect(await operator('certs', 'revoke', 'a')).toMatchObject(outcome(6, 'does not affect the member a'));
  const earlier = filesIn(await leak('batch')).certificate;
  await operator('certs', 'revoke', 'batch');
  const later = filesIn(own('batch')).certificate;
  await new ClusterFolder(directory, cluster.clock.wallMs() + 60_000).renew('batch');
  for (const [chosen, expected] of [
    [['--file', earlier], outcome(6, 'are still revoked')],
    [['batch', '--serial', '1f'], outcome(6, 'are still revoked')],
    [['--file', later], outcome(0, 'other revocations of batch')],
  ] as const) {
    await operator('certs', 'revoke', ...chosen);
    expect(await operator('certs', 'revoke', ...chosen, '--undo')).toMatchObject(expected);
  }
});

it("rejects another cluster's certificate, and names a wrong CA", async () => {
  const other = new ClusterFolder(scratch.file('other'), Date.now());
  await other.addAuthorities();
  const at = await other.addClient('web', []);
  expect((await operator('certs', 'revoke', '--file', filesIn(at).certificate)).stderr).toContain(
    'no CA of this cluster',
  );
  expect((await as(at, 'services')).stderr).toContain('the ca.crt of this cluster with --ca');
});

it.each([
  [['operator'], 'would revoke the certificate of this call'],
  [['web', '--except', filesIn(own('operator')).certificate], 'is a certificate of operator, not of web'],
  [['--file', filesIn(own('operator')).ca], 'is not the certificate of a client'],
  [['--file', filesIn(own('operator')).key], 'holds no certificate'],
  [['web', '--serial', 'xyz'], 'hex digits'],
  [['web', '--serial', ''], '--serial is empty'],
  [['web', '--serial', '01', '--serial', '02'], 'run the command once for each'],
  [['web', '--except', 'a.crt', '--except', 'b.crt'], 'only one can be kept'],
  [['web*'], 'must be 1 to 64'],
])('rejects %j', async (args, message) => {
  const { exitCode, stderr } = await operator('certs', 'revoke', ...args);
  expect([exitCode, stderr]).toEqual([2, expect.stringContaining(message)]);
});
