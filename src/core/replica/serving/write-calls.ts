import { assert, InvariantError } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { MemberId } from '../../raft/types.ts';
import { encodeBatch, encodeCommand } from '../../state-machine/codecs/command-codec.ts';
import { decodeResult, encodeResult } from '../../state-machine/codecs/result-codec.ts';
import { type Command, type CommandResult, isIdempotentCommand } from '../../state-machine/types.ts';
import type { ProposalOutcome } from '../consensus/consensus-turn.ts';
import { entryWeightMax, memoryOf } from '../entry-weight.ts';
import type { ExecuteOutcome, ForwardResponse, ForwardRequest } from '../forwarding/forward-codec.ts';
import { forwardLimits, resultBytesOf } from '../forwarding/forward-limits.ts';
import { TickDeadlines } from '../tick-deadlines.ts';
import type { WriteOutcome } from '../types.ts';
import type { Call, CallSource, WriteCallOptions } from './write-call.ts';

export const writeLimits = {
  /** Limits on the commands and bytes of one entry. */
  batchCommandsMax: 1_000,
  batchBytesMax: 512 * 1024,
  /** Limit on a leader's entries in flight. Further commands are batched into later entries. */
  proposalsInFlightMax: 32,
  /** Limits on pending calls from clients and peers, and their bytes. Further ones are rejected as OVERLOADED. */
  callsMax: 32_768,
  callBytesMax: 64 * 1024 * 1024,
} as const;

const nothing = new Uint8Array(0);

interface Proposal {
  readonly calls: readonly Call[];
}

/** An entry in the log, with the term in which it was proposed. */
interface Accepted extends Proposal {
  readonly term: number;
}

export interface WriteCallsOptions {
  readonly clock: Clock;
  readonly memberId: MemberId;
  readonly timeoutTicks: number;
  readonly propose: (id: number, data: Uint8Array) => void;
  /** See Forwarder.request. */
  readonly request: (
    to: MemberId,
    request: ForwardRequest,
    onResponse: (response: ForwardResponse | undefined) => void,
    isIdempotentCommand: boolean,
  ) => boolean;
}

/**
 * Handles every write of this member until its outcome is known. A leader collects writes into entries, another member
 * forwards them to the leader. Without a leader, they wait. Each call ends exactly once: with the result of `apply`,
 * with NOT_PROPOSED or NO_LEADER (certainly not applied), or with OUTCOME_UNKNOWN.
 */
export class WriteCalls {
  readonly #options: WriteCallsOptions;
  readonly #deadlines: TickDeadlines<Call>;
  #waiting: Call[] = [];
  #openBytes = 0;
  #openWeight = 0;
  /** `forwardBytes` of the calls whose responses are outstanding. */
  #windowBytes = 0;
  /**
   * Calls that were certainly not proposed. They wait for the next tick or leader, since a non-leader would reject them
   * at once.
   */
  #rejected: Call[] = [];
  #open = 0;
  #nowTick = 0;
  #leader: MemberId = '';
  #nextProposal = 1;
  readonly #proposals = new Map<number, Proposal>();
  /** Accepted proposals by their index in the log. */
  readonly #byIndex = new Map<number, Accepted>();
  /**
   * Accepted proposals from an earlier leadership of this member. They are settled if their index is ever applied, and
   * do not count as in flight.
   */
  #orphans = new Map<number, Accepted>();
  #lastStampMs: number | undefined;

  constructor(options: WriteCallsOptions) {
    this.#options = options;
    this.#deadlines = new TickDeadlines(options.timeoutTicks);
  }

  /** The number of calls without an outcome. */
  get open(): number {
    return this.#open;
  }

