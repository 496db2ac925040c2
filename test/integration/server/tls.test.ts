// Real members with TLS: as `rollcall init` sets them up, and on their way from plaintext.
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import type { PlannedMember } from '../../../src/cli/serve/member-template.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import type { MemberPlan } from '../../kit/cluster/member-plan.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { tlsConfigurationOf } from '../../kit/cluster/tls-files.ts';

const lifetime = { persistent: true } as const;
const instance = (id: string) => ({
  service: 'web',
  id,
  endpoints: [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }],
});

const scratch = new Scratch();
const folder = new ClusterFolder(scratch.file('cluster'), Date.now());
await folder.addAuthorities();
// The folder gives a member four ports in a row.
const first = await freePortRange(12);
const planned = ['a', 'b', 'c'].map((id, i): PlannedMember => ({ id, host: '127.0.0.1', port: first + 4 * i }));
const members: MemberPlan[] = [];
for (const member of planned) {
  const { id, port } = member;
  const configuration = join(await folder.addInitialMember(member, planned), 'member.yaml');
  // Without permissions, only TLS decides who may call.
  writeFileSync(
    configuration,
    readFileSync(configuration, 'utf8').replace('# web:', 'web:').replace('enforce: true', ''),
  );
  members.push({ id, client: port, peer: port + 1, http: port + 2, web: port + 3, configuration });
}
const cluster = await startCluster({ members });

const filesIn = (at: string) => ({
  ca: join(at, 'ca.crt'),
  certificate: join(at, 'client.crt'),
  key: join(at, 'client.key'),
});
const operator = filesIn(await folder.addClient('operator', []));
const { ca } = operator;
const reasonOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'no refusal',
    (error: unknown) => String(error),
  );

function httpsStatus(port: number | undefined, path: string, options: object = {}): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get(`https://127.0.0.1:${port}${path}`, { ca: readFileSync(ca), agent: false, ...options }, (response) => {
      resolve(response.resume().statusCode);
    }).on('error', reject);
  });
}

/** Registers until `stop`, which rejects if a call has failed. */
function keepWriting(client: RollcallClient) {
  let [calls, isOver] = [0, false];
  const calling = (async () => {
    for (; !isOver; calls++) await client.register({ instance: instance(`b-${calls % 10}`), lifetime });
  })();
  calling.catch(() => undefined);
  return {
    /** Resolves after more than ten further calls. */
    async progress() {
      const before = calls;
      await Promise.race([calling, until(() => calls > before + 10)]);
    },
    stop() {
      isOver = true;
      return calling;
    },
  };
}

describe('a cluster with TLS', () => {
  it('serves a client with a certificate, and tells a client without one what it needs', async () => {
    const own = cluster.client({ tls: operator });
    await own.register({ instance: instance('a'), lifetime });
    const { certificateExpiresMs, certificateValidFromMs = 0 } = await own.status();
    expect(Math.round((certificateExpiresMs - certificateValidFromMs) / 86_400_000)).toBe(365);
    expect(Math.round((certificateExpiresMs - Date.now()) / 86_400_000)).toBe(365);
    const anonymous = cluster.client({ tls: { ca } });
    expect(await reasonOf(anonymous.discover({ service: 'web' }))).toContain('needs a client certificate');
    const { token } = await own.access.createToken({ name: 'ci' });
    const named = cluster.client({ tls: { ca }, token });
    // A follower may not have applied the token yet.
    await expect.poll(() => named.access.whoAmI()).toMatchObject({ identity: 'token:ci', problem: '' });
  });

  it('rejects a client from another CA, and is rejected by a client that trusts another CA', async () => {
    const other = new ClusterFolder(scratch.file('other'), Date.now());
    await other.addAuthorities();
    const theirs = filesIn(await other.addClient('operator', []));
    const stranger = cluster.client({ tls: { ...theirs, ca } });
    expect(await reasonOf(stranger.discover({ service: 'web' }))).toContain('is not accepted');
    const wary = cluster.client({ failFast: true, tls: theirs });
    expect(await reasonOf(wary.discover({ service: 'web' }))).toMatch(/certificate/);
  });

  it('serves TLS on the HTTP port', async () => {
    // It is 503 during an election.
    await expect.poll(() => httpsStatus(cluster.member().http, '/healthz')).toBe(200);
  });

  it('shows metrics of services to clients with a certificate, and to programs on its machine', async () => {
    const scrape = (options?: object) => httpsStatus(cluster.member().web, '/metrics/services', options);
    expect(await scrape({ cert: readFileSync(operator.certificate), key: readFileSync(operator.key) })).toBe(200);
    expect(await scrape()).toBe(401);
    expect((await fetch(`${cluster.webOf()}/metrics/services`)).status).toBe(200);
  });

  it('reloads renewed certificates without a failed call', async () => {
    const writes = keepWriting(cluster.client({ tls: operator }));
    await folder.renew();
    await cluster.clock.advanceUntil(() => {
      for (const { id } of members) expect(cluster.logOf(id)).toContain('uses renewed certificates');
    });
    // It connects with its new certificate, and the others trust it.
    await cluster.kill('a', 'SIGTERM');
    cluster.start('a');
    await cluster.whole();
    await writes.progress();
    await writes.stop();
  });

  it('trusts a caller with the certificate of a member until the member is removed', async () => {
    const servers = cluster.clientAddresses.slice(0, 2);
    const tls = { ca, certificate: scratch.file('cluster/c/member.crt'), key: scratch.file('cluster/c/member.key') };
    const client = cluster.client({ servers, tls });
    expect((await client.access.whoAmI()).identity).toBe('member:c');
    await cluster.client({ servers, tls: operator }).cluster.removeMember({ memberId: 'c' });
    // A member that did not take part in the decision hears of it a moment later.
    await expect
      .poll(() => reasonOf(client.access.whoAmI()))
      .toContain('belongs to member c, which was removed from the cluster');
  });
});

it('a cluster migrates from plaintext to TLS and access control without a failed call', async () => {
  const plain = await startCluster({ size: 3, configuration: 'auth: { administrators: [] }' });
  const client = plain.client();
  const writes = keepWriting(client);
  const own = new ClusterFolder(plain.scratch.file('tls'), Date.now());
  await own.addAuthorities();
  const steps = [
    async (member: MemberPlan) => `insecure: true\n${await tlsConfigurationOf(own, member)}`,
    async () => 'insecure: false\nauth: { administrators: [cert:operator] }',
  ];
  for (const settingsOf of steps) {
    for (const member of plain.members) {
      plain.reconfigure(member.id, await settingsOf(member));
      await plain.kill(member.id, 'SIGTERM');
      plain.start(member.id);
      await plain.whole();
    }
  }
  const admin = plain.client({ tls: filesIn(await own.addClient('operator', [])) });
  const rules = [{ verbs: ['read', 'register'], service: 'web' }] as const;
  await admin.access.putRole({ name: 'web', rules, identities: ['anonymous'] });
  for (const enforcement of ['trial', 'on'] as const) {
    await admin.access.enforce(enforcement);
    await writes.progress();
  }
  expect(await reasonOf(client.listNamespaces())).toBe('no refusal');
  expect(await reasonOf(client.discover({ service: 'db' }))).toContain('a credential is required to read');
  await writes.stop();
});
