import type { StateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { KeyText, Observer, RunView, SimEvent } from '../types.ts';
import { type LoggedCommand, readCommands } from './commands.ts';
import type { Applied, Change, Ledger } from './ledger.ts';

interface Missing {
  readonly incarnation: number;
  readonly state: string;
}

/**
 * Models the table of missing instances, and compares it with each member's after each entry. In these runs, no two
 * instances share a port, registered ones fail only by timeout, and the only fail-open policy is
 * `full` for all services.
 */
export class MissingChecker implements Observer {
  readonly name = 'missing';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #limits: StateMachineLimits;
  readonly #table = new Map<KeyText, Missing>();
  readonly #byRevision = new Map<number, ReadonlyMap<KeyText, Missing>>();
  readonly #requestIds = new Set<string>();
  #index = 0;
  #isFull = false;

  constructor(view: RunView, ledger: Ledger, limits: StateMachineLimits) {
    this.#view = view;
    this.#ledger = ledger;
    this.#limits = limits;
  }

  /** @param path `namespace/service` */
  at(path: string, revision: number): (Missing & { readonly key: KeyText })[] {
    const all = Array.from(this.#byRevision.get(revision) ?? [], ([key, missing]) => ({ key, ...missing }));
    return all.filter(({ key }) => key.startsWith(`${path}/`));
  }

  see(event: SimEvent): void {
    // `StateSafety` reports entries that differ from the ledger.
    if (event.kind !== 'applied' || this.#ledger.entry(event.index)?.hash !== event.hash) return;
    if (event.index > this.#index) this.#apply(event);
    const table = this.#byRevision.get(event.revision) ?? [];
    const expected = Array.from(table, ([key, { incarnation, state }]) => `${key} ${incarnation} ${state}`)
      .sort()
      .join();
    const found = (event.missing ?? []).toSorted().join();
    if (found === expected) return;
    this.#view.breach(this.name, `after entry ${event.index}, ${event.member} has "${found}", expected "${expected}"`);
  }

  atEnd(): void {
    for (const [key, { state }] of this.#table) {
      if (state !== 'passing') this.#view.breach(this.name, `${key} is reachable, and ${state} at the end`);
    }
  }

  #apply({ data, index, results, term }: Applied): void {
    this.#index = index;
    let revision = this.#ledger.revisionAt(index - 1);
    for (const [i, command] of readCommands(data).entries()) {
      const isRetry = this.#requestIds.has(command.requestId);
      if (command.requestId !== '') this.#requestIds.add(command.requestId);
      this.#isFull ||= command.policy?.kind === 'fail-open';
      if (!this.#isFull) continue;
      revision = Math.max(revision, (results[i]?.revision ?? 0) - 1);
      const isNew = (results[i]?.revision ?? 0) > revision;
      if (isNew || !isRetry) this.#command(command, term);
      if (isNew) for (const change of this.#ledger.changesIn(revision, ++revision)) this.#changed(change);
      this.#byRevision.set(revision, new Map(this.#table));
    }
  }

  #command({ incarnation, key, kind, missing }: LoggedCommand, term: number): void {
    if (kind === 'deregister' && [0, this.#table.get(key)?.incarnation].includes(incarnation)) this.#table.delete(key);
    for (const update of missing?.term === term ? missing.updates : []) {
      if (this.#table.get(update.key)?.incarnation !== update.incarnation) continue;
      if (update.state === 'dropped') this.#table.delete(update.key);
      else this.#table.set(update.key, update);
    }
  }

  #changed({ before, cause, key }: Change): void {
    this.#table.delete(key);
    if (cause !== 'lease-expired' || before === undefined || before.drained || before.isPending) return;
    const prefix = key.slice(0, key.lastIndexOf('/') + 1);
    const ofService = [...this.#table.keys()].filter((each) => each.startsWith(prefix)).length;
    if (this.#table.size >= this.#limits.missingMax || ofService >= this.#limits.missingPerServiceMax) return;
    this.#table.set(key, { incarnation: before.incarnation, state: before.failing ? 'silent' : 'unchecked' });
  }
}