  /** The memory that these calls may need once they are applied. */
  get pendingBytes(): number {
    return memoryOf(this.#open, this.#openBytes, this.#openWeight);
  }

  /** Accepts a command from a caller of this member. */
  execute(command: Command, terms: Omit<WriteCallOptions, 'isRepeatable'>): Promise<CommandResult> {
    return new Promise((resolve, reject) => {
      const onOutcome = (outcome: WriteOutcome): void => {
        if (outcome.ok) resolve(outcome.result);
        else reject(outcome.error);
      };
      this.add(encodeCommand(command), 'client', onOutcome, {
        isRepeatable: isIdempotentCommand(command),
        resultBytes: resultBytesOf(command),
        ...terms,
      });
    });
  }

  /** Accepts an encoded command. `dispatch` then sends it. */
  add(
    command: Uint8Array,
    source: CallSource,
    onOutcome: (outcome: WriteOutcome) => void,
    {
      deadlineMs = Number.POSITIVE_INFINITY,
      isRepeatable: isIdempotentCommand = false,
      weight = 0,
      resultBytes = 0,
    }: WriteCallOptions = {},
  ): void {
    const call: Call = {
      command,
      source,
      onOutcome,
      deadlineMs,
      isRepeatable: isIdempotentCommand,
      weight,
      forwardBytes: command.length + resultBytes,
      isDeferred: false,
      proposed: false,
      isInDoubt: false,
      settled: false,
    };
    if (source !== 'own') {
      if (this.#open >= writeLimits.callsMax || this.#openBytes + command.length > writeLimits.callBytesMax) {
        onOutcome({
          ok: false,
          error: new RollcallError('OVERLOADED', 'too many pending writes', { retryAfterMs: 50 }),
        });
        return;
      }
      this.#open++;
      this.#openBytes += command.length;
      this.#openWeight += weight;
      this.#deadlines.add(call, this.#nowTick);
    }
    this.#waiting.push(call);
  }

  /** Sets the leader; '' if unknown. A new leader starts its clock again, so its first entry adds no time. */
  leaderChanged(leader: MemberId): void {
    this.#leader = leader;
    this.#lastStampMs = undefined;
    if (leader !== '') this.#retryRejected();
    if (leader === this.#options.memberId) return;
    for (const [index, accepted] of this.#byIndex) {
      this.#orphans.set(index, accepted);
      // The former leader no longer waits for its own calls.
      for (const call of accepted.calls) if (call.source === 'own') this.#unknown(call);
    }
    this.#byIndex.clear();
  }

  /** Proposes or forwards waiting calls. Called once a turn, and when the leader or the free capacity changes. */
  dispatch(): void {
    if (this.#waiting.length === 0) return;
    if (this.#leader === this.#options.memberId) this.#proposeWaiting();
    else this.#handOn();
  }

  proposed(outcome: ProposalOutcome): void {
    const proposal = this.#proposals.get(outcome.id);
    assert(proposal !== undefined, () => `outcome of an unknown proposal ${outcome.id}`);
    this.#proposals.delete(outcome.id);
    if (outcome.result.accepted) {
      this.#byIndex.set(outcome.result.index, { term: outcome.result.term, calls: proposal.calls });
      return;
    }
    for (const call of proposal.calls) call.proposed = false;
    switch (outcome.result.reason) {
      case 'not-leader':
      case 'ineligible':
      case 'transferring':
        this.#again(proposal.calls);
        return;
      case 'uncommitted-full':
        for (const call of proposal.calls) {
          this.#fail(call, 'OVERLOADED', 'too much uncommitted data in the log; retry later', 100);
        }
    }
  }

  /** The entry at `index` was applied with these results. */
  applied(index: number, term: number, results: readonly CommandResult[]): void {
    this.#appliedTo(this.#orphans, index, term, results);
    this.#appliedTo(this.#byIndex, index, term, results);
  }

  #appliedTo(waiting: Map<number, Accepted>, index: number, term: number, results: readonly CommandResult[]): void {
    const proposal = waiting.get(index);
    if (proposal === undefined) return;
    waiting.delete(index);
    if (proposal.term !== term) {
      // The entry of another leader has this index, so the proposal of this member can never be applied.
      for (const call of proposal.calls) call.proposed = false;
      this.#again(proposal.calls);
      return;
    }
    assert(results.length === proposal.calls.length, () => `${results.length} results at ${index}`);
    proposal.calls.forEach((call, i) => {
      const result = results[i];
      assert(result !== undefined, () => `no result ${i} at index ${index}`);
      this.#settle(call, { ok: true, result });
    });
  }

  /** A snapshot has replaced the state. It may contain the proposals up to `index`, so their outcome is unknown. */
  replaced(index: number): void {
    for (const waiting of [this.#byIndex, this.#orphans]) {
      for (const [at, proposal] of waiting) {
        if (at > index) continue;
        waiting.delete(at);
        for (const call of proposal.calls) this.#unknown(call);
      }
    }
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    const due = this.#deadlines.due(nowTick);
    for (const call of due) {
      if (call.proposed) this.#unknown(call);
      else if (call.isDeferred && this.#leader !== '') {
        this.#fail(call, 'OVERLOADED', 'too many large writes are waiting; nothing was proposed, try again', 200);
      } else this.#fail(call, 'NO_LEADER', 'no leader accepted the write in time; nothing was proposed', 200);
    }
    if (this.#waiting.some((call) => call.settled)) this.#dropSettled();
    if (due.length > 0) this.#dropSettledOrphans();
    this.#retryRejected();
    this.dispatch();
  }

  /**
   * The cluster has removed this member. Once it has applied its last entry, it cannot learn the outcome of the
   * remaining proposals.
   */
  retire(error: RollcallError, hasAppliedAll: boolean): void {
    if (hasAppliedAll) this.endAll(error);
    else this.#rejectWaiting(error);
  }

  #rejectWaiting(error: RollcallError): void {
    this.#retryRejected();
    for (const call of this.#waiting.splice(0)) this.#settle(call, { ok: false, error });
  }

  /**
   * The member stops, or can no longer trust its state. Waiting calls get `error`, and the outcome of proposals is
   * unknown. Forwarded calls still wait for their responses.
   */
  endAll(error: RollcallError): void {
    this.#rejectWaiting(error);
    for (const { calls } of this.#proposals.values()) for (const call of calls) this.#unknown(call);
    this.replaced(Number.MAX_SAFE_INTEGER);
  }

  #takeBatch(): Call[] {
    const calls: Call[] = [];
    const late: Call[] = [];
    const nowMs = this.#options.clock.monotonicMs();
    let bytes = 0;
    let taken = 0;
    let weight = 0;
    for (const call of this.#waiting) {
      weight += call.weight;
      if (calls.length > 0 && weight > entryWeightMax) break;
      const size = this.#leader === this.#options.memberId ? call.command.length : call.forwardBytes;
      if (calls.length > 0 && bytes + size > writeLimits.batchBytesMax) break;
      if (calls.length >= writeLimits.batchCommandsMax) break;
      taken++;
      if (call.settled) continue;
      if (call.deadlineMs <= nowMs) {
        late.push(call);
        continue;
      }
      calls.push(call);
      bytes += size;
    }
    this.#waiting.splice(0, taken);
    for (const call of late) {
      this.#fail(call, 'NOT_PROPOSED', 'the deadline of the call passed before it could be proposed', 50);
    }
    return calls;
  }

  #proposeWaiting(): void {
    while (this.#waiting.length > 0 && this.#proposals.size + this.#byIndex.size < writeLimits.proposalsInFlightMax) {
      const calls = this.#takeBatch();
      if (calls.length === 0) continue;
      for (const call of calls) call.proposed = true;
      const id = this.#nextProposal++;
      this.#proposals.set(id, { calls });
      const commands = calls.map((call) => call.command);
      this.#options.propose(id, encodeBatch({ commands, ...this.#stamp() }));
    }
  }

  /** The time since the last entry of this leader, in ms; 0 for its first. Replicated time is the sum of these. */
  #stamp(): { wallMs: number; elapsedMs: number } {
    const now = this.#options.clock.monotonicMs();
    const elapsedMs = this.#lastStampMs === undefined ? 0 : Math.max(0, Math.floor(now - this.#lastStampMs));
    // Carry the rounding remainder over to the next entry.
    this.#lastStampMs = this.#lastStampMs === undefined ? now : this.#lastStampMs + elapsedMs;
    return { wallMs: Math.max(0, Math.floor(this.#options.clock.wallMs())), elapsedMs };
  }

  #handOn(): void {
    const peers = this.#waiting.filter((call) => call.source !== 'client');
    for (const call of peers) this.#fail(call, 'NOT_PROPOSED', 'this member is not the leader', 50);
    if (peers.length > 0) this.#dropSettled();
    if (this.#leader === '') return;
    const deferred = this.#takeDeferred();
    this.#forwardWaiting();
    for (const call of deferred) this.#waiting.push(call);
  }

  /** Dequeues the large calls that do not fit into the forwarding window. They must be throttled before they commit. */
  #takeDeferred(): Call[] {
    let bytes = this.#windowBytes;
    for (const call of this.#waiting) {
      const fits = bytes === 0 || bytes + call.forwardBytes <= forwardLimits.windowBytesMax;
      call.isDeferred = !fits && call.forwardBytes > forwardLimits.smallBytesMax;
      bytes += call.forwardBytes;
    }
    const deferred = this.#waiting.filter((call) => call.isDeferred);
    if (deferred.length > 0) this.#waiting = this.#waiting.filter((call) => !call.isDeferred);
    return deferred;
  }

  #forwardWaiting(): void {
    while (this.#waiting.length > 0) {
      const calls = this.#dequeueSameIdempotency();
      if (calls.length === 0) continue;
      for (const call of calls) call.proposed = true;
      const nowMs = this.#options.clock.monotonicMs();
      const request: ForwardRequest = {
        kind: 'execute',
        commands: calls.map(({ command, deadlineMs }) => ({ command, remainingMs: deadlineMs - nowMs })),
      };
      const bytes = calls.reduce((sum, call) => sum + call.forwardBytes, 0);
      const onResponse = (response: ForwardResponse | undefined): void => {
        this.#windowBytes -= bytes;
        this.#onResponses(calls, response);
        if (response !== undefined && this.#waiting[0]?.isDeferred === true) this.dispatch();
      };
      if (!this.#options.request(this.#leader, request, onResponse, calls.some(mayRepeat))) {
        // The leader is not connected. The calls wait for the next tick, or another leader.
        for (const call of calls) call.proposed = false;
        this.#waiting = [...calls, ...this.#waiting];
        return;
      }
      this.#windowBytes += bytes;
    }
  }

  /** Dequeues only idempotent calls or only others, so that after a lost response the idempotent ones need not wait. */
  #dequeueSameIdempotency(): Call[] {
    const calls = this.#takeBatch();
    const repeatable = calls.filter(mayRepeat);
    if (repeatable.length === 0 || repeatable.length === calls.length) return calls;
    this.#waiting = [...calls.filter((call) => !call.isRepeatable), ...this.#waiting];
    return repeatable;
  }

  #onResponses(calls: readonly Call[], response: ForwardResponse | undefined): void {
    if (response?.kind !== 'executed' || response.outcomes.length !== calls.length) {
      for (const call of calls) this.#lost(call);
      return;
    }
    calls.forEach((call, i) => {
      const outcome = response.outcomes[i];
      if (outcome === undefined) this.#unknown(call);
      else this.#onResult(call, outcome);
    });
  }

  #onResult(call: Call, outcome: ExecuteOutcome): void {
    if (outcome.ok) {
      this.#settleWith(call, outcome.result);
      return;
    }
    if (notProposedReasons.has(outcome.error.reason)) {
      call.proposed = false;
      this.#again([call]);
      return;
    }
    // The call may have been applied. The next leader will know, or this one once it has applied the entry.
    if (outcome.error.reason === 'OUTCOME_UNKNOWN') this.#lost(call);
    else this.#settle(call, { ok: false, error: outcome.error });
  }

  #settleWith(call: Call, encoded: Uint8Array): void {
    let result: CommandResult;
    try {
      result = decodeResult(encoded);
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error;
      // The response is unreadable, so the outcome is unknown.
      this.#unknown(call);
      return;
    }
    this.#settle(call, { ok: true, result });
  }

  /** Handles a lost response. An idempotent call is retried, and gets the same result. */
  #lost(call: Call): void {
    if (!call.isRepeatable) {
      this.#unknown(call);
      return;
    }
    call.isInDoubt = true;
    call.proposed = false;
    this.#again([call]);
  }

