import type { RollcallError } from '../../../domain/errors.ts';
import type { MemberId } from '../../raft/types.ts';
import type { PeerStatus } from '../../transport/types.ts';

export interface PeerLivenessOptions {
  /** The clock of `lastHeardMs`. */
  readonly nowMs: () => number;
  /** At most one tick old. */
  readonly peers: () => readonly PeerStatus[];
  /** A member that is silent for this long does not count as alive. */
  readonly silentTicksMax: number;
}

/** Whether a peer was heard since the liveness check began. */
export type WasHeard = (id: MemberId) => boolean;

interface LivenessCheck {
  readonly sinceMs: number;
  readonly isEnough: (wasHeard: WasHeard) => boolean;
  ticksLeft: number;
  readonly resolve: (isProven: boolean) => void;
  readonly reject: (error: RollcallError) => void;
}

/**
 * Checks that other members are alive now. Older evidence is not enough: a dead member counts as active for an election
 * timeout, and a new leader initially assumes that all are active. A live member responds within one or two heartbeats.
 */
export class PeerLiveness {
  readonly #options: PeerLivenessOptions;
  #questions: LivenessCheck[] = [];

  constructor(options: PeerLivenessOptions) {
    this.#options = options;
  }

  /** Resolves with true as soon as enough members were heard, or with false after `silentTicksMax`. */
  prove(isEnough: (wasHeard: WasHeard) => boolean): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const { nowMs, silentTicksMax } = this.#options;
      const question = { sinceMs: nowMs(), isEnough, ticksLeft: silentTicksMax, resolve, reject };
      if (this.#isProven(question)) resolve(true);
      else this.#questions.push(question);
    });
  }

  tick(): void {
    if (this.#questions.length === 0) return;
    this.#questions = this.#questions.filter((question) => {
      if (this.#isProven(question)) question.resolve(true);
      else if (--question.ticksLeft <= 0) question.resolve(false);
      else return true;
      return false;
    });
  }

  /** Rejects all pending checks. */
  end(error: RollcallError): void {
    for (const { reject } of this.#questions.splice(0)) reject(error);
  }

  #isProven({ sinceMs, isEnough }: LivenessCheck): boolean {
    const peers = this.#options.peers();
    return isEnough((id) =>
      peers.some((peer) => peer.memberId === id && peer.connected && (peer.lastHeardMs ?? -1) > sinceMs),
    );
  }
}
