// One-shot operations for the command line: copy everything once, or remove all copies.
import { SystemClock } from '../base/system-clock.ts';
import type { RollcallClient } from '../client/client.ts';
import type { RegistryConfig } from './config.ts';
import { type Copy, SyncError } from './connector.ts';
import { Differences } from './differences.ts';
import { lockRegistry } from './link.ts';
import { Owner } from './mirror.ts';
import { type Direction, directions, type LeftOut, syncNamespace } from '../format/sync-status.ts';
import { type SyncDirections, syncDirectionsOf } from './directions.ts';

export interface OnceOptions {
  readonly config: RegistryConfig;
  readonly client: RollcallClient;
  /** Change nothing, and say what would change. */
  readonly isDryRun: boolean;
  readonly takesOver: boolean;
  readonly signal: AbortSignal;
}

export interface Copied {
  readonly written: readonly Copy[];
  readonly unchanged: number;
  /** Copies from before whose originals are gone. */
  readonly orphans: readonly Copy[];
  readonly leftOut: readonly LeftOut[];
}

/** The copies stay until somebody removes them. @param prunes Remove the orphans. */
export function copyOnce(options: OnceOptions, direction: Direction, prunes: boolean): Promise<Copied> {
  return withDirections(options, async (ways, owner, signal) => {
    const way = ways[direction];
    if (way === undefined) throw new SyncError(`Rollcall cannot write to ${options.config.kind}`);
    const { names, source, target } = way;
    const differences = new Differences(names, target);
    for await (const list of source.follow(signal)) {
      differences.take(list);
      break;
    }
    const present = await target.read(signal);
    owner.check(present);
    differences.read(present);
    const changed = differences.toWrite();
    const refusals = options.isDryRun ? [] : await target.write(changed, signal);
    differences.written(changed, refusals);
    // Orphans of other services may belong to another run.
    const orphans = differences
      .orphans()
      .filter(({ service }) => names.mayGive(service))
      .flatMap(({ missing, removed }) => [...missing, ...removed]);
    if (prunes && !options.isDryRun) await target.remove(orphans, signal);
    const refused = new Set(refusals.map(({ copy }) => copy));
    const written = changed.filter((copy) => !refused.has(copy));
    return { written, unchanged: differences.wanted - changed.length, orphans, leftOut: differences.leftOut };
  });
}

/** Removes all that a sync has made, on both sides. Returns the copies. */
export function removeCopies(options: OnceOptions): Promise<Readonly<Record<Direction, readonly Copy[]>>> {
  const { client, config, isDryRun } = options;
  return withDirections(options, async (ways, owner, signal) => {
    const found = {
      import: await ways.import.target.read(signal),
      export: (await ways.export?.target.read(signal)) ?? [],
    };
    owner.check(found.export);
    if (isDryRun) return found;
    for (const direction of directions) {
      await ways[direction]?.target.remove(found[direction], signal);
      await ways[direction]?.target.clear?.(signal);
    }
    await client.config.delete(config.name, { namespace: syncNamespace, signal });
    return found;
  });
}

async function withDirections<Result>(
  { client, config, isDryRun, signal, takesOver }: OnceOptions,
  use: (ways: SyncDirections, owner: Owner, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const lock = isDryRun ? undefined : await lockRegistry(client, config.name, signal, 0);
  let ways: SyncDirections | undefined;
  try {
    const { clusterId: cluster } = await client.status({ signal });
    ways = syncDirectionsOf({ client, clock: new SystemClock(), config, cluster, isPersistent: true });
    const ended = AbortSignal.any([signal, ...(lock === undefined ? [] : [lock.lost])]);
    return await use(ways, new Owner(cluster, takesOver), ended);
  } finally {
    await ways?.close();
    await lock?.unlock();
  }
}
