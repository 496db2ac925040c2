import type { MemberId } from '../../../../src/core/raft/types.ts';
import type { Observer, Operation, RunView, SimEvent } from '../types.ts';

interface Lead {
  readonly term: number;
  /** Since when its serving side has known this. */
  readonly sinceMs: number;
}

/**
 * Checks that a renewal is acknowledged only after a quorum round that began after it arrived. Once an entry of a later
 * term is committed, a majority has left the old term, so its deposed leader cannot confirm new renewals.
 */
export class Renewals implements Observer {
  readonly name = 'renewals';
  readonly #view: RunView;
  readonly #leads = new Map<MemberId, Lead>();
  /** When the first entry of each term was known to be committed. */
  readonly #committed: { readonly term: number; readonly atMs: number }[] = [];

  constructor(view: RunView) {
    this.#view = view;
  }

  see(event: SimEvent): void {
    if (event.kind === 'replica' && event.event.kind === 'leading') {
      this.#leads.set(event.member, { term: event.event.term, sinceMs: this.#view.nowMs });
    } else if (event.kind === 'started' || event.kind === 'down') this.#leads.delete(event.member);
    else if (event.kind === 'role' && event.role !== 'leader') this.#leads.delete(event.member);
    else if (event.kind === 'committed') this.#commit(event.entry.term);
    else if (event.kind === 'returned') this.#returned(event.operation);
  }

  #commit(term: number): void {
    if (term > (this.#committed.at(-1)?.term ?? 0)) this.#committed.push({ term, atMs: this.#view.nowMs });
  }

  #returned({ action, outcome, startMs }: Operation): void {
    if (action.kind !== 'renew' || outcome?.kind !== 'ok' || outcome.existed !== true) return;
    const lead = this.#leads.get(outcome.member);
    if (lead === undefined || lead.sinceMs >= startMs) return;
    const later = this.#committed.find(({ term }) => term > lead.term);
    if (later === undefined || later.atMs >= startMs) return;
    const { leaseId } = action;
    const asked = `${outcome.member}, leader of term ${lead.term}, acknowledges a renewal of lease ${leaseId}`;
    this.#view.breach(this.name, `${asked} sent at ${startMs}; term ${later.term} had committed at ${later.atMs}`);
  }
}
