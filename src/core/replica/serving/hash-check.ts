import type { MemberId } from '../../raft/types.ts';
import type { LeaderTask } from '../leader-task.ts';
import type { Forwarder } from '../forwarding/forwarder.ts';
import { type StateHashes, judgeHashes } from './state-hashes.ts';

/** How often the leader compares the state hashes. */
const compareEveryMs = 2_000;
/** For this many ticks, members that have not applied the index yet are asked again. */
const attemptsMax = 20;
/** The number of applied indexes whose hashes are kept. */
export const hashesKeptMax = 8_192;

export interface HashCheckOptions {
  readonly memberId: MemberId;
  readonly voters: () => readonly MemberId[];
  /** The current learners. Their hashes are compared, but do not count. */
  readonly learners: () => readonly MemberId[];
  readonly tickMs: number;
  readonly stateHashes: StateHashes;
  readonly forwarder: Forwarder;
  readonly appliedIndex: () => number;
  /** The state of this member differs from that of a majority. */
  readonly onDiverged: (index: number, own: string, majority: string) => void;
  /** No hash has a majority, so the right state is unknown. */
  readonly onSplit: (index: number, hashes: ReadonlyMap<MemberId, string>) => void;
  /** `responses`: the hashes that count, including this member's own. */
  readonly onCompared: (index: number, responses: number) => void;
}

/**
 * Checks that members with the same applied index have the same state. The leader asks all members for their hash at
 * one index, and sends them the result. Each member, including the leader, draws its own conclusion.
 */
export class HashCheck implements LeaderTask {
  readonly #options: HashCheckOptions;
  #leads = false;
  #nextTick = 0;
  #round: Round | undefined;

  constructor(options: HashCheckOptions) {
    this.#options = options;
  }

  lead(): void {
    this.#leads = true;
  }

  follow(): void {
    this.#leads = false;
  }

  applied(): void {
    // `stateHashes` already has the hash of each entry.
  }

  tick(nowTick: number): void {
    if (!this.#leads) return;
    if (nowTick >= this.#nextTick) {
      this.#nextTick = nowTick + Math.ceil(compareEveryMs / this.#options.tickMs);
      this.#begin();
      return;
    }
    if (this.#round !== undefined && this.#round.attempts < attemptsMax) this.#requestMissing(this.#round);
  }

  /** The hash at `index`; '' if it is unknown. */
  respond(index: number): string {
    return this.#options.stateHashes.at(index) ?? '';
  }

  /** Processes the hashes that the leader has collected. The leader calls it too. */
  judge(index: number, hashes: ReadonlyMap<MemberId, string>): void {
    const own = this.#options.stateHashes.at(index);
    const voters = this.#options.voters();
    const known = this.#ofVoters(hashes);
    // For this member, use the local hash instead of the leader's copy.
    if (own !== undefined && voters.includes(this.#options.memberId)) known.set(this.#options.memberId, own);
    const result = judgeHashes(known, voters.length);
    if (result.kind === 'split') this.#options.onSplit(index, known);
    if (result.kind !== 'odd' && result.kind !== 'agreed') return;
    if (own !== undefined && own !== result.hash) this.#options.onDiverged(index, own, result.hash);
  }

  /** Omits members that were removed since they were asked. */
  #ofVoters(hashes: ReadonlyMap<MemberId, string>): Map<MemberId, string> {
    const voters = this.#options.voters();
    return new Map([...hashes].filter(([member]) => voters.includes(member)));
  }

  #begin(): void {
    const index = this.#options.appliedIndex();
    const own = this.#options.stateHashes.at(index);
    this.#round = undefined;
    if (own === undefined) return;
    this.#round = { index, hashes: new Map([[this.#options.memberId, own]]), requested: new Set(), attempts: 0 };
    this.#requestMissing(this.#round);
  }

  #requestMissing(round: Round): void {
    round.attempts++;
    for (const peer of [...this.#options.voters(), ...this.#options.learners()]) {
      if (!round.hashes.has(peer) && !round.requested.has(peer)) this.#request(peer, round);
    }
  }

  #request(peer: MemberId, round: Round): void {
    const sent = this.#options.forwarder.request(peer, { kind: 'hash-query', index: round.index }, (response) => {
      round.requested.delete(peer);
      if (round !== this.#round || response?.kind !== 'hash' || response.hash === '') return;
      round.hashes.set(peer, response.hash);
      const others = [...this.#ofVoters(round.hashes).keys()].filter((member) => member !== this.#options.memberId);
      this.#options.onCompared(round.index, others.length + 1);
      this.#spread(round.index, round.hashes);
    });
    if (sent) round.requested.add(peer);
  }

  #spread(index: number, hashes: ReadonlyMap<MemberId, string>): void {
    if (new Set(hashes.values()).size > 1) {
      for (const peer of hashes.keys()) {
        if (peer === this.#options.memberId) continue;
        this.#options.forwarder.notify(peer, { kind: 'hash-report', index, hashes });
      }
    }
    this.judge(index, hashes);
  }
}

/** One comparison at one index. */
interface Round {
  readonly index: number;
  readonly hashes: Map<MemberId, string>;
  /** Members whose responses are missing. */
  readonly requested: Set<MemberId>;
  attempts: number;
}
