// Upgrades the members of each release to this build, one by one, while the release's own client uses them.
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { featureLevels, supportedLevels } from '../../../src/domain/feature-levels.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { hasConsul, storeConsulData } from './consul-data.ts';
import { type Release, releases } from './releases.ts';
import { recordsAt, store } from './records.ts';

/** For a busy machine. */
const waitMs = 120_000;
const bulkSize = 1_000;
const lasting = { ttlMs: 3_600_000 };
/** A member that cannot read its data gets the leader's, and then responds correctly all the same. */
const repairs = /"event":"(?:record-mended|log-damaged|state-lost|fenced|hash-split)"|"level":(?:60|"fatal")/;

function instanceOf(service: string, n: number) {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 10_000 + n }];
  const labels = { version: `1.${n % 3}.0`, tags: ['blue'], metadata: { note: 'größe ✓' }, zone: `z${n % 2}` };
  return { service, id: `${service}-${n}`, endpoints, weight: 1 + n, ...labels };
}

/** Three members that begin with a release, and that release's library and command line. */
async function start(release: Release) {
  const { folder } = release;
  const directory = new Scratch().path;
  const former = join(folder, 'dist/cli/launcher.cjs');
  const launchers = new Map<string, string>();
  const members = await planMembers(3, hasConsul(release));
  const library = createRequire(import.meta.url)(join(folder, 'dist/client/client.js')) as {
    RollcallClient: typeof RollcallClient;
  };
  const source = join(folder, existsSync(join(folder, 'src/domain')) ? 'src/domain' : 'src/base', 'feature-levels.ts');
  const { featureLevels = {} } = (await import(source)) as {
    featureLevels?: Record<string, number>;
  };
  const level = Math.max(...Object.values(featureLevels));
  const cluster = new Cluster({
    directory,
    members,
    launcherOf: (id) => launchers.get(id) ?? former,
    configuration: 'access-rules' in featureLevels ? 'auth: { administrators: [anonymous] }' : '',
  });
  const client = new library.RollcallClient({ servers: cluster.clientAddresses, callTimeoutMs: waitMs });
  onTestFinished(async () => {
    client.close();
    await cluster.stop();
  });
  const flags = ['--server', cluster.clientAddresses.join(','), '--timeout', '2m', '--output', 'json'];
  const command = (line: string, program = former): Promise<string> =>
    runCommand([...flags, ...line.split(' ')], waitMs, program);
  const restart = async (id: string, signal: NodeJS.Signals, program: string): Promise<void> => {
    await cluster.kill(id, signal);
    launchers.set(id, program);
    cluster.start(id);
    await cluster.whole(waitMs);
  };
  const reach = async (wanted: number): Promise<void> => {
    const levels = async () => [...(await cluster.statuses()).values()].map(({ featureLevel }) => featureLevel);
    await expect.poll(levels, { timeout: waitMs }).toEqual([wanted, wanted, wanted]);
  };
  cluster.startAll();
  await reach(level);
  return { cluster, client, command, directory, former, level, reach, restart };
}

/** Registers instances until it is stopped. */
function startWriter(client: RollcallClient) {
  const state = { written: 0, failures: [] as unknown[], isStopped: false };
  const done = (async (): Promise<void> => {
    while (!state.isStopped && state.failures.length === 0) {
      const instance = instanceOf('load', state.written % bulkSize);
      await client.register({ instance: { ...instance, weight: state.written }, lifetime: { persistent: true } }).then(
        () => state.written++,
        (error: unknown) => state.failures.push(error),
      );
    }
  })();
  const stop = async (): Promise<number> => {
    state.isStopped = true;
    await done;
    return state.written;
  };
  onTestFinished(() => void (state.isStopped = true));
  const progress = async (): Promise<void> => {
    const target = state.written + 20;
    await expect.poll(() => state.written >= target || state.failures, { timeout: waitMs }).toBe(true);
  };
  return { failures: state.failures, progress, stop };
}

