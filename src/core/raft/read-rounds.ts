import { assert } from '../../base/assert.ts';
import type { ConfirmedRead, MemberId, ReadContext } from './types.ts';

interface Round {
  readonly number: number;
  /** Commit index when the round began: every write acknowledged before its reads arrived lies at or below it. */
  readonly commit: number;
  readonly contexts: readonly ReadContext[];
}

/** A unique key for a read. */
export function contextKey(context: ReadContext): string {
  return `${context.member}/${context.boot}/${context.counter}`;
}

/**
 * A leader's pending reads (thesis, section 6.4). Each joins a round, and is confirmed once a quorum has answered a
 * heartbeat of that round or a later one. A read never joins a round already in flight, or it could miss another
 * leader's commits. Piggybacked reads start no round: they join the next round or regular heartbeat.
 */
export class ReadRounds {
  readonly #pendingMax: number;
  readonly #roundsMax: number;
  #waiting: ReadContext[] = [];
  /** The number of waiting reads that are not piggybacked. */
  #urgent = 0;
  // Invariant: numbers rise strictly, commits never fall.
  #rounds: Round[] = [];
  #keys = new Set<string>();
  #newest = 0;

  constructor(pendingMax: number, roundsMax: number) {
    assert(pendingMax >= 1 && roundsMax >= 1, () => `limits of ${pendingMax} reads and ${roundsMax} rounds`);
    this.#pendingMax = pendingMax;
    this.#roundsMax = roundsMax;
  }

  /** Reads that wait or are in a round. */
  get size(): number {
    return this.#keys.size;
  }

  /** Number of the newest round of this term, 0 before the first. */
  get newest(): number {
    return this.#newest;
  }

  /** Rounds that a quorum has not answered yet. */
  get inFlight(): number {
    return this.#rounds.length;
  }

  /** Whether a waiting read needs its own round, and the limit allows one. */
  get canStart(): boolean {
    return this.#urgent > 0 && this.#rounds.length < this.#roundsMax;
  }

  /** Whether any read is waiting, piggybacked or not, and the limit allows a new round. */
  get canJoin(): boolean {
    return this.#waiting.length > 0 && this.#rounds.length < this.#roundsMax;
  }

  add(context: ReadContext): 'added' | 'repeated' | 'full' {
    const key = contextKey(context);
    if (this.#keys.has(key)) return 'repeated';
    if (this.#keys.size >= this.#pendingMax) return 'full';
    this.#keys.add(key);
    this.#waiting.push(context);
    if (context.piggybacked !== true) this.#urgent += 1;
    return 'added';
  }

  /** Starts a round with all waiting reads. Its number must go out with heartbeats from now on. */
  start(commit: number): void {
    assert(this.canJoin, () => `no round for ${this.#waiting.length} reads, ${this.#rounds.length} in flight`);
    assert(commit >= (this.#rounds.at(-1)?.commit ?? 0), () => `commit fell to ${commit}`);
    this.#newest += 1;
    this.#rounds.push({ number: this.#newest, commit, contexts: this.#waiting });
    this.#wait([]);
  }

  /** A quorum has answered round `responded`: it and all before it are confirmed. */
  confirm(responded: number): ConfirmedRead[] {
    const confirmed: ConfirmedRead[] = [];
    let done = 0;
    for (const round of this.#rounds) {
      if (round.number > responded) break;
      for (const context of round.contexts) {
        this.#keys.delete(contextKey(context));
        confirmed.push({ context, index: round.commit });
      }
      done += 1;
    }
    if (done > 0) this.#rounds = this.#rounds.slice(done);
    return confirmed;
  }

  /** Aborts the rounds in flight, and requeues their reads ahead of newer ones. */
  restart(): void {
    this.#wait([...this.#rounds.flatMap((round) => round.contexts), ...this.#waiting]);
    this.#rounds = [];
  }

  /** Drops the reads of a member that has restarted. */
  forget(member: MemberId): void {
    const remains = (context: ReadContext): boolean => context.member !== member;
    this.#wait(this.#waiting.filter(remains));
    this.#rounds = this.#rounds.map((round) => ({ ...round, contexts: round.contexts.filter(remains) }));
    this.#keys = new Set(this.#all().map(contextKey));
  }

  /** Removes and returns all reads and resets the round number, when leadership ends. */
  clear(): ReadContext[] {
    const contexts = this.#all();
    this.#wait([]);
    this.#rounds = [];
    this.#keys.clear();
    this.#newest = 0;
    return contexts;
  }

  /** Asserts the invariant of the class. */
  check(): void {
    assert(this.#keys.size <= this.#pendingMax, () => `${this.#keys.size} reads are pending`);
    assert(this.#rounds.length <= this.#roundsMax, () => `${this.#rounds.length} rounds are in flight`);
    let previous = 0;
    for (const round of this.#rounds) {
      assert(previous < round.number && round.number <= this.#newest, () => `round ${round.number} after ${previous}`);
      previous = round.number;
    }
  }

  #wait(waiting: ReadContext[]): void {
    this.#waiting = waiting;
    this.#urgent = waiting.reduce((count, { piggybacked }) => (piggybacked === true ? count : count + 1), 0);
  }

  #all(): ReadContext[] {
    return [...this.#rounds.flatMap((round) => round.contexts), ...this.#waiting];
  }
}
