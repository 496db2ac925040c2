// Services that report their own health (TTL).
import { afterAll, beforeAll, expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { HealthReport } from '../../../src/registry/health/types.ts';
import { CheckedCluster } from '../../kit/support/health/checked-cluster.ts';

const { CheckFailure, CheckKind } = rollcall.v1;
const intervalMs = 2_000;
const ttl = { kind: CheckKind.CHECK_KIND_TTL, intervalMs };

const cluster = new CheckedCluster();

beforeAll(async () => {
  await cluster.startAll();
  await cluster.leader();
});
afterAll(() => cluster.stop());

/** Reports through any member, and resolves as the caller's call would. */
function report(id: string, options: Partial<HealthReport> = {}, member = cluster.running): Promise<{ ttlMs: number }> {
  const name = { namespace: 'default', service: 'web', id };
  const health = cluster.health.get(member);
  if (health === undefined) throw new Error(`${member} does not run`);
  return cluster.outcome(health.report({ name, failing: false, incarnation: 0, ...options }));
}

const rejection = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'taken',
    (error: { reason: string; message: string }) => `${error.reason}: ${error.message}`,
  );

it('a service fails when its TTL expires, never before, and recovers with its next report', async () => {
  await cluster.add('silent', 1, ttl);
  await cluster.run(1_500);
  expect(await report('silent')).toEqual({ ttlMs: intervalMs });
  await cluster.run(intervalMs - 50);
  expect(cluster.failure('silent')).toBe(0);
  await cluster.run(1_500);
  expect(cluster.failure('silent')).toBe(CheckFailure.CHECK_FAILURE_SILENT);
  await report('silent');
  expect(cluster.condition('silent', await cluster.leader())).toBeUndefined();
});

it('a reported failure is recorded before the call returns, on any member', async () => {
  await cluster.add('honest', 2, ttl);
  for (const { id: member } of cluster.members) {
    await report('honest', { failing: true }, member);
    const leader = await cluster.leader();
    expect(cluster.condition('honest', leader)?.failure).toBe(CheckFailure.CHECK_FAILURE_REPORTED);
    await report('honest', {}, member);
    expect(cluster.condition('honest', leader)).toBeUndefined();
  }
});

it('the last of concurrent reports wins', async () => {
  await cluster.add('fickle', 3, ttl);
  await Promise.all([true, false, true, false, true].map((failing) => report('fickle', { failing })));
  expect(cluster.condition('fickle', await cluster.leader())?.failure).toBe(CheckFailure.CHECK_FAILURE_REPORTED);
  await Promise.all([true, false, true, false].map((failing) => report('fickle', { failing })));
  expect(cluster.condition('fickle', await cluster.leader())).toBeUndefined();
});

it('invalid reports are rejected with the reason', async () => {
  await cluster.add('checked', 4, { kind: CheckKind.CHECK_KIND_TCP });
  await cluster.add('unchecked', 5, undefined);
  expect(await rejection(report('absent'))).toBe('UNKNOWN_INSTANCE: default/web/absent is not registered');
  expect(await rejection(report('checked'))).toMatch(/^INVALID_FIELD: key.id: .* has no TTL check/);
  expect(await rejection(report('unchecked'))).toMatch(/^INVALID_FIELD: key.id: .* has no TTL check/);
  await cluster.add('replaced', 6, ttl);
  expect(await rejection(report('replaced', { incarnation: 1 }))).toMatch(/^SUPERSEDED: .* is now incarnation \d+$/);
});

it('a new or stalled leader restarts the TTL of each service', async () => {
  await cluster.add('patient', 7, ttl);
  await cluster.run(1_000);
  const former = await cluster.leader();
  cluster.crash(former);
  const leader = await cluster.leader();
  await cluster.run(intervalMs - 500);
  expect(cluster.failure('patient')).toBe(0);
  await report('patient');
  cluster.freeze(leader);
  // Shorter than an election takes.
  await cluster.run(400);
  cluster.thaw(leader);
  await cluster.run(intervalMs - 500);
  expect(cluster.failure('patient')).toBe(0);
  await cluster.start(former);
  await cluster.until('it fails at last', () => cluster.failure('patient') > 0 || undefined);
});
