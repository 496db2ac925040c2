// One-shot operations for the command line: copy everything once, remove all copies, or query Docker.
import { SystemClock } from '../base/system-clock.ts';
import { counted } from '../base/text/quantities.ts';
import type { RollcallClient } from '../client/client.ts';
import type { RegistryConfig } from './config.ts';
import { type Copy, SyncError, type Target } from './connector.ts';
import { Differences, stuckText } from './differences.ts';
import { tryRegistryLock } from './registry-lock.ts';
import type { SyncDirection } from './mirror.ts';
import { Owner } from './owner.ts';
import { type Direction, directions, type LeftOut, statusIn, syncNamespace } from '../domain/sync-status.ts';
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
  /** Copies from before that are removed in any case, since their originals have other copies now. */
  readonly replaced: readonly Copy[];
  readonly leftOut: readonly LeftOut[];
  /** How many of those should have a copy. */
  readonly failures: number;
  /** The services that are selected by their full names, and have no instance. */
  readonly absent: readonly string[];
  readonly warnings: readonly string[];
}

/** The copies stay until somebody removes them. @param prunes Remove the orphans. */
export function copyOnce(options: OnceOptions, direction: Direction, prunes: boolean): Promise<Copied> {
  return withDirections(options, async (directions, owner, signal) => {
    const { names, source, target }: SyncDirection = directions[direction];
    const differences = new Differences(names, target);
    const warnings: string[] = [];
    for await (const list of source.follow(signal)) {
      differences.take(list);
      warnings.push(...(list.warnings?.length ? list.warnings : differences.notFound));
      break;
    }
    const present = await target.read(signal);
    owner.check(present);
    differences.read(present, owner.cluster);
    const changed = differences.toWrite();
    const rejections = options.isDryRun ? [] : await target.write(changed, signal);
    const written = differences.written(changed, rejections);
    // Orphans of other services may belong to another run.
    const unwanted = differences
      .orphans()
      .filter(({ service }) => names.mayGive(service))
      .flatMap(({ missing, removed }) => [...missing, ...removed]);
    const orphans = unwanted.filter((copy) => !differences.isSuperseded(copy));
    const replaced = unwanted.filter((copy) => differences.isSuperseded(copy));
    const due = prunes ? unwanted : replaced;
    if (due.length > 0 && !options.isDryRun) await removeAll(target, due, signal);
    warnings.push(...(target.warnings ?? []));
    const { absent, failures, leftOut, wanted } = differences;
    const intended = leftOut.length - failures;
    if (intended > 0) warnings.push(`left out ${counted(intended, 'instance')} that cannot have a copy`);
    return { written, unchanged: wanted - changed.length, orphans, replaced, leftOut, failures, absent, warnings };
  });
}

/** Removes all that a sync has made, on both sides. Returns the copies. */
export function removeCopies(options: OnceOptions): Promise<Readonly<Record<Direction, readonly Copy[]>>> {
  const { client, config, isDryRun } = options;
  return withDirections(options, async (byDirection, owner, signal) => {
    const exports = await mayHaveExported(options);
    const found = {
      import: await byDirection.import.target.read(signal),
      export: exports ? await byDirection.export.target.read(signal) : [],
    };
    owner.check(found.export);
    for (const direction of isDryRun ? [] : directions) {
      const target: Target = byDirection[direction].target;
      if (found[direction].length > 0) await removeAll(target, found[direction], signal);
      await target.clear?.(signal);
    }
    const { mayHideCopies, warnings = [] }: Target = byDirection.export.target;
    if (exports && mayHideCopies)
      throw new SyncError(`copies may remain; repair or remove that server, and repeat this: ${warnings.join('; ')}`);
    if (!isDryRun) await client.config.delete(config.name, { namespace: syncNamespace, signal });
    return found;
  });
}

/** Removing an import-only sync must work even if the other registry is shut down or read-only. */
async function mayHaveExported({ client, config, signal }: OnceOptions): Promise<boolean> {
  // `rollcall export --service` needs no setting for these two kinds, and leaves no status.
  if (['consul', 'kubernetes'].includes(config.kind) || config.export.length > 0 || config.format !== '') return true;
  const { entry } = await client.config.get(config.name, { namespace: syncNamespace, signal });
  const before = statusIn(config.name, entry?.text ?? '')?.directions ?? [];
  return before.some(({ copies, direction }) => direction === 'export' && copies > 0);
}

async function removeAll(target: Target, copies: readonly Copy[], signal: AbortSignal): Promise<void> {
  const [rejected] = await target.remove(copies, signal);
  if (rejected !== undefined) throw new SyncError(stuckText(rejected));
}

async function withDirections<Result>(
  { client, config, isDryRun, signal, takesOver }: OnceOptions,
  use: (directions: SyncDirections, owner: Owner, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const lock = isDryRun ? undefined : await tryRegistryLock(client, config.name, signal);
  let byDirection: SyncDirections | undefined;
  try {
    const { clusterId: cluster } = await client.status({ signal });
    byDirection = syncDirectionsOf({ client, clock: new SystemClock(), config, cluster, isPersistent: true });
    const ended = AbortSignal.any([signal, ...(lock === undefined ? [] : [lock.lost])]);
    return await use(byDirection, new Owner(cluster, takesOver), ended);
  } finally {
    await byDirection?.close();
    await lock?.unlock();
  }
}