  /** Queues calls again until their deadline. They were certainly not proposed, or can be repeated. */
  #again(calls: readonly Call[]): void {
    for (const call of calls) {
      if (call.settled) continue;
      if (call.source !== 'client') this.#fail(call, 'NOT_PROPOSED', 'this member is no longer the leader', 50);
      else this.#rejected.push(call);
    }
  }

  #retryRejected(): void {
    for (const call of this.#rejected.splice(0)) if (!call.settled) this.#waiting.push(call);
  }

  #dropSettled(): void {
    this.#waiting = this.#waiting.filter((call) => !call.settled);
  }

  #dropSettledOrphans(): void {
    for (const [index, { calls }] of this.#orphans) {
      if (calls.every((call) => call.settled)) this.#orphans.delete(index);
    }
  }

  #unknown(call: Call): void {
    this.#settle(call, { ok: false, error: unknownOutcome() });
  }

  #fail(call: Call, reason: 'OVERLOADED' | 'NO_LEADER' | 'NOT_PROPOSED', message: string, retryAfterMs: number): void {
    this.#settle(call, { ok: false, error: new RollcallError(reason, message, { retryAfterMs }) });
  }

  #settle(call: Call, outcome: WriteOutcome): void {
    if (call.settled) return;
    call.settled = true;
    if (call.source !== 'own') {
      this.#open--;
      this.#openBytes -= call.command.length;
      this.#openWeight -= call.weight;
    }
    call.command = nothing;
    call.onOutcome(outcome.ok || !call.isInDoubt ? outcome : { ok: false, error: unknownOutcome() });
  }
}

function mayRepeat(call: Call): boolean {
  return call.isRepeatable;
}

function unknownOutcome(): RollcallError {
  const message = 'the write may still be applied; retry it with the same request id';
  return new RollcallError('OUTCOME_UNKNOWN', message, { retryAfterMs: 100 });
}

/** Errors of a peer that has certainly not proposed the write, so another member may. */
const notProposedReasons: ReadonlySet<string> = new Set(['NOT_PROPOSED', 'NO_LEADER', 'NOT_SERVING']);

/** The response to the member that has forwarded a call. */
export function toExecuteOutcome(outcome: WriteOutcome): ExecuteOutcome {
  return outcome.ok ? { ok: true, result: encodeResult(outcome.result) } : outcome;
}
