import type { MemberId } from '../../../../src/core/raft/types.ts';
import type { Observer, Operation, RunView, SimEvent } from '../types.ts';
import type { Ledger, LedgerLease } from './ledger.ts';

/** When processes were paused. */
export interface Pauses {
  readonly tickMs: number;
  /** The total length and number of the member's pauses in this interval of world time. */
  of(member: MemberId, fromMs: number, toMs: number): { readonly ms: number; readonly count: number };
}

/** A paused thread counts the tick in which it stopped and the one in which it resumes. */
const ticksAPauseMax = 2;

/**
 * Checks that lease time stops while the leader is paused, since renewals may wait unread in its sockets. A lease must
 * live for its TTL plus the pauses of the leader that expires it, counted from that leader's election and from each
 * acknowledged renewal.
 */
export class LeaseTime implements Observer {
  readonly name = 'lease-time';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #pauses: Pauses;
  readonly #leaders = new Map<number, { readonly member: MemberId; readonly sinceMs: number }>();
  readonly #signs = new Map<number, number>();
  #endedTo = 0;

  constructor(view: RunView, ledger: Ledger, pauses: Pauses) {
    this.#view = view;
    this.#ledger = ledger;
    this.#pauses = pauses;
  }

  see(event: SimEvent): void {
    if (event.kind === 'applied') this.#applied(event.term);
    else if (event.kind === 'returned') this.#returned(event.operation);
    else if (event.kind === 'kept') this.#sign(event.leaseId, event.sinceMs);
    else if (event.kind === 'role' && event.role === 'leader' && !this.#leaders.has(event.term)) {
      this.#leaders.set(event.term, { member: event.member, sinceMs: this.#view.nowMs });
    }
  }

  #returned({ action, outcome, startMs }: Operation): void {
    if (outcome?.kind !== 'ok') return;
    if (action.kind === 'renew') {
      if (outcome.existed === true) this.#sign(action.leaseId, startMs);
    } else if ((action.kind === 'grant' || action.kind === 'open-session') && outcome.leaseId !== undefined) {
      this.#sign(outcome.leaseId, startMs);
    }
  }

  #sign(leaseId: number, atMs: number): void {
    if (atMs > (this.#signs.get(leaseId) ?? 0)) this.#signs.set(leaseId, atMs);
  }

  #applied(term: number): void {
    const { endedLeases } = this.#ledger;
    for (let lease = endedLeases[this.#endedTo]; lease !== undefined; lease = endedLeases[++this.#endedTo]) {
      if (lease.ended?.by === 'expire-lease') this.#ended(lease, term);
    }
  }

  #ended({ leaseId, ttlMs }: LedgerLease, term: number): void {
    const leader = this.#leaders.get(term);
    if (leader === undefined) return;
    const { nowMs, clockRateMax } = this.#view;
    const fromMs = Math.max(leader.sinceMs, this.#signs.get(leaseId) ?? 0);
    const { ms, count } = this.#pauses.of(leader.member, fromMs, nowMs);
    if (count === 0) return;
    const livedMs = (nowMs - fromMs - ms) * clockRateMax + count * ticksAPauseMax * this.#pauses.tickMs;
    if (livedMs >= ttlMs) return;
    const text = `lease ${leaseId} of ${ttlMs} ms is ended by leader ${leader.member} of term ${term}`;
    const since = fromMs === leader.sinceMs ? 'it leads' : 'a renewal';
    const seen = `of the ${nowMs - fromMs} ms since ${since} at ${fromMs} it was paused for ${ms}`;
    this.#view.breach(this.name, `${text}, ${seen}`);
  }
}
