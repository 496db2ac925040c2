import { afterEach, describe, expect, it, vi } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { checkFailures, pendingFailure } from '../../../src/domain/instances/check-failures.ts';
import { checkerLimits } from '../../../src/registry/health/checker.ts';
import { specOf, statusOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import type { MemoryClusterOptions } from '../../kit/doubles/memory-cluster.ts';
import { CheckedCluster, specOf as specWithCheck } from '../../kit/support/health/checked-cluster.ts';

const { CheckFailure, CheckKind, InstanceStatus } = rollcall.v1;
const tcp = { kind: CheckKind.CHECK_KIND_TCP, intervalMs: 1_000, timeoutMs: 500 };
const refused = { failure: CheckFailure.CHECK_FAILURE_REFUSED };

let cluster = new CheckedCluster();
afterEach(() => cluster.stop());

async function start(
  options: Omit<MemoryClusterOptions, 'leaderTasks'> = {},
  idle: readonly string[] = [],
): Promise<void> {
  cluster = new CheckedCluster(options);
  for (const id of idle) cluster.idle.add(id);
  await cluster.startAll();
  await cluster.leader();
}

describe('checks', () => {
  it('run on one member per instance, once per interval, spread over the interval', async () => {
    await start();
    await cluster.addMany(60, { ...tcp, intervalMs: 2_000 });
    await cluster.run(6_000);
    const fromMs = cluster.clock.monotonicMs();
    await cluster.run(4_000);
    const probes = cluster.probes.filter(({ atMs }) => atMs >= fromMs);
    expect(probes.length).toBeGreaterThan(100);
    expect(probes.length).toBeLessThan(140);
    const checkers = new Map<number, Set<string>>();
    for (const { member, port } of probes) checkers.set(port, (checkers.get(port) ?? new Set()).add(member));
    expect([...checkers.values()].every(({ size }) => size === 1)).toBe(true);
    expect(new Set(probes.map(({ member }) => member)).size).toBe(3);
    const tenths = new Set(probes.map(({ atMs }) => Math.floor((atMs - fromMs) / 400)));
    expect(tenths.size).toBeGreaterThan(8);
  });

  it('of a namespace continue while slow ones of another use all slots', async () => {
    await start({ ids: ['a'] });
    cluster.answer = (_, { port }) => (port === 80 ? { failure: 0 } : undefined);
    await cluster.addMany(checkerLimits.probesMax + 100, { ...tcp, intervalMs: 60_000, timeoutMs: 60_000 });
    await cluster.run(2_000);
    const name = { namespace: 'shop', service: 'db', id: 'a' };
    const instance = { name, spec: specWithCheck('db', 'a', 80, tcp), ifAbsent: false, ifIncarnation: 0 };
    await cluster.outcome(cluster.execute('a', { kind: 'register', ...instance, lifetime: { kind: 'persistent' } }));
    await cluster.run(5_000);
    expect(cluster.probes.filter(({ port }) => port !== 80)).toHaveLength(checkerLimits.probesMax);
    expect(cluster.probes.filter(({ port }) => port === 80).length).toBeGreaterThan(2);
  });

  it('write nothing to the log while nothing changes, even if members disagree', async () => {
    await start();
    await cluster.addMany(6, tcp);
    cluster.answer = (member) => (member === 'a' ? refused : { failure: 0 });
    await cluster.run(4_000);
    const { lastIndex } = cluster.replica('a').status();
    await cluster.run(6_000);
    expect(cluster.replica('a').status().lastIndex).toBe(lastIndex);
  });

  it('do not run with older members, and send no requests without checked instances', async () => {
    await start({ levels: { min: 1, max: 5 } });
    const asked = cluster.members.map(({ id }) => vi.spyOn(cluster.replica(id), 'request'));
    await cluster.add('web', 8_000, tcp);
    await cluster.run(4_000);
    expect(cluster.probes).toEqual([]);
    await cluster.stop();
    await start();
    asked.push(...cluster.members.map(({ id }) => vi.spyOn(cluster.replica(id), 'request')));
    await cluster.add('web', 8_000, undefined);
    await cluster.run(4_000);
    expect(asked.every(({ mock }) => mock.calls.length === 0)).toBe(true);
  });

  it('continue with the last assignment while there is no leader', async () => {
    await start();
    await cluster.addMany(6, tcp);
    await cluster.run(3_000);
    const [left = '', ...others] = cluster.members.map(({ id }) => id);
    for (const id of others) cluster.crash(id);
    cluster.probes.length = 0;
    await cluster.run(3_000);
    expect(cluster.probes.length).toBeGreaterThan(0);
    expect(new Set(cluster.probes.map(({ member }) => member))).toEqual(new Set([left]));
    for (const id of others) await cluster.start(id);
    await cluster.leader();
  });

  it('clear the failure of a check that no longer exists', async () => {
    await start();
    await cluster.add('moved', 8_000, tcp);
    await cluster.add('plain', 8_001, tcp);
    cluster.answer = () => refused;
    const failures = (): number[] => ['moved', 'plain'].map((id) => cluster.failure(id));
    await cluster.until('two failures', () => failures().every((one) => one > 0) || undefined);
    await cluster.update('plain', 8_001, undefined);
    cluster.answer = (_, { port }) => (port === 8_002 ? { failure: 0 } : refused);
    await cluster.update('moved', 8_002, tcp);
    await cluster.until('no failure', () => failures().every((one) => one === 0) || undefined, 3_000);
    expect(cluster.condition('plain')).toBeUndefined();
  });

  it('keep calls from a new instance until its first one passes, but not after a new registration', async () => {
    await start();
    await cluster.run(1_000);
    cluster.answer = () => undefined;
    await cluster.add('web', 8_000, tcp);
    expect(cluster.failure('web')).toBe(pendingFailure);
    await cluster.until('the real reason', () => cluster.failure('web') !== pendingFailure || undefined);
    expect(cluster.failure('web')).toBe(checkFailures.indexOf('timeout') + 1);
    cluster.answer = () => ({ failure: 0 });
    await cluster.add('web', 8_001, tcp);
    expect(cluster.failure('web')).toBe(pendingFailure);
    await cluster.until('a pass', () => cluster.failure('web') === 0 || undefined, 3_000);
    await cluster.add('web', 8_001, { ...tcp, intervalMs: 5_000 });
    expect(cluster.failure('web')).toBe(0);
  });

  it('that may not run are no pass for a new instance, and take no calls from an old one', async () => {
    await start();
    await cluster.run(1_000);
    await cluster.add('old', 8_000, tcp);
    await cluster.until('a pass', () => cluster.failure('old') === 0 || undefined);
    cluster.answer = () => ({ refused: 'loopback address' });
    await cluster.add('new', 8_001, tcp);
    await cluster.run(5_000);
    expect(['old', 'new'].map((id) => cluster.failure(id))).toEqual([0, pendingFailure]);
    const listed = [...cluster.health.values()].flatMap((health) => health.unchecked().map(({ id }) => id));
    expect(new Set(listed)).toEqual(new Set(['old', 'new']));
  });

  it('keep failing through a new registration, until they pass', async () => {
    await start();
    cluster.answer = () => refused;
    await cluster.add('web', 8_000, tcp);
    await cluster.until('a failure', () => cluster.failure('web') > 0 || undefined);
    await cluster.add('web', 8_000, tcp);
    for (let ms = 0; ms < 3_000; ms += 100) {
      expect(cluster.failure('web')).toBeGreaterThan(0);
      await cluster.run(100);
    }
    await cluster.add('web', 8_000, tcp);
    cluster.answer = () => ({ failure: 0 });
    await cluster.until('no failure', () => cluster.failure('web') === 0 || undefined, 5_000);
  });

  it('need only one member if the others have checks disabled', async () => {
    await start({}, ['a', 'c']);
    await cluster.add('web', 8_000, tcp);
    cluster.answer = () => refused;
    await cluster.until('a failure', () => cluster.failure('web') > 0 || undefined);
    expect(new Set(cluster.probes.map(({ member }) => member))).toEqual(new Set(['b']));
  });

  it('are inconclusive if they finish late because the member stalled', async () => {
    await start({ ids: ['a'] });
    await cluster.add('web', 8_000, tcp);
    cluster.answer = () => undefined;
    await cluster.until('a check', () => cluster.probes.length > 0 || undefined);
    cluster.freeze('a');
    await cluster.run(2_000);
    cluster.answer = () => ({ failure: 0 });
    cluster.thaw('a');
    await cluster.run(2_000);
    expect(cluster.failure('web')).toBe(0);
    expect(cluster.condition('web')).toBeUndefined();
  });

  it('batch mass failures into a few commands', async () => {
    await start({ ids: ['a', 'b'] });
    const count = 1_100;
    await cluster.addMany(count, { ...tcp, rise: 1 });
    cluster.answer = () => refused;
    const { lastIndex } = cluster.replica('a').status();
    await cluster.run(8_000);
    const failures = Array.from({ length: count }, (_, i) => cluster.failure(`web-${i}`));
    expect(failures.every((failure) => failure === refused.failure)).toBe(true);
    expect(cluster.replica('a').status().lastIndex - lastIndex).toBeLessThan(100);
    expect(count).toBeGreaterThan(checkerLimits.probesMax);
  });
});

describe('an instance that waits for its first passed check', () => {
  async function register(): Promise<void> {
    await cluster.add('web', 8_000, { ...tcp, awaitsPass: true });
    await cluster.setStatus('web', InstanceStatus.INSTANCE_STATUS_STARTING);
  }

  function isUp(): boolean {
    const view = cluster.replica(cluster.running).state.view('default', 'web', 'web');
    return view !== undefined && statusOf(specOf(view)) === InstanceStatus.INSTANCE_STATUS_UP;
  }

  it('is not up before the members have reported to the leader', async () => {
    await start();
    await cluster.run(10_000);
    cluster.answer = () => refused;
    const reports = cluster.members.map(({ id }) =>
      vi.spyOn(cluster.replica(id), 'request').mockResolvedValue(undefined),
    );
    await register();
    await cluster.run(10_000);
    expect(isUp()).toBe(false);
    for (const report of reports) report.mockRestore();
    await cluster.run(10_000);
    expect(isUp()).toBe(false);
    cluster.answer = () => ({ failure: 0 });
    await cluster.until('the status up', () => isUp() || undefined);
  });

  it('is not up while the only member that checks is silent', async () => {
    await start({}, ['a', 'c']);
    cluster.answer = () => refused;
    await register();
    await cluster.run(5_000);
    vi.spyOn(cluster.replica('b'), 'request').mockResolvedValue(undefined);
    await cluster.run(20_000);
    expect(isUp()).toBe(false);
  });

  it.each([[[]], [['c']]])('is up if checks are disabled on all members (silent: %j)', async (silent) => {
    await start({}, ['a', 'b', 'c']);
    for (const id of silent) vi.spyOn(cluster.replica(id), 'request').mockResolvedValue(undefined);
    await register();
    await cluster.run(10_000);
    expect(isUp()).toBe(true);
  });
});
