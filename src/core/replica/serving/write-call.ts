import type { WriteOutcome } from '../types.ts';

/**
 * `client`: a caller of this member. `peer`: forwarded by a member that believes this one is the leader; never
 * forwarded again. `own`: from the leader itself, such as the end of a lease. It has no deadline, since the leader must
 * know whether it may still be applied. The leader limits their number itself.
 */
export type CallSource = 'client' | 'peer' | 'own';

export interface WriteCallOptions {
  /** On the monotonic clock. Default: none. */
  readonly deadlineMs?: number | undefined;
  /** The command is idempotent, so it can be retried at the next leader if the response is lost. */
  readonly isRepeatable?: boolean;
  /** How long the command takes to apply: see entry-weight.ts. Default: 0. */
  readonly weight?: number;
  /** See `resultBytesOf`. Default: 0. */
  readonly resultBytes?: number;
}

export interface Call {
  /** Emptied once the call is settled. */
  command: Uint8Array;
  readonly source: CallSource;
  readonly onOutcome: (outcome: WriteOutcome) => void;
  /** On the monotonic clock. After this time nobody waits for the call, and it is not proposed any more. */
  readonly deadlineMs: number;
  readonly isRepeatable: boolean;
  readonly weight: number;
  /** The command and its largest possible result. */
  readonly forwardBytes: number;
  /** The forwarding window was full at the last attempt. */
  isDeferred: boolean;
  /** The call may be in the log, so only its entry or the deadline can settle it. */
  proposed: boolean;
  /** A lost leader may have proposed the call. So a later rejection does not prove that it has no effect. */
  isInDoubt: boolean;
  settled: boolean;
}
