import type { Clock } from '../base/clock.ts';
import { identityLimits } from '../domain/limits/identity-limits.ts';
import { type SeenCaller, seenKeyOf } from '../domain/security/relays.ts';
import type { RelayReport } from '../identity-keeper/identity-keeper.ts';
import { relayLimits } from './limits.ts';
import type { Peer } from './verdict.ts';

/** Who has called the relays of one program, until a member has the report. */
export class CallerLog {
  readonly #clock: Clock;
  /** With monotonic times. Addresses have their own map, so that a scan displaces no identity. */
  readonly #identities = new Map<string, SeenCaller>();
  readonly #addresses = new Map<string, SeenCaller>();
  /** The identities that a member has had, the oldest first. A restore loses them there. */
  readonly #reported = new Map<string, SeenCaller>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note({ beforeReport = false, name, proof }: Peer, rejected: boolean): void {
    const callers = this.#mapOf({ proof });
    const key = seenKeyOf({ name, proof });
    if (!callers.has(key) && callers.size >= relayLimits.callersMax) return;
    callers.set(key, { proof, name, rejected, beforeReport, timeMs: this.#clock.monotonicMs() });
  }

  /**
   * @param open The callers with an open connection, which count as seen now.
   * @param isWhole Repeats the identities of earlier reports.
   */
  report(open: Iterable<Peer>, isWhole: boolean): Omit<RelayReport, 'address' | 'isListening'> {
    const counts = new Map<string, number>();
    for (const peer of open) {
      this.note(peer, false);
      if (peer.root !== undefined) counts.set(peer.root, (counts.get(peer.root) ?? 0) + 1);
    }
    const nowMs = this.#clock.monotonicMs();
    const { reportedCallersMax } = identityLimits;
    const earlier = isWhole ? [...this.#reported.values()].reverse() : [];
    const reported = [...this.#identities.values(), ...this.#addresses.values()].slice(0, reportedCallersMax);
    return {
      callers: [...reported, ...earlier]
        .slice(0, reportedCallersMax)
        .map((caller) => ({ ...caller, timeMs: Math.round(nowMs - caller.timeMs) })),
      connections: Array.from(counts, ([root, connections]) => ({ root, connections })),
      confirm: () => {
        for (const caller of reported) {
          const [callers, key] = [this.#mapOf(caller), seenKeyOf(caller)];
          if (callers.get(key) === caller) callers.delete(key);
          this.#reported.delete(key);
          if (caller.proof === 'identity') this.#reported.set(key, caller);
        }
        for (const key of [...this.#reported.keys()].slice(0, -reportedCallersMax)) this.#reported.delete(key);
      },
    };
  }

  #mapOf({ proof }: Pick<Peer, 'proof'>): Map<string, SeenCaller> {
    return proof === 'identity' ? this.#identities : this.#addresses;
  }
}
