// Real members with TLS: as `rollcall init` sets them up, and on their way from plaintext.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import type { PlannedMember } from '../../../src/cli/serve/member-template.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import type { ClientTls } from '../../../src/client/connection/client-tls.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { type MemberPlan, planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { tlsConfigurationOf } from '../../kit/cluster/tls-files.ts';

const lifetime = { persistent: true } as const;
const instance = (id: string) => ({
  service: 'web',
  id,
  endpoints: [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }],
});

const directory = mkdtempSync(join(tmpdir(), 'rollcall-tls-'));
const folder = new ClusterFolder(join(directory, 'cluster'), Date.now());
let members: readonly MemberPlan[];
let cluster: Cluster;

const filesOf = (name: string): ClientTls => {
  const at = join(directory, 'cluster/clients', name);
  return { ca: join(at, 'ca.crt'), certificate: join(at, 'client.crt'), key: join(at, 'client.key') };
};
const reasonOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'no refusal',
    (error: unknown) => String(error),
  );

beforeAll(async () => {
  // The folder gives a member four ports in a row.
  const first = await freePortRange(12);
  const plans = ['a', 'b', 'c'].map((id, i): MemberPlan => {
    const client = first + 4 * i;
    return { id, client, peer: client + 1, http: client + 2, web: client + 3 };
  });
  await folder.addAuthorities();
  const planned = plans.map(({ id, client }): PlannedMember => ({ id, host: '127.0.0.1', port: client }));
  for (const member of planned) {
    const path = join(await folder.addInitialMember(member, planned), 'member.yaml');
    writeFileSync(path, readFileSync(path, 'utf8').replace('# web:', 'web:'));
  }
  await folder.addClient('operator', []);
  members = plans.map((plan) => ({ ...plan, configuration: join(directory, 'cluster', plan.id, 'member.yaml') }));
  cluster = new Cluster({ directory, members });
  cluster.startAll();
  await cluster.leader(60_000);
});

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

describe('a cluster with TLS', () => {
  it('serves a client with a certificate, and tells a client without one what it needs', async () => {
    const own = new RollcallClient({ servers: cluster.clientAddresses, tls: filesOf('operator') });
    await own.register({ instance: instance('a'), lifetime });
    const { certificateExpiresMs, certificateValidFromMs = 0 } = await own.status();
    expect(Math.round((certificateExpiresMs - certificateValidFromMs) / 86_400_000)).toBe(365);
    expect(Math.round((certificateExpiresMs - Date.now()) / 86_400_000)).toBe(365);
    const { ca } = filesOf('operator');
    const anonymous = new RollcallClient({ servers: cluster.clientAddresses, tls: { ca: ca ?? '' } });
    expect(await reasonOf(anonymous.discover({ service: 'web' }))).toContain('needs a client certificate');
    await until(async () => (await own.status()).featureLevel >= 5 || undefined, 'the feature level');
    const { token } = await own.access.createToken({ name: 'ci' });
    const named = new RollcallClient({ servers: cluster.clientAddresses, tls: { ca: ca ?? '' }, token });
    // A follower may not have applied the token yet.
    await expect.poll(() => named.access.whoAmI()).toMatchObject({ identity: 'token:ci', problem: '' });
    for (const client of [own, anonymous, named]) client.close();
  });

  it('rejects a client from another CA, and is rejected by a client that trusts another CA', async () => {
    const other = new ClusterFolder(join(directory, 'other'), Date.now());
    await other.addAuthorities();
    const theirs = await other.addClient('operator', []);
    const strange = { certificate: join(theirs, 'client.crt'), key: join(theirs, 'client.key') };
    const { ca = '' } = filesOf('operator');
    const stranger = new RollcallClient({ servers: cluster.clientAddresses, tls: { ca, ...strange } });
    expect(await reasonOf(stranger.discover({ service: 'web' }))).toContain('is not accepted');
    const options = { servers: cluster.clientAddresses, failFast: true, callTimeoutMs: 30_000 };
    const wary = new RollcallClient({ ...options, tls: { ca: join(theirs, 'ca.crt'), ...strange } });
    expect(await reasonOf(wary.discover({ service: 'web' }))).toMatch(/certificate/);
    stranger.close();
    wary.close();
  });

  it('serves TLS on the HTTP port', async () => {
    const ca = readFileSync(filesOf('operator').ca ?? '');
    const [member] = members;
    const status = () =>
      new Promise((resolve, reject) => {
        get(`https://127.0.0.1:${member?.http}/healthz`, { ca, agent: false }, (response) => {
          response.resume();
          resolve(response.statusCode);
        }).on('error', reject);
      });
    // It is 503 during an election.
    await expect.poll(status).toBe(200);
  });

  it('shows metrics of services to clients with a certificate, and to programs on its machine', async () => {
    const { ca = '', certificate = '', key = '' } = filesOf('operator');
    const [member] = members;
    const scrape = (options: object): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        const address = `https://127.0.0.1:${member?.web}/metrics/services`;
        get(address, { ca: readFileSync(ca), agent: false, ...options }, (response) => {
          response.resume();
          resolve(response.statusCode);
        }).on('error', reject);
      });
    expect(await scrape({ cert: readFileSync(certificate), key: readFileSync(key) })).toBe(200);
    expect(await scrape({})).toBe(401);
    expect((await fetch(`http://127.0.0.1:${member?.web}/metrics/services`)).status).toBe(200);
  });

  it('reloads renewed certificates without a failed call', async () => {
    const client = new RollcallClient({ servers: cluster.clientAddresses, tls: filesOf('operator') });
    let isOver = false;
    let calls = 0;
    const calling = (async () => {
      for (; !isOver; calls++) await client.register({ instance: instance(`b-${calls % 10}`), lifetime });
    })();
    await folder.renew();
    await until(async () => {
      const texts = members.map(({ id }) => readFileSync(cluster.logFileOf(id), 'utf8'));
      return texts.every((text) => text.includes('uses renewed certificates')) || undefined;
    }, 'renewed certificates');
    // It connects with its new certificate, and the others trust it.
    const [first = { id: '' }] = members;
    await cluster.kill(first.id, 'SIGTERM');
    cluster.start(first.id);
    await cluster.whole(60_000);
    isOver = true;
    await calling;
    expect(calls).toBeGreaterThan(10);
    client.close();
  });

  it('trusts a caller with the certificate of a member until the member is removed', async () => {
    const gone = must(members.at(-1), 'a member');
    const [certificate, key] = ['member.crt', 'member.key'].map((name) => join(directory, 'cluster', gone.id, name));
    const servers = members.filter(({ id }) => id !== gone.id).map(({ client }) => `127.0.0.1:${client}`);
    const tls = { ca: filesOf('operator').ca ?? '', certificate: certificate ?? '', key: key ?? '' };
    const client = new RollcallClient({ servers, tls });
    expect((await client.access.whoAmI()).identity).toBe(`member:${gone.id}`);
    const own = new RollcallClient({ servers, tls: filesOf('operator') });
    await own.cluster.removeMember({ memberId: gone.id });
    // A member that did not take part in the decision hears of it a moment later.
    const rejection = await until(async () => {
      const reason = await reasonOf(client.access.whoAmI());
      return reason === 'no refusal' ? undefined : reason;
    }, 'a refusal');
    expect(rejection).toContain(`belongs to member ${gone.id}, which was removed from the cluster`);
    for (const each of [client, own]) each.close();
  });
});

