import type { Observer, RunView, SimEvent } from '../types.ts';

/** The part of a cluster that this checker reads. */
export interface LossCluster {
  member(id: string): { readonly suffered: ReadonlySet<string> };
}

/** Checks that a member loses its log or state only after injected corruption or divergence. */
export class Losses implements Observer {
  readonly name = 'losses';
  readonly #view: RunView;
  readonly #cluster: LossCluster;
  /** Members that are not repaired yet, and report the loss again at each start. */
  readonly #open = new Set<string>();
  /** Members that started on a corrupt directory and have not read all of it yet. This may outlast the fault. */
  readonly #unread = new Set<string>();

  constructor(view: RunView, cluster: LossCluster) {
    this.#view = view;
    this.#cluster = cluster;
  }

  see(event: SimEvent): void {
    if (event.kind === 'started' && this.#hasSuffered(event.member)) this.#unread.add(event.member);
    if (event.kind === 'loaded') this.#unread.delete(event.member);
    if (event.kind !== 'replica') return;
    const { kind } = event.event;
    if (kind === 'state-restored') this.#open.delete(event.member);
    // The fencing checker verifies that this was justified.
    else if (kind === 'fenced') this.#open.add(event.member);
    else if (kind === 'state-lost' || kind === 'log-damaged') this.#lost(event.member, event.event.problem);
  }

  #lost(member: string, problem: string): void {
    if (!this.#open.has(member) && !this.#unread.has(member) && !this.#hasSuffered(member)) {
      this.#view.breach(this.name, `${member} has lost data, and nothing was done to its disk: ${problem}`);
    }
    this.#open.add(member);
  }

  #hasSuffered(member: string): boolean {
    const { suffered } = this.#cluster.member(member);
    return suffered.has('data') || suffered.has('odd');
  }
}
