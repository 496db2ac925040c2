// Instances with several checks, and those with only a host check.
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { ProbeResult, ProbeTarget } from '../../../src/registry/health/probe.ts';
import { CheckedCluster } from '../../kit/support/health/checked-cluster.ts';

const { CheckFailure, CheckKind } = rollcall.v1;
const { CHECK_FAILURE_REPORTED, CHECK_FAILURE_SILENT, CHECK_FAILURE_STATUS, CHECK_FAILURE_TIMEOUT } = CheckFailure;
const { CHECK_FAILURE_REFUSED } = CheckFailure;
const often = { intervalMs: 1_000, timeoutMs: 500 };
const tcp = { kind: CheckKind.CHECK_KIND_TCP, ...often };
const http = { kind: CheckKind.CHECK_KIND_HTTP, ...often };
const host = { kind: CheckKind.CHECK_KIND_HOST, ...often };
const ttl = { kind: CheckKind.CHECK_KIND_TTL, intervalMs: 3_000 };

let cluster = new CheckedCluster();
/** Probe results by kind of check; undefined: no response. */
let found: { readonly [Kind in ProbeTarget['kind']]?: ProbeResult | undefined } = {};

beforeEach(async () => {
  found = {};
  cluster = new CheckedCluster();
  cluster.answer = (_member, { kind }) => (kind in found ? found[kind] : { failure: 0 });
  await cluster.startAll();
  await cluster.leader();
});
afterEach(() => cluster.stop());

const failure = (): number => cluster.failure('web');
const becomes = (wanted: number): Promise<unknown> =>
  cluster.until(`the failure ${wanted}`, () => failure() === wanted || undefined);

async function report(failing: boolean): Promise<void> {
  const health = cluster.health.get(await cluster.leader());
  const name = { namespace: 'default', service: 'web', id: 'web' };
  await cluster.outcome(health?.report({ name, failing, incarnation: 0 }) ?? Promise.reject(new Error('no leader')));
}

describe('an instance with several checks', () => {
  it('reports the first failure until all checks pass', async () => {
    await cluster.add('web', 80, [tcp, http, { ...tcp, port: 81 }]);
    found = { tcp: { failure: 0 }, http: { failure: CHECK_FAILURE_STATUS } };
    await becomes(CHECK_FAILURE_STATUS);
    found = { tcp: { failure: CHECK_FAILURE_REFUSED } };
    await cluster.run(5_000);
    expect(failure()).toBe(CHECK_FAILURE_STATUS);
    found = { http: { unknown: 'no answer to the lookup of a name' } };
    await cluster.run(5_000);
    const unresolved = () => [...cluster.health.values()].flatMap((health) => health.unchecked());
    expect([failure(), unresolved()[0]?.id]).toEqual([CHECK_FAILURE_STATUS, 'web']);
    found = {};
    await becomes(0);
    expect(unresolved()).toEqual([]);
    expect(new Set(cluster.probes.map(({ port }) => port))).toEqual(new Set([80, 81]));
  });

  it('is healthy only if both its probes and its TTL check pass', async () => {
    await cluster.add('web', 80, [ttl, http]);
    await becomes(CHECK_FAILURE_SILENT);
    await cluster.run(5_000);
    expect(failure()).toBe(CHECK_FAILURE_SILENT);
    await report(false);
    expect(failure()).toBe(0);
    found = { http: { failure: CHECK_FAILURE_STATUS } };
    await becomes(CHECK_FAILURE_STATUS);
    await report(false);
    expect(failure()).toBe(CHECK_FAILURE_STATUS);
    await report(true);
    found = {};
    // The probe failure is cleared, but the reported failure remains.
    await becomes(CHECK_FAILURE_REPORTED);
    await cluster.run(5_000);
    expect(failure()).toBe(CHECK_FAILURE_REPORTED);
    found = { http: { failure: CHECK_FAILURE_STATUS } };
    await cluster.run(5_000);
    await report(false);
    await becomes(CHECK_FAILURE_STATUS);
  });
});

describe('a host', () => {
  const gone = { host: undefined };

  it('that has never responded does not fail', async () => {
    found = gone;
    await cluster.add('web', 80, host);
    await cluster.run(10_000);
    expect(cluster.probes.length).toBeGreaterThan(3);
    expect(failure()).toBe(0);
  });

  it('fails even if the member that has checked it is gone, too', async () => {
    await cluster.add('web', 80, host);
    await cluster.run(5_000);
    cluster.probes.length = 0;
    await cluster.run(3_000);
    const [checking = '', ...others] = new Set(cluster.probes.map(({ member }) => member));
    expect(others).toEqual([]);
    found = gone;
    cluster.crash(checking);
    await becomes(CHECK_FAILURE_TIMEOUT);
  });

  it('fails while it is unresponsive, even across a restart of all members', async () => {
    await cluster.add('web', 80, host);
    await cluster.run(5_000);
    found = gone;
    await becomes(CHECK_FAILURE_TIMEOUT);
    for (const { id } of cluster.members) cluster.crash(id);
    for (const { id } of cluster.members) await cluster.start(id);
    await cluster.leader();
    await cluster.run(10_000);
    expect(failure()).toBe(CHECK_FAILURE_TIMEOUT);
    found = {};
    await becomes(0);
  });
});