/** This build's commands must work at an upgraded member, before the level has risen. */
async function expectNewCommands(server: string, file: string, reads: readonly string[], level: number): Promise<void> {
  const run = (line: string) => runCommand(['--server', server, '--timeout', '2m', ...line.split(' ')], waitMs);
  for (const line of [...reads, 'namespaces', 'services -A', 'policy bulk', 'callers', 'roots', 'hosts'])
    await run(line);
  expect(await run('dump')).toContain('load-0');
  writeFileSync(file, 'instances: [{ service: mixed, id: a, endpoints: ["main=http://127.0.0.1:1"] }]');
  await run(`apply -f ${file}`);
  if (level >= featureLevels['applied-records']) {
    // The members of both versions exchange the reports of their relays.
    await run('callers unused --mode enforce --allow web,bulk');
    await run('callers unused --withdraw web');
    return;
  }
  await expect(run(`apply -f ${file} --source git`)).rejects.toThrow('source: needs feature level 10');
  const role = 'roles: [{ name: mixed, allow: [identify=mixed], for: [cert:mixed] }]';
  for (const text of ['policies: [{ service: mixed, warmUp: 30s }]', ...(reads.includes('role list') ? [role] : [])]) {
    writeFileSync(file, text);
    await expect(run(`apply -f ${file} --diff`)).rejects.toThrow('which another member lacks');
  }
}

/** Omits what depends on the member or the moment. */
function stable(json: string): unknown {
  return JSON.parse(json, (key, value: unknown) =>
    ['header', 'revision', 'firstRevision', 'ageMs', 'member'].includes(key) ? undefined : value,
  );
}

it.each(releases)(
  'a loaded cluster of $name is upgraded member by member',
  { timeout: 10 * waitMs },
  async (release) => {
    const { client, cluster, command, directory, former, level, reach, restart } = await start(release);
    const { leaseId } = await client.grantLease(lasting);
    for (let from = 0; from < bulkSize; from += 100) {
      const instances = Array.from({ length: 100 }, (_, n) => instanceOf('bulk', from + n));
      await client.batchRegister({ instances, lifetime: { leaseId } });
    }
    const session = client.openSession(lasting);
    onTestFinished(() => session.abandon());
    await session.register(instanceOf('worker', 1));
    const { sessionId } = session;
    const consul = hasConsul(release) ? await storeConsulData(cluster.members) : undefined;
    const records = recordsAt(level);
    await store(records, command);
    const reads = ['discover bulk', 'discover worker', ...records.flatMap((each) => each.reads)];
    const read = async (): Promise<Record<string, unknown>> =>
      Object.fromEntries(await Promise.all(reads.map(async (line) => [line, stable(await command(line))] as const)));
    const before = await read();
    const watched = client.watchSet({ service: 'load' });
    const writer = startWriter(client);
    const lead = async (id: string): Promise<void> => {
      const transfer = async (): Promise<string> => {
        await command(`cluster transfer ${id}`).catch(() => undefined);
        return cluster.leader(waitMs);
      };
      await expect.poll(transfer, { timeout: waitMs }).toBe(id);
      await writer.progress();
      await cluster.whole(waitMs);
    };

    // Until the level rises, the release reads what this build has stored.
    await restart('a', 'SIGTERM', launcher);
    await lead('a');
    await restart('a', 'SIGTERM', former);
    await lead('a');
    // A killed member replays its log. Each version leads the other.
    for (const [id, signal] of [
      ['a', 'SIGTERM'],
      ['b', 'SIGKILL'],
    ] as const) {
      await restart(id, signal, launcher);
      await lead(id);
      await lead('c');
    }
    expect(await read()).toMatchObject(before);
    await consul?.expectKept();
    await expectNewCommands(cluster.clientAddresses[0] ?? '', join(directory, 'apply.yaml'), reads, level);
    await reach(level);
    await restart('c', 'SIGTERM', launcher);
    await reach(supportedLevels.max);
    await writer.progress();

    const written = await writer.stop();
    expect(writer.failures).toEqual([]);
    await cluster.converged(waitMs);
    expect(await read()).toMatchObject(before);
    await consul?.expectKept();
    await consul?.handOverLock();
    // The weight of an instance is the number of its last write.
    const latest = Array.from({ length: Math.min(written, bulkSize) }, (_, n) => written - 1 - n);
    const weights = (): number[] =>
      [...watched.instances.values()].map(({ weight }) => weight).toSorted((a, b) => b - a);
    await expect.poll(weights, { timeout: waitMs }).toEqual(latest);
    await session.register(instanceOf('worker', 2));
    expect(session.sessionId).toBe(sessionId);
    await client.revokeLease({ leaseId });
    expect((await client.discover({ service: 'bulk' })).instances).toEqual([]);
    const newest = recordsAt(supportedLevels.max).filter((each) => each.level === supportedLevels.max);
    await store(
      newest.filter((each) => !records.includes(each)),
      (line) => command(line, launcher),
    );
    await cluster.converged(waitMs);
    const logs = cluster.members.flatMap(({ id }) => cluster.logOf(id).split('\n'));
    expect(logs.join()).toContain('"event":"');
    expect(logs.filter((line) => repairs.test(line))).toEqual([]);
  },
);
