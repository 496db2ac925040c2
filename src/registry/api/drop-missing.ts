import { metaOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { Replica } from '../../core/replica/types.ts';
import {
  allMissing,
  findMissing,
  lastViewOf,
  missingChangedSince,
  missingKeyOf,
  missingTableName,
} from '../../core/state-machine/tables/missing-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import type { Access } from '../auth/access.ts';
import { writeAllowed } from './allowed-commands.ts';
import { serviceTarget } from '../auth/permissions.ts';
import type { Caller } from './types.ts';

// A program that leaves after its lease has expired must not keep its calls as a missing instance.

interface Parts {
  readonly access: Access;
  readonly caller: Caller;
  readonly replica: Replica;
}

interface Removal {
  readonly name: InstanceName;
  /** 0: any. */
  readonly incarnation: number;
  readonly reason: string;
}

const writesAtOnceMax = 100;

interface Entry {
  readonly name: InstanceName;
  readonly incarnation: number;
  readonly leaseId: number;
}

/** By state, since a member replaces its state when it installs a snapshot. */
const indexes = new WeakMap<Registry, { readonly entries: Map<string, Entry>; readonly readTo: number }>();

/** Drops those of the instances that are missing. Returns the last revision, or undefined if none was. */
export async function dropMissingInstances(parts: Parts, removals: readonly Removal[]): Promise<number | undefined> {
  const revisions: number[] = [];
  for (let at = 0; at < removals.length; at += writesAtOnceMax) {
    const written = await Promise.all(removals.slice(at, at + writesAtOnceMax).map((each) => drop(parts, each)));
    revisions.push(...written.filter((revision) => revision !== undefined));
  }
  return revisions.length === 0 ? undefined : Math.max(...revisions);
}

/** Drops the missing instances of an expired lease. Its owner is forgotten, so the permission to register decides. */
export function dropMissingOfLease(parts: Parts, leaseId: number, reason: string): Promise<number | undefined> {
  const { access, caller, replica } = parts;
  const isAllowed = (name: InstanceName): boolean =>
    access.enforcement !== 'on' || access.may(caller, 'register', serviceTarget(name));
  const removals = missingOfLease(replica.state, leaseId).filter(({ name }) => isAllowed(name));
  return dropMissingInstances(
    parts,
    removals.map((each) => ({ reason, ...each })),
  );
}

async function drop({ access, caller, replica }: Parts, removal: Removal): Promise<number | undefined> {
  const { incarnation, name, reason } = removal;
  const missing = findMissing(replica.state.table(missingTableName), name);
  if (missing === undefined || (incarnation !== 0 && incarnation !== missing.incarnation)) return undefined;
  const body = { kind: 'deregister', name, incarnation: missing.incarnation } as const;
  try {
    return (await writeAllowed(access, replica, { body, caller, reason, requestId: '' })).revision;
  } catch (error) {
    // A new registration of the id has dropped it.
    if (error instanceof RollcallError && error.reason === 'SUPERSEDED') return undefined;
    throw error;
  }
}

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
