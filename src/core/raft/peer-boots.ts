import { assert } from '../../base/assert.ts';
import type { MemberId } from './types.ts';

/** Limit on tracked peers, across all memberships since startup. */
const peersMax = 1024;

export type BootComparison = 'first' | 'older' | 'same' | 'newer';

/**
 * The highest boot number seen from each peer. A boot is one run of a member's process. If two starts share a boot
 * number, one uses an old copy of the directory; the transport admits only one of them (PeerGate).
 */
export class PeerBoots {
  readonly #boots = new Map<MemberId, number>();

  /** Returns 0 if the peer has not been seen yet. */
  of(peer: MemberId): number {
    return this.#boots.get(peer) ?? 0;
  }

  /** Whether there is capacity to track a peer that is not in the local membership. */
  hasCapacityFor(peer: MemberId): boolean {
    return this.#boots.has(peer) || this.#boots.size < peersMax;
  }

  /** Takes note of a boot; `first` when nothing was heard of the peer before. */
  heard(peer: MemberId, boot: number): BootComparison {
    assert(boot >= 1, () => `boot ${boot} of ${peer}`);
    const known = this.of(peer);
    if (boot === known) return 'same';
    if (boot < known) return 'older';
    this.#boots.set(peer, boot);
    return known === 0 ? 'first' : 'newer';
  }
}
