import type { Clock } from '../../../base/clock.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import { type Membership, membersOf } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';
import type { PeerAddress } from '../../transport/types.ts';
import type { MembershipUpdate } from './consensus-turn.ts';

export interface PeerListOptions {
  readonly memberId: MemberId;
  /** The membership at the start. */
  readonly membership: Membership;
  readonly configured: ReadonlyMap<MemberId, string>;
  /** The peers of a member that does not know its cluster yet. Ignored later. */
  readonly sponsors: readonly PeerAddress[];
  readonly clock: Clock;
  /** A removed member stays connected for this long, ms, so that it gets the responses to its requests. */
  readonly farewellMs: number;
  readonly setPeers: (peers: readonly PeerAddress[], removedIds: readonly MemberId[]) => void;
}

/**
 * The peers of this member and their addresses. A configured address takes precedence over the recorded one, since the
 * operator has set it. But if the log records a new address after the start, that one is newer and takes precedence.
 */
export class PeerList {
  readonly atStart: readonly PeerAddress[];
  readonly #options: PeerListOptions;
  readonly #recordedAtStart: ReadonlyMap<MemberId, string>;
  #peers: readonly PeerAddress[];
  /** Removed members that are still connected. */
  #leaving: readonly PeerAddress[] = [];
  #removedIds: readonly MemberId[] = [];

  constructor(options: PeerListOptions) {
    this.#options = options;
    const { membership } = options;
    this.#recordedAtStart = new Map(membersOf(membership).map(({ id, peerAddress }) => [id, peerAddress]));
    this.atStart = this.#peersOf([membership]);
    this.#peers = this.atStart;
  }

  /**
   * Removed members stay peers until the change is committed, since it may be undone. They stay connected for a while
   * after that. Later, their calls are rejected because of the removal.
   */
  changed({ inForce, committed }: MembershipUpdate): void {
    const peers = this.#peersOf(inForce === committed ? [inForce] : [inForce, committed]);
    const isPeer = ({ memberId }: PeerAddress): boolean => peers.some((one) => one.memberId === memberId);
    const leaving = this.#peers.filter((peer) => !isPeer(peer));
    this.#leaving = [...this.#leaving.filter((peer) => !isPeer(peer)), ...leaving];
    this.#peers = peers;
    this.#removedIds = committed.removedIds;
    this.#notify();
    if (leaving.length > 0) this.#options.clock.setTimer(this.#options.farewellMs, () => this.#left(leaving));
  }

  #left(peers: readonly PeerAddress[]): void {
    this.#leaving = this.#leaving.filter((peer) => !peers.includes(peer));
    this.#notify();
  }

  #notify(): void {
    const peers = [...this.#peers, ...this.#leaving];
    const gone = this.#removedIds.filter((id) => !peers.some(({ memberId }) => memberId === id));
    this.#options.setPeers(peers, gone);
  }

  #peersOf(memberships: readonly Membership[]): PeerAddress[] {
    const { memberId, sponsors } = this.#options;
    const peers = new Map<MemberId, PeerAddress>();
    for (const { id, directoryId, peerAddress } of memberships.flatMap(membersOf)) {
      // The effective membership comes first.
      if (id === memberId || peers.has(id)) continue;
      peers.set(id, { memberId: id, directoryId, address: this.#addressOf(id, peerAddress) });
    }
    const known = memberships.some(({ voters }) => voters.length > 0);
    return known ? [...peers.values()] : sponsors.filter((sponsor) => sponsor.memberId !== memberId);
  }

  #addressOf(id: MemberId, recorded: string): string {
    const isNewer = recorded !== (this.#recordedAtStart.get(id) ?? recorded);
    const { configured } = this.#options;
    return isNewer ? recorded : (configured.get(id) ?? configured.get(configuredIdOf(id)) ?? recorded);
  }
}
