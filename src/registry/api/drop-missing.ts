import { RollcallError } from '../../domain/errors.ts';
import type { Replica } from '../../core/replica/types.ts';
import { findMissing, missingTableName } from '../../core/state-machine/tables/missing-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import type { Access } from '../auth/access.ts';
import { serviceTarget, writeAllowed } from './allowed-commands.ts';
import { missingOfLease } from './missing-leases.ts';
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
    access.enforcement !== 'on' || access.may(caller.actor, 'register', serviceTarget(name));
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
