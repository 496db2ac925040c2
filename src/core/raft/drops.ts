/**
 * Why a message was dropped.
 * - `malformed`: a field is invalid.
 * - `unknown-member`: from a non-member, or from a sender that cannot have sent it.
 * - `not-addressed`: for another member.
 * - `old-boot`: from an earlier boot of the sender.
 * - `other-boot`: for an earlier boot of this member.
 * - `stale-term`: from an earlier term.
 * - `leader-alive`: a vote request while the leader is alive.
 * - `unexpected`: not handled in this role.
 * - `two-leaders`: from a second leader of the same term, which must never happen.
 * - `outbox-full`: an outgoing message while too many others wait for the disk.
 */
export type DropReason = (typeof dropReasons)[number];

const dropReasons = [
  'malformed',
  'unknown-member',
  'not-addressed',
  'old-boot',
  'other-boot',
  'stale-term',
  'leader-alive',
  'unexpected',
  'two-leaders',
  'outbox-full',
] as const;

/** Counts dropped messages by reason, since the start of this core. */
export class DropCounter {
  readonly #counts = new Map<DropReason, number>();

  add(reason: DropReason): void {
    this.#counts.set(reason, this.of(reason) + 1);
  }

  of(reason: DropReason): number {
    return this.#counts.get(reason) ?? 0;
  }

  /** Every reason with its count, in a fixed order. */
  all(): Readonly<Record<DropReason, number>> {
    return {
      malformed: this.of('malformed'),
      'unknown-member': this.of('unknown-member'),
      'not-addressed': this.of('not-addressed'),
      'old-boot': this.of('old-boot'),
      'other-boot': this.of('other-boot'),
      'stale-term': this.of('stale-term'),
      'leader-alive': this.of('leader-alive'),
      unexpected: this.of('unexpected'),
      'two-leaders': this.of('two-leaders'),
      'outbox-full': this.of('outbox-full'),
    };
  }
}
