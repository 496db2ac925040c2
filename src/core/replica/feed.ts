import { untilCalled } from '../../base/until-called.ts';
import type { TableChange } from '../state-machine/tables/table.ts';
import type { Replica } from './types.ts';

interface Waiter {
  readonly revision: number;
  readonly resolve: (unchangedTo: number) => void;
}

/** A scope of a table with waiting callers. */
interface FollowedScope {
  readonly waiters: Set<Waiter>;
  /** The last revision at which the scope may have changed. */
  changedAt: number;
}

/** A table that has followed scopes. */
interface FollowedTable {
  readonly scopes: Map<string, FollowedScope>;
  /** Changes up to this revision are processed. */
  lookedAt: number;
  /** The last processed change of the table. */
  changedAt: number;
}

/** Reports the changes of tables as this member applies them. All readers share one feed. */
export class Feed {
  readonly #replica: Pick<Replica, 'state'>;
  readonly #tables = new Map<string, FollowedTable>();
  /** At this revision, a snapshot of another member replaced the state. Earlier readers must start again. */
  #replacedAt = 0;
  #isLoaded = false;

  constructor(replica: Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>) {
    this.#replica = replica;
    replica.onApplied(() => this.#wake());
    replica.onReplaced((revision) => {
      // The first state comes from this member's own disk, and has the last changes.
      if (this.#isLoaded) this.#replacedAt = revision;
      this.#isLoaded = true;
      this.#wake();
    });
  }

  /**
   * Returns the changes of a scope after a revision, in order. Read them before the next turn. `forgotten`: read the
   * table itself, and continue from the revision of the state.
   */
  after(revision: number, table: string, scope: string): Iterable<TableChange> | 'forgotten' {
    const { state } = this.#replica;
    if (revision >= Math.max(state.table(table).floor, this.#replacedAt)) {
      return state.table(table).changes(scope, revision, state.position.revision);
    }
    // The history is full of changes to other scopes. But while a caller waits for this scope, its changes are
    // recorded.
    const changedAt = this.#tables.get(table)?.scopes.get(scope)?.changedAt ?? Infinity;
    return revision < changedAt ? 'forgotten' : [];
  }

  /**
   * Resolves when the scope may have changed after `revision`, with the last revision known to be unchanged. Rejects
   * with the reason of the signal.
   */
  next(revision: number, table: string, scope: string, signal: AbortSignal): Promise<number> {
    const { scopes } = this.#followed(table);
    const followed = scopes.get(scope) ?? { waiters: new Set(), changedAt: this.#changedAt(table, scope) };
    if (followed.changedAt > revision && !signal.aborted) return Promise.resolve(revision);
    return untilCalled((resolve) => {
      const waiter: Waiter = { revision, resolve };
      scopes.set(scope, followed);
      followed.waiters.add(waiter);
      return () => {
        followed.waiters.delete(waiter);
        if (followed.waiters.size === 0) scopes.delete(scope);
      };
    }, signal);
  }

  #followed(name: string): FollowedTable {
    const known = this.#tables.get(name);
    if (known !== undefined) return known;
    const { state } = this.#replica;
    const changedAt = Math.max(state.table(name).lastChangedAt, this.#replacedAt);
    const followed: FollowedTable = { scopes: new Map(), lookedAt: state.position.revision, changedAt };
    this.#tables.set(name, followed);
    return followed;
  }

  /** Runs for each registration, so it skips tables that have not changed. */
  #wake(): void {
    const { state } = this.#replica;
    for (const [name, followed] of this.#tables) {
      const { lookedAt: quietTo } = followed;
      followed.lookedAt = state.position.revision;
      const changedAt = Math.max(state.table(name).lastChangedAt, this.#replacedAt);
      if (changedAt <= followed.changedAt) continue;
      followed.changedAt = changedAt;
      for (const [scope, each] of followed.scopes) {
        // All changes since the last call are known, unless the table has already forgotten some.
        each.changedAt = Math.max(each.changedAt, this.#changedAt(name, scope, quietTo));
        for (const waiter of each.waiters) {
          if (each.changedAt > waiter.revision) waiter.resolve(Math.max(waiter.revision, quietTo));
        }
      }
    }
  }

  /**
   * The last revision at which a scope may have changed.
   *
   * @param known Changes up to this revision are processed.
   */
  #changedAt(name: string, scope: string, known: number = -1): number {
    const table = this.#replica.state.table(name);
    return Math.max(table.changedAt(scope), this.#replacedAt, table.floor > known ? table.floor : 0);
  }
}
