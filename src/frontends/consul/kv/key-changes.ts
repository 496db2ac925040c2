import { untilCalled } from '../../../base/until-called.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { configTableName } from '../../../core/state-machine/tables/config-table.ts';
import type { TableChange } from '../../../core/state-machine/tables/table.ts';
import type { Subject } from '../blocking.ts';

type Change = Pick<TableChange, 'scope' | 'id' | 'revision'>;
type FollowedState = Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>;

/** At least this many changes are kept, and at most twice as many. */
const keptMin = 10_000;

/** The names of the latest changes of keys and sessions, decoded once for all blocking queries. */
export class KeyChanges {
  readonly #replica: FollowedState;
  readonly #listeners = new Set<() => void>();
  #changes: Change[] = [];
  /** `#changes` has every change in (floor, readTo]. */
  #floor = 0;
  #readTo = -1;

  constructor(replica: FollowedState) {
    this.#replica = replica;
    let notifiedAt = 0;
    replica.onApplied(() => {
      if (this.#listeners.size === 0) return;
      const { lastChangedAt } = replica.state.table(configTableName);
      if (lastChangedAt !== notifiedAt) for (const listener of this.#listeners) listener();
      notifiedAt = lastChangedAt;
    });
    replica.onReplaced(() => {
      this.#readTo = -1;
      for (const listener of this.#listeners) listener();
    });
  }

  /** The changes of all scopes after a revision, oldest first. Undefined if some are forgotten. */
  after(revision: number): readonly Change[] | undefined {
    this.#catchUp();
    if (revision < this.#floor) return undefined;
    return this.#changes.slice(this.#changes.findLastIndex((change) => change.revision <= revision) + 1);
  }

  /**
   * Some records of a scope, for one query.
   *
   * @param only The id, if a single record matches. The record's revision is used if the history no longer covers it.
   */
  subject(scope: string, matches: (id: string) => boolean, only?: string): Omit<Subject, 'authorize'> {
    let checkedTo = 0;
    let last = 0;
    const revision = (since: number | undefined): number => {
      const { state } = this.#replica;
      const table = state.table(configTableName);
      const record = only === undefined || checkedTo > 0 ? undefined : table.get(scope, only);
      if (record !== undefined) last = record.modifyRevision;
      else if (since === undefined) last = Math.max(table.changedAt(scope), table.floor);
      else {
        const changes = this.after(Math.max(since, checkedTo));
        const found = changes?.findLast((change) => change.scope === scope && matches(change.id));
        last = changes === undefined ? state.position.revision : (found?.revision ?? Math.max(last, since));
      }
      checkedTo = state.position.revision;
      return last;
    };
    const changed = (since: number, signal: AbortSignal): Promise<void> =>
      untilCalled<void>((resolve) => {
        const listener = (): void => {
          if (revision(since) > since || checkedTo < since) resolve();
        };
        this.#listeners.add(listener);
        return () => this.#listeners.delete(listener);
      }, signal);
    return { revision, changed };
  }

  #catchUp(): void {
    const { state } = this.#replica;
    const { revision: now } = state.position;
    if (this.#readTo === now) return;
    const table = state.table(configTableName);
    if (this.#readTo < table.floor) {
      this.#changes = [];
      this.#floor = table.floor;
      this.#readTo = table.floor;
    }
    for (const { id, revision, scope } of table.changes(undefined, this.#readTo, now)) {
      this.#changes.push({ scope, id, revision });
    }
    this.#readTo = now;
    if (this.#changes.length > 2 * keptMin) this.#floor = this.#changes.splice(0, keptMin).at(-1)?.revision ?? now;
  }
}
