// The errors that a session stream gets from a member that cannot serve it.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { SessionHub } from '../../../src/registry/api/sessions/session-hub.ts';
import { must } from '../../../src/base/assert.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import type { Command, CommandResult } from '../../../src/core/state-machine/types.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { SessionCluster, start } from './session-cluster.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

/** A state whose hash diverges when the test says so. */
class OddState extends RegistryState {
  readonly #isOdd: () => boolean;

  constructor(isOdd: () => boolean) {
    super();
    this.#isOdd = isOdd;
  }

  override stateHash(): string {
    const hash = super.stateHash();
    return this.#isOdd() ? `${hash.startsWith('f') ? '0' : 'f'}${hash.slice(1)}` : hash;
  }
}

it('a diverged member ends its streams, and sends them nothing from its state', async () => {
  let odd = '';
  const all = await SessionCluster.started({ createState: (id) => new OddState(() => odd === id) });
  const leader = await all.cluster.leader();
  const [member, sound] = all.cluster.members.map(({ id }) => id).filter((id) => id !== leader);
  const { stream, sessionId } = await all.open(must(member, 'follower'));
  await stream.write(1, [start('x')]);
  const { stream: rival } = await all.open(must(sound, 'another follower'));
  odd = must(member, 'follower');
  // Hashes are computed only when something is applied.
  await rival.write(1, [start('y')]);
  await all.cluster.until('the odd member to fence itself', () =>
    all.cluster.replica(odd).status().fenced ? true : undefined,
  );
  await rival.write(2, [start('x')]);
  expect(await stream.endReason()).toBe('MEMBER_FENCED');
  expect(stream.all('lost')).toEqual([]);
  expect(all.streams(odd)).toBe(0);
  // Another member tells it what happened.
  const { stream: next } = await all.open(must(sound, 'another follower'), { sessionId, attachment: 2 });
  expect((await next.next('lost')).lost.cause).toBe('superseded');
  await all.stop();
});

/** Rejects every command, as apply does when the request id table is full. */
class FullReplica extends ReplicaDouble {
  executed = 0;

  override execute(): Promise<CommandResult> {
    this.executed++;
    const message = 'too many requests with an id within a minute';
    return Promise.resolve({ kind: 'refused', revision: 0, reason: 'OVERLOADED', message, field: 'request_id' });
  }
}

it('returns a retry delay, and does not retry itself, when the request id table is full', async () => {
  const replica = new FullReplica();
  const onFatal = (error: unknown): never => {
    throw error;
  };
  const hub = new SessionHub({
    replica,
    clock: replica.clock,
    random: new SeededRandom(1),
    onFatal,
    access: permissiveAccess(),
    quotas: new Quotas(),
  });
  const ended = new Promise<RollcallError | undefined>((resolve) => {
    const request = { sessionId: 0, ttlMs: 5_000, requestId: 'r', attachment: 0, clusterId: '' };
    hub.open(request, { send: () => undefined, end: resolve }, { actor: 'test', origin: 'test' });
  });
  expect(await ended).toMatchObject({
    reason: 'OVERLOADED',
    field: 'open.request_id',
    retryAfterMs: apiLimits.overloadedRetryAfterMs,
  });
  expect([replica.executed, hub.streams]).toEqual([1, 0]);
});

/** The first attempt of each command has an unknown outcome. */
class ForgetfulReplica extends ReplicaDouble {
  readonly asked: Command[] = [];

  override execute(command: Command): Promise<CommandResult> {
    this.asked.push(command);
    if (this.asked.length % 2 === 1) {
      return Promise.reject(new RollcallError('OUTCOME_UNKNOWN', 'who knows', { retryAfterMs: 100 }));
    }
    return super.execute(command);
  }
}

it('generates a request id if the client gave none, so that retries open only one session', async () => {
  const replica = new ForgetfulReplica();
  const onFatal = (error: unknown): never => {
    throw error;
  };
  const hub = new SessionHub({
    replica,
    clock: replica.clock,
    random: new SeededRandom(1),
    onFatal,
    access: permissiveAccess(),
    quotas: new Quotas(),
  });
  const sink = { send: () => undefined, end: () => undefined };
  const caller = { actor: 'test', origin: 'test' };
  for (const requestId of ['', '', 'mine']) {
    hub.open({ sessionId: 0, ttlMs: 5_000, requestId, attachment: 0, clusterId: '' }, sink, caller);
    await nextTurn();
    replica.clock.advance(100);
    await nextTurn();
  }
  const ids = replica.asked.map(({ requestId }) => requestId);
  expect(ids).toHaveLength(6);
  expect(ids[0]).toMatch(/^[0-9a-f]{32}$/);
  expect([ids[1], ids[3], ids[4], ids[5]]).toEqual([ids[0], ids[2], 'mine', 'mine']);
  expect(ids[2]).not.toBe(ids[0]);
});

it('fails without a quorum within two election timeouts, however many sessions wait for their turn', async () => {
  const all = await SessionCluster.started();
  const leader = await all.cluster.leader();
  const member = must(
    all.cluster.members.find(({ id }) => id !== leader),
    'follower',
  ).id;
  const { stream } = await all.open(member, { ttlMs: 60_000 });
  for (const { id } of all.cluster.members) if (id !== member) all.cluster.crash(id);
  await all.cluster.run(3_000);
  const startMs = all.cluster.clock.monotonicMs();
  const opening = Array.from({ length: 2 * apiLimits.sessionWritesInFlightMax }, () => all.begin(member, {}));
  stream.call.receive({ kind: 'write', sequence: 1, operations: [start('x')] });
  for (const each of [...opening, stream]) expect(await each.endReason()).toBe('NO_LEADER');
  const { electionTimeoutMs } = all.cluster.replica(member);
  expect(all.cluster.clock.monotonicMs() - startMs).toBeLessThanOrEqual(2 * electionTimeoutMs);
  expect(stream.ended?.error?.retryAfterMs).toBeGreaterThan(0);
  expect(all.streams(member)).toBe(0);
  await all.stop();
});
