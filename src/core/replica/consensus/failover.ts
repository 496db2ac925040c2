import type { Clock, Timer } from '../../../base/clock.ts';
import type { Random } from '../../../base/random.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ProbeResult } from '../../transport/types.ts';

/**
 * Delay between the candidacies of members that see the same leader die, ms. With more than two of them, simultaneous
 * candidacies could split the votes. Two cannot split them, so they do not wait.
 */
const rankDelayMs = 15;
const jitterMsMax = 5;
/** Delay between probes while the leader's streams are closed but its port does not refuse connections, ms. */
const probeAgainMs = 40;
/** Delay if the port refuses connections but a stream still seems to be open, ms. */
const otherStreamMs = 5;
/** After this many probes, the election timeout decides. */
const probesMax = 12;
/** Delay before a rejected pre-vote is requested again, ms. The other member may not have noticed the failure yet. */
const retryMsMin = 20;
const retryMsMax = 40;
/** Votes take time, since each waits for a disk. Only after this delay do they count as split, ms. */
const splitVoteMsMin = 100;
const splitVoteMsMax = 250;

export interface FailoverOptions {
  readonly memberId: MemberId;
  readonly clock: Clock;
  readonly random: Random;
  /** Tests whether the peer's port still accepts connections. */
  readonly probe: (peer: MemberId) => Promise<ProbeResult>;
  /** A stream to this peer is open. */
  readonly isConnected: (peer: MemberId) => boolean;
  /** '' if the leader is unknown. */
  readonly leader: () => MemberId;
  /** The current voters, in code unit order. */
  readonly voters: () => readonly MemberId[];
  /** See RaftCore.suspectLeader and retrySuspicion. */
  readonly suspect: (campaigns: boolean) => boolean;
  readonly retry: () => boolean;
  /** This member has won the pre-votes, and waits for votes. */
  readonly isCandidate: () => boolean;
  readonly onSuspected: (leader: MemberId) => void;
  /** Called when an invariant is broken. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * Starts an election as soon as there is evidence that the leader is dead. The sockets of a killed process close within
 * milliseconds, long before an election timeout. A broken stream is not enough, since only the connection may have
 * failed. So the streams of the leader's current start must have ended, and its port must refuse a new connection. Then
 * this member forgets the leader and requests pre-votes. Others grant them once they have noticed the same. If a leader
 * is only silent, the election timeout decides.
 */
export class Failover {
  readonly #options: FailoverOptions;
  #timer: Timer | undefined;
  #probing = false;
  #stopped = false;

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  /** A stream from or to the current start of the peer has ended. */
  streamEnded(peer: MemberId): void {
    if (this.#stopped || this.#probing || peer !== this.#options.leader()) return;
    this.#cancel();
    this.#look(peer, probesMax);
  }

  /** A stream to the peer is open, so it lives. Its next message also ends an election that the core has started. */
  connected(peer: MemberId): void {
    if (peer === this.#options.leader()) this.#cancel();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #look(peer: MemberId, probesLeft: number): void {
    this.#probing = true;
    this.#options.probe(peer).then(
      (result) => {
        this.#probing = false;
        // Another member may lead by now. If the same leader has returned, `connected` was called.
        if (this.#stopped || this.#options.leader() !== peer) return;
        const isRefused = isEvidence(result);
        // This member may notice the end of the second stream a moment later.
        if (isRefused && !this.#options.isConnected(peer)) this.#suspect(peer);
        else if (probesLeft > 1) {
          this.#after(isRefused ? otherStreamMs : probeAgainMs, () => this.#look(peer, probesLeft - 1));
        }
      },
      (error: unknown) => this.#options.onFatal(error),
    );
  }

  #suspect(leader: MemberId): void {
    const { suspect, onSuspected } = this.#options;
    if (!suspect(false)) return;
    onSuspected(leader);
    const turnMs = this.#turnMsOf(leader);
    if (turnMs === 0) this.#campaign();
    else this.#after(turnMs, () => this.#campaign());
  }

  #campaign(): void {
    if (!this.#options.retry()) return;
    this.#after(retryMsMin + this.#below(retryMsMax - retryMsMin), () => this.#resume());
  }

  #resume(): void {
    if (!this.#options.isCandidate()) this.#campaign();
    else this.#after(splitVoteMsMin + this.#below(splitVoteMsMax - splitVoteMsMin), () => this.#campaign());
  }

  /** How long this member waits before it requests votes. Members without a vote do not wait, and request nothing. */
  #turnMsOf(leader: MemberId): number {
    const { memberId, voters } = this.#options;
    const others = voters().filter((id) => id !== leader);
    if (others.length <= 2) return 0;
    return Math.max(0, others.indexOf(memberId)) * rankDelayMs + this.#below(jitterMsMax);
  }

  #after(ms: number, work: () => void): void {
    this.#cancel();
    this.#timer = this.#options.clock.setTimer(ms, () => {
      this.#timer = undefined;
      if (!this.#stopped) work();
    });
  }

  #below(ms: number): number {
    return this.#options.random.below('failover', ms + 1);
  }

  #cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}

function isEvidence(result: ProbeResult): boolean {
  return result === 'refused' || result === 'reset';
}