it('a cluster migrates from plaintext to TLS and access control without a failed call', async () => {
  const moving = join(directory, 'moving');
  const plans = await planMembers(3);
  const plain = new Cluster({ directory: moving, members: plans });
  plain.startAll();
  await plain.leader(60_000);
  const client = new RollcallClient({ servers: plain.clientAddresses });
  let isOver = false;
  let calls = 0;
  const calling = (async () => {
    for (; !isOver; calls++) await client.register({ instance: instance(`c-${calls % 10}`), lifetime });
  })();
  const own = new ClusterFolder(join(moving, 'tls'), Date.now());
  await own.addAuthorities();
  const administrators = 'auth:\n  administrators: [cert:operator]\n';
  for (const isInsecure of [true, false]) {
    for (const plan of plans) {
      const { id } = plan;
      const path = join(moving, `${id}.yaml`);
      if (isInsecure) {
        const tls = await tlsConfigurationOf(own, plan);
        writeFileSync(path, `${readFileSync(path, 'utf8')}\ninsecure: true\n${tls}`);
      } else writeFileSync(path, readFileSync(path, 'utf8').replace('insecure: true\n', administrators));
      await plain.kill(id, 'SIGTERM');
      plain.start(id);
      await plain.whole(60_000);
    }
  }
  const files = await own.addClient('operator', []);
  const tls = { ca: join(files, 'ca.crt'), certificate: join(files, 'client.crt'), key: join(files, 'client.key') };
  const admin = new RollcallClient({ servers: plain.clientAddresses, tls });
  const rules = [{ verbs: ['read', 'register'], service: 'web' }] as const;
  await admin.access.putRole({ name: 'web', rules, identities: ['anonymous'] });
  for (const enforcement of ['trial', 'on'] as const) {
    const before = calls;
    await admin.access.enforce(enforcement);
    await until(async () => calls > before + 10 || undefined, 'further calls');
  }
  expect(await reasonOf(client.listNamespaces())).toBe('no refusal');
  expect(await reasonOf(client.discover({ service: 'db' }))).toContain('a credential is required to read');
  isOver = true;
  await calling;
  client.close();
  admin.close();
  await plain.stop();
});
