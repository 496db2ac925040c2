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
  #checks: LivenessCheck[] = [];

  constructor(options: PeerLivenessOptions) {
    this.#options = options;
  }

  /** Resolves with true as soon as enough members were heard, or with false after `silentTicksMax`. */
  prove(isEnough: (wasHeard: WasHeard) => boolean): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const { nowMs, silentTicksMax } = this.#options;
      const check = { sinceMs: nowMs(), isEnough, ticksLeft: silentTicksMax, resolve, reject };
      if (this.#isProven(check)) resolve(true);
      else this.#checks.push(check);
    });
  }

  tick(): void {
    if (this.#checks.length === 0) return;
    this.#checks = this.#checks.filter((check) => {
      if (this.#isProven(check)) check.resolve(true);
      else if (--check.ticksLeft <= 0) check.resolve(false);
      else return true;
      return false;
    });
  }

  /** Rejects all pending checks. */
  end(error: RollcallError): void {
    for (const { reject } of this.#checks.splice(0)) reject(error);
  }

  #isProven({ sinceMs, isEnough }: LivenessCheck): boolean {
    const peers = this.#options.peers();
    return isEnough((id) =>
      peers.some((peer) => peer.memberId === id && peer.connected && (peer.lastHeardMs ?? -1) > sinceMs),
    );
  }
}
