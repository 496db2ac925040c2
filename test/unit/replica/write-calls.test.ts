import { beforeEach, describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import type { ForwardResponse, ForwardRequest } from '../../../src/core/replica/forwarding/forward-codec.ts';
import { entryWeightMax } from '../../../src/core/replica/entry-weight.ts';
import { stopping } from '../../../src/core/replica/rejections.ts';
import { toExecuteOutcome, WriteCalls, writeLimits } from '../../../src/core/replica/serving/write-calls.ts';
import type { WriteOutcome } from '../../../src/core/replica/types.ts';
import { decodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import type { CommandResult } from '../../../src/core/state-machine/types.ts';

const timeoutTicks = 10;
const result: CommandResult = { kind: 'lease-granted', revision: 1, leaseId: 1, ttlMs: 1_000 };

function command(ttlMs: number): Uint8Array {
  return encodeCommand({
    actor: 'x',
    origin: 'y',
    reason: '',
    requestId: '',
    body: { kind: 'grant-lease', ttlMs },
  });
}

describe('WriteCalls', () => {
  let clock: ManualClock;
  let proposals: { id: number; data: Uint8Array }[];
  let asks: {
    to: string;
    request: ForwardRequest;
    onResponse: (response: ForwardResponse | undefined) => void;
    isRepeatable: boolean;
  }[];
  let connected: boolean;
  let outcomes: string[];
  let calls: WriteCalls;

  beforeEach(() => {
    clock = new ManualClock();
    proposals = [];
    asks = [];
    connected = true;
    outcomes = [];
    calls = new WriteCalls({
      clock,
      memberId: 'a',
      timeoutTicks,
      propose: (id, data) => proposals.push({ id, data }),
      request: (to, request, onResponse, isRepeatable) => {
        if (connected) asks.push({ to, request, onResponse, isRepeatable });
        return connected;
      },
    });
  });

  const record =
    (name: string) =>
    (outcome: WriteOutcome): void => {
      outcomes.push(`${name}: ${outcome.ok ? outcome.result.kind : outcome.error.reason}`);
    };

  function proposeOne(name: string): number {
    calls.leaderChanged('a');
    calls.add(command(1_000), 'client', record(name));
    calls.dispatch();
    return proposals.at(-1)?.id ?? -1;
  }

  it('batches waiting calls into one entry, and returns a result for each', () => {
    calls.leaderChanged('a');
    calls.add(command(1_000), 'client', record('one'));
    calls.add(command(2_000), 'client', record('two'));
    calls.dispatch();
    expect(proposals).toHaveLength(1);
    calls.proposed({ id: proposals[0]?.id ?? 0, result: { accepted: true, index: 5, term: 2 } });
    const refused: CommandResult = { kind: 'refused', revision: 1, reason: 'UNKNOWN_LEASE', message: '', field: '' };
    calls.applied(5, 2, [result, refused]);
    expect(outcomes).toEqual(['one: lease-granted', 'two: refused']);
    expect(calls.open).toBe(0);
  });

  it('splits entries that would take too long to apply', () => {
    calls.leaderChanged('a');
    const weights = [0.5, 0.4, 0.2, 3, 0, 0.1];
    for (const weight of weights) {
      calls.add(command(1_000), 'own', record('one'), { weight: weight * entryWeightMax });
    }
    calls.dispatch();
    expect(proposals.map(({ data }) => decodeBatch(data).commands.length)).toEqual([2, 1, 1, 2]);
  });

  it('does not propose a call after its deadline', () => {
    calls.leaderChanged('a');
    calls.add(command(1_000), 'client', record('late'), { deadlineMs: clock.monotonicMs() + 100 });
    calls.add(command(1_000), 'client', record('in time'), { deadlineMs: clock.monotonicMs() + 101 });
    clock.advance(100);
    calls.dispatch();
    expect(outcomes).toEqual(['late: NOT_PROPOSED']);
    expect(proposals.map(({ data }) => decodeBatch(data).commands.length)).toEqual([1]);
  });

  it('forwards the remaining deadline, and fails a call that expired at the leader', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('a'), { deadlineMs: clock.monotonicMs() + 100 });
    calls.add(command(1_000), 'client', record('b'));
    clock.advance(40);
    calls.dispatch();
    const request = asks[0]?.request;
    if (request?.kind !== 'execute') throw new Error('nothing was handed on');
    expect(request.commands.map(({ remainingMs }) => remainingMs)).toEqual([60, Number.POSITIVE_INFINITY]);
    clock.advance(60);
    const late = { ok: false, error: new RollcallError('NOT_PROPOSED', 'too late', { retryAfterMs: 50 }) } as const;
    asks[0]?.onResponse({ kind: 'executed', outcomes: [late, late] });
    calls.tick(1);
    // The other call has no deadline, so it is retried.
    expect(outcomes).toEqual(['a: NOT_PROPOSED']);
    expect(asks).toHaveLength(2);
  });

  it('splits entries at the command limit', () => {
    calls.leaderChanged('a');
    for (let i = 0; i <= writeLimits.batchCommandsMax; i++) calls.add(command(1_000), 'client', record('call'));
    calls.dispatch();
    expect(proposals.map(({ data }) => decodeBatch(data).commands.length)).toEqual([writeLimits.batchCommandsMax, 1]);
  });

  it('queues calls at the limit of entries in flight', () => {
    calls.leaderChanged('a');
    for (let i = 0; i < writeLimits.proposalsInFlightMax; i++) {
      calls.add(command(1_000), 'client', record('first'));
      calls.dispatch();
    }
    calls.add(command(1_000), 'client', record('late'));
    calls.dispatch();
    expect(proposals).toHaveLength(writeLimits.proposalsInFlightMax);
    calls.proposed({ id: proposals[0]?.id ?? 0, result: { accepted: true, index: 1, term: 1 } });
    calls.applied(1, 1, [result]);
    calls.dispatch();
    expect(proposals).toHaveLength(writeLimits.proposalsInFlightMax + 1);
  });

  it('stamps each batch with the time since the previous one, or 0 for a new leader', () => {
    clock.advance(1_000);
    proposeOne('one');
    clock.advance(70);
    calls.add(command(1_000), 'client', record('two'));
    calls.dispatch();
    calls.leaderChanged('b');
    calls.leaderChanged('a');
    clock.advance(500);
    calls.add(command(1_000), 'client', record('three'));
    calls.dispatch();
    expect(proposals.map(({ data }) => decodeBatch(data).elapsedMs)).toEqual([0, 70, 0]);
  });

  it('forwards calls to the leader and decodes its responses', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    expect(asks).toMatchObject([{ to: 'b', request: { kind: 'execute' } }]);
    asks[0]?.onResponse({ kind: 'executed', outcomes: [toExecuteOutcome({ ok: true, result })] });
    expect(outcomes).toEqual(['one: lease-granted']);
  });

  it('reports OUTCOME_UNKNOWN if the response of the leader is lost', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    asks[0]?.onResponse(undefined);
    expect(outcomes).toEqual(['one: OUTCOME_UNKNOWN']);
  });

  it('retries an idempotent write at the next leader if the response is lost', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'), { isRepeatable: true });
    calls.dispatch();
    asks[0]?.onResponse(undefined);
    calls.leaderChanged('');
    calls.dispatch();
    expect([asks.length, outcomes.length]).toEqual([1, 0]);
    calls.leaderChanged('c');
    calls.dispatch();
    expect(asks[1]?.to).toBe('c');
    asks[1]?.onResponse({ kind: 'executed', outcomes: [toExecuteOutcome({ ok: true, result })] });
    expect(outcomes).toEqual(['one: lease-granted']);
  });

  it('retries an idempotent write if the leader reports OUTCOME_UNKNOWN', () => {
    const unknown = new RollcallError('OUTCOME_UNKNOWN', 'it may still be applied', { retryAfterMs: 100 });
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('once'), { isRepeatable: true });
    calls.add(command(1_000), 'client', record('plain'));
    calls.dispatch();
    // Idempotent writes are batched separately, so that they need not wait for a lost leader's late response.
    expect(asks.map(({ isRepeatable }) => isRepeatable)).toEqual([true, false]);
    for (const { onResponse } of asks) onResponse({ kind: 'executed', outcomes: [{ ok: false, error: unknown }] });
    expect(outcomes).toEqual(['plain: OUTCOME_UNKNOWN']);
    calls.tick(1);
    asks[2]?.onResponse({ kind: 'executed', outcomes: [toExecuteOutcome({ ok: true, result })] });
    expect(outcomes.slice(1)).toEqual(['once: lease-granted']);
  });

  it('never reports a definite failure for a write that a lost leader may have proposed', () => {
    const overloaded = new RollcallError('OVERLOADED', 'too many pending writes', { retryAfterMs: 50 });
    const ends: { readonly [How in string]: () => void } = {
      'no leader comes': () => calls.tick(timeoutTicks),
      'its caller has gone': () => {
        clock.advance(100);
        calls.leaderChanged('c');
        calls.dispatch();
      },
      'the next leader refuses it': () => {
        calls.leaderChanged('c');
        calls.dispatch();
        asks.at(-1)?.onResponse({ kind: 'executed', outcomes: [{ ok: false, error: overloaded }] });
      },
      'the member stops': () => calls.endAll(stopping()),
    };
    for (const [how, end] of Object.entries(ends)) {
      calls.leaderChanged('b');
      calls.add(command(1_000), 'client', record(how), { isRepeatable: true, deadlineMs: clock.monotonicMs() + 100 });
      calls.dispatch();
      asks.at(-1)?.onResponse(undefined);
      calls.leaderChanged('');
      end();
    }
    expect(outcomes).toEqual(Object.keys(ends).map((how) => `${how}: OUTCOME_UNKNOWN`));
    expect(calls.open).toBe(0);
  });

  it('waits for another leader if the call was not proposed', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    asks[0]?.onResponse({ kind: 'executed', outcomes: [notProposed()] });
    calls.dispatch();
    expect(asks).toHaveLength(1);
    expect(outcomes).toEqual([]);
    calls.leaderChanged('c');
    calls.dispatch();
    expect(asks[1]?.to).toBe('c');
  });

  it('reports NO_LEADER at the deadline if nothing was proposed', () => {
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    calls.tick(timeoutTicks - 1);
    expect(outcomes).toEqual([]);
    calls.tick(timeoutTicks);
    expect(outcomes).toEqual(['one: NO_LEADER']);
  });

  it('reports OUTCOME_UNKNOWN at the deadline if it may be in the log', () => {
    const id = proposeOne('one');
    calls.proposed({ id, result: { accepted: true, index: 5, term: 2 } });
    calls.tick(timeoutTicks);
    expect(outcomes).toEqual(['one: OUTCOME_UNKNOWN']);
    calls.applied(5, 2, [result]);
    expect(outcomes).toHaveLength(1);
  });

  it('proposes a call again after another leader overwrote its entry', () => {
    const id = proposeOne('one');
    calls.proposed({ id, result: { accepted: true, index: 5, term: 2 } });
    calls.applied(5, 3, [result]);
    expect(outcomes).toEqual([]);
    calls.tick(1);
    expect(proposals).toHaveLength(2);
  });

  it('does not count proposals from an earlier leadership toward the limit', () => {
    calls.leaderChanged('a');
    for (let i = 0; i < writeLimits.proposalsInFlightMax; i++) {
      calls.add(command(1_000), 'client', record('old'));
      calls.dispatch();
      calls.proposed({ id: proposals.at(-1)?.id ?? 0, result: { accepted: true, index: 100 + i, term: 1 } });
    }
    calls.leaderChanged('b');
    calls.leaderChanged('a');
    calls.add(command(1_000), 'client', record('new'));
    calls.dispatch();
    expect(proposals).toHaveLength(writeLimits.proposalsInFlightMax + 1);
    calls.proposed({ id: proposals.at(-1)?.id ?? 0, result: { accepted: true, index: 100, term: 3 } });
    calls.applied(100, 3, [result]);
    expect(outcomes).toEqual(['new: lease-granted']);
  });

  it('never forwards a forwarded call', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'peer', record('one'));
    calls.dispatch();
    expect(asks).toEqual([]);
    expect(outcomes).toEqual(['one: NOT_PROPOSED']);
  });

  it('keeps a call while the leader is not connected', () => {
    connected = false;
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    connected = true;
    calls.tick(1);
    expect(asks).toHaveLength(1);
    expect(outcomes).toEqual([]);
  });

  it('rejects calls above the limit as OVERLOADED until there is capacity', () => {
    for (let i = 0; i < writeLimits.callsMax; i++) calls.add(command(1_000), 'client', () => undefined);
    calls.add(command(1_000), 'client', record('too many'));
    expect(outcomes).toEqual(['too many: OVERLOADED']);
    calls.tick(timeoutTicks);
    calls.add(command(1_000), 'client', record('again'));
    expect(calls.open).toBe(1);
  });

  it('reports OUTCOME_UNKNOWN if a snapshot covers the proposed entry', () => {
    const id = proposeOne('one');
    calls.proposed({ id, result: { accepted: true, index: 5, term: 2 } });
    calls.replaced(4);
    expect(outcomes).toEqual([]);
    calls.replaced(5);
    expect(outcomes).toEqual(['one: OUTCOME_UNKNOWN']);
  });

  it('distinguishes a full log from lost leadership', () => {
    const id = proposeOne('one');
    calls.proposed({ id, result: { accepted: false, reason: 'uncommitted-full' } });
    expect(outcomes).toEqual(['one: OVERLOADED']);
    const second = proposeOne('two');
    calls.leaderChanged('b');
    calls.proposed({ id: second, result: { accepted: false, reason: 'not-leader' } });
    calls.tick(1);
    expect(asks[0]?.to).toBe('b');
  });

  it('forwards a call again if the leader is stopping', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    asks[0]?.onResponse({ kind: 'executed', outcomes: [{ ok: false, error: stopping() }] });
    calls.tick(1);
    expect(asks).toHaveLength(2);
    expect(outcomes).toEqual([]);
  });

  it('reports OUTCOME_UNKNOWN if the response of the leader cannot be read', () => {
    calls.leaderChanged('b');
    calls.add(command(1_000), 'client', record('one'));
    calls.dispatch();
    asks[0]?.onResponse({ kind: 'executed', outcomes: [{ ok: true, result: new Uint8Array([250, 1, 2]) }] });
    expect(outcomes).toEqual(['one: OUTCOME_UNKNOWN']);
  });

  it('counts the bytes of forwarded calls until they settle', () => {
    calls.leaderChanged('b');
    const large = new Uint8Array(writeLimits.callBytesMax);
    calls.add(large, 'client', record('large'));
    calls.dispatch();
    calls.add(new Uint8Array(1), 'client', record('above'));
    expect(outcomes).toEqual(['above: OVERLOADED']);
    asks[0]?.onResponse(undefined);
    calls.add(new Uint8Array(1), 'client', record('after'));
    expect(outcomes).toEqual(['above: OVERLOADED', 'large: OUTCOME_UNKNOWN']);
  });

  it('keeps an internal proposal pending without a deadline, until it is applied or leadership is lost', () => {
    calls.leaderChanged('a');
    for (const name of ['applied', 'lost']) {
      calls.add(command(1_000), 'own', record(name));
      calls.dispatch();
    }
    proposals.forEach(({ id }, i) => calls.proposed({ id, result: { accepted: true, index: 5 + i, term: 2 } }));
    for (let tick = 1; tick <= 3 * timeoutTicks; tick++) calls.tick(tick);
    expect(outcomes).toEqual([]);
    calls.applied(5, 2, [result]);
    calls.leaderChanged('b');
    expect(outcomes).toEqual(['applied: lease-granted', 'lost: OUTCOME_UNKNOWN']);
  });

  it('settles every call when the member stops', () => {
    const id = proposeOne('proposed');
    calls.proposed({ id, result: { accepted: true, index: 5, term: 2 } });
    calls.leaderChanged('');
    calls.leaderChanged('a');
    proposeOne('handed to the core');
    calls.leaderChanged('');
    calls.add(command(1_000), 'client', record('waiting'));
    calls.endAll(stopping());
    expect(outcomes.toSorted()).toEqual([
      'handed to the core: OUTCOME_UNKNOWN',
      'proposed: OUTCOME_UNKNOWN',
      'waiting: NOT_SERVING',
    ]);
    expect(calls.open).toBe(0);
  });
});

function notProposed(): Extract<ForwardResponse, { kind: 'executed' }>['outcomes'][number] {
  const fromPeer: { outcome: WriteOutcome | undefined } = { outcome: undefined };
  const other = new WriteCalls({
    clock: new ManualClock(),
    memberId: 'b',
    timeoutTicks,
    propose: () => undefined,
    request: () => false,
  });
  other.leaderChanged('c');
  other.add(command(1_000), 'peer', (outcome) => {
    fromPeer.outcome = outcome;
  });
  other.dispatch();
  if (fromPeer.outcome === undefined) throw new Error('no outcome');
  return toExecuteOutcome(fromPeer.outcome);
}
