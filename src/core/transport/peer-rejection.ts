import type { StatusCode } from '../../domain/errors.ts';

/**
 * Why a member ends a stream or call of a peer. The status message begins with the reason, so that the peer can read
 * it.
 */
const rejectionCodes = {
  /** This member has no identity yet, since its cluster is still forming. */
  'not-ready': 'UNAVAILABLE',
  stopping: 'UNAVAILABLE',
  malformed: 'INVALID_ARGUMENT',
  'wrong-addressee': 'FAILED_PRECONDITION',
  'wrong-cluster': 'FAILED_PRECONDITION',
  /** The certificate of the caller belongs to another member. */
  'wrong-certificate': 'FAILED_PRECONDITION',
  /** The caller uses the id of this member. */
  'own-member-id': 'FAILED_PRECONDITION',
  'unknown-member': 'FAILED_PRECONDITION',
  /** The cluster has removed the caller permanently. */
  removed: 'FAILED_PRECONDITION',
  'wrong-directory': 'FAILED_PRECONDITION',
  /**
   * The caller runs on an old copy of a directory: its boot is lower than one heard before, or belongs to another
   * start.
   */
  'old-copy': 'FAILED_PRECONDITION',
  /** This member runs on an old copy: the caller has heard a later start of it, or another start with this boot. */
  'receiver-old-copy': 'FAILED_PRECONDITION',
  /** A later batch of a stream names another sender than the first. */
  'changed-identity': 'FAILED_PRECONDITION',
  /** The peer has opened a newer stream. */
  replaced: 'ABORTED',
  'no-first-batch': 'DEADLINE_EXCEEDED',
  /** The snapshot is for an earlier start of this member. A batch would only be dropped. */
  'earlier-life': 'FAILED_PRECONDITION',
  /** This member is receiving another snapshot. */
  'snapshot-busy': 'RESOURCE_EXHAUSTED',
  /** This member has not accepted the snapshot. */
  'snapshot-refused': 'UNAVAILABLE',
} as const satisfies Record<string, StatusCode>;

export type PeerRejectionReason = keyof typeof rejectionCodes;

/**
 * Why a batch was dropped while its stream stays open. `late-boot`: from an earlier start of the sender.
 * `earlier-life`: to an earlier start of this member. `other-start`: from or to another start with the same boot.
 */
export type DropReason = 'late-boot' | 'earlier-life' | 'other-start';

const detailsLengthMax = 300;

/** Ends the stream or call of a peer with a reason. */
export class PeerRejection extends Error {
  override readonly name = 'PeerRejection';
  readonly reason: PeerRejectionReason;
  readonly code: StatusCode;
  /** The encoded PeerIdentity of the rejecting member, if the caller must be sure of it. Sent with the status. */
  readonly rejecter: Uint8Array | undefined;

  constructor(reason: PeerRejectionReason, text: string, rejecter?: Uint8Array) {
    super(`${reason}: ${printable(text)}`);
    this.reason = reason;
    this.code = rejectionCodes[reason];
    this.rejecter = rejecter;
  }
}

/** Turns text of a peer into plain ASCII of limited length, for status messages and log lines. */
export function printable(text: string): string {
  const plain = text.replaceAll(/[^\x20-\x7e]/g, '?');
  return plain.length <= detailsLengthMax ? plain : `${plain.slice(0, detailsLengthMax)}...`;
}

/** Counts rejections and drops by reason since the start. */
export class RejectionCounter {
  readonly #counts = new Map<PeerRejectionReason | DropReason, number>();

  add(reason: PeerRejectionReason | DropReason): void {
    this.#counts.set(reason, this.of(reason) + 1);
  }

  of(reason: PeerRejectionReason | DropReason): number {
    return this.#counts.get(reason) ?? 0;
  }

  /** The reasons that have occurred, in alphabetical order. */
  all(): ReadonlyMap<PeerRejectionReason | DropReason, number> {
    return new Map([...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}
