import { metaOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import {
  allMissing,
  findMissing,
  lastViewOf,
  missingChangedSince,
  missingKeyOf,
  missingTableName,
} from '../../core/state-machine/tables/missing-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';

interface Entry {
  readonly name: InstanceName;
  readonly incarnation: number;
  readonly leaseId: number;
}

/** By state, since a member replaces its state when it installs a snapshot. */
const indexes = new WeakMap<Registry, { readonly entries: Map<string, Entry>; readonly readTo: number }>();

/** The missing instances of an expired lease. Anybody can request this, so it decodes only those that have changed. */
export function missingOfLease(state: Registry, leaseId: number): Entry[] {
  const table = state.table(missingTableName);
  const known = indexes.get(state);
  const changed = known && missingChangedSince(table, known.readTo);
  const entries = known && changed ? known.entries : new Map<string, Entry>();
  for (const name of changed ?? allMissing(table)) {
    if (changed !== undefined && findMissing(table, name) === undefined) entries.delete(missingKeyOf(name));
    else {
      const meta = metaOf(lastViewOf(table, name));
      entries.set(missingKeyOf(name), { name, incarnation: meta.incarnation, leaseId: meta.leaseId });
    }
  }
  indexes.set(state, { entries, readTo: state.position.revision });
  return [...entries.values()].filter((each) => each.leaseId === leaseId);
}
