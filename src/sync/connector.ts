// The interface between a sync and a registry, including Rollcall itself.
import type { Endpoint } from '../client/types.ts';
import { mapConcurrently } from './map-concurrently.ts';
import type { ConsulDetails } from './registries/consul/consul-details.ts';

/** A source instance, named as in its own registry. */
export interface Original {
  /** Unique within its service. */
  readonly id: string;
  readonly endpoints: readonly Endpoint[];
  /** Only `up` may be called. */
  readonly status: 'up' | 'starting' | 'draining' | 'down';
  /** For display: its location in the registry, besides service and id. */
  readonly place?: string | undefined;
  readonly version?: string | undefined;
  /** Default 100. */
  readonly weight?: number | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly zone?: string | undefined;
  readonly region?: string | undefined;
  /** For a Consul registration. Only then may the port be 0. */
  readonly consul?: ConsulDetails | undefined;
}

/** A record that cannot be copied. */
export interface Unusable extends Pick<Copy, 'server'> {
  readonly id: string;
  /** For display: the id of the original, if `id` is that of a copy. */
  readonly original?: string;
  /** '': nothing is wrong, so the status does not list it. */
  readonly reason: string;
  /** It is not meant to have a copy, or can never have one, so `import` and `export` succeed without one. */
  readonly isIntended?: boolean;
  /** The original may still exist, so its copy only counts as missing. The id `*` keeps all copies of the service. */
  readonly isUnreadable?: boolean;
}

/** For a target without statuses: an instance that must not be called has no copy. @param id The copy's id. */
export function omitted(id: string): Unusable {
  return { id, reason: '' };
}

/** For a record that neither a repetition nor a setting of the sync could copy. */
export function uncopyable(id: string, reason: string): Unusable {
  return { id, reason, isIntended: true };
}

export type SourceRecord = Original | Unusable;

/** An update from a source. */
export interface SourceUpdate {
  /** Each service with all its instances. The same array as before means that nothing has changed. */
  readonly services: ReadonlyMap<string, readonly SourceRecord[]>;
  /**
   * - `list`: all services. Missing entries may be due to a source failure.
   * - `list-after-restart`: like `list`, after the source lost or rolled back its state.
   * - `events`: the source has reported each change of these services. An empty update is a heartbeat.
   */
  readonly kind: 'list' | 'list-after-restart' | 'events';
  /** For the status, such as a scope that does not exist. Absent in `events`: as before. */
  readonly warnings?: readonly string[];
  /** For the status too. Unlike warnings, they raise no problem. */
  readonly notes?: readonly string[];
  /** Called once the target's callers no longer use what this update, or an earlier one, has withdrawn. */
  readonly acknowledge?: () => void;
}

export const emptyUpdate: SourceUpdate = { kind: 'events', services: new Map() };

export interface Source {
  /** Set if the source never loses a change, so it need not be reopened periodically. */
  readonly staysOpen?: boolean;
  /** Set if another service may get a removed instance's address at once. Removals then wait for no write. */
  readonly reusesAddresses?: boolean;
  /** The originals of the last update whose address and port another service can get. */
  readonly confusableIds?: readonly string[];
  /** Whether the only member has begun to stop since the last call, with `confusableIds`. An update announces that. */
  takeMemberStop?(): boolean;
  /**
   * Yields a complete list, then each change, until the signal is aborted. Throws if the source fails, times out, or
   * may have truncated a list. May omit services that are not selected.
   */
  follow(signal: AbortSignal): AsyncIterable<SourceUpdate>;
}

/** A copied instance, named as in the target registry. */
export interface Copy {
  readonly service: string;
  readonly id: string;
  readonly isCallable: boolean;
  /** The copy as canonical JSON, for comparison. */
  readonly content: string;
  /** For display: the id of the original. */
  readonly original?: string;
  /** In other registries: the Rollcall cluster that created it. */
  readonly cluster?: string;
  /** Identifies the provider, in a format in which the hash in `id` depends on the cluster. */
  readonly server?: string | undefined;
}

export interface RejectedCopy {
  readonly copy: Copy;
  readonly reason: string;
}

export interface Renewal {
  readonly everyMs: number;
  /** Keeps the copies alive, also while the source fails. Resolves to those that the registry has forgotten. */
  renew(copies: readonly Copy[], signal: AbortSignal): Promise<readonly Copy[]>;
}

/**
 * A registry that receives copies. Async methods reject only if the registry fails: an error about one object is a
 * RejectedCopy. Reads, writes, removals and renewals never overlap.
 */
export interface Target {
  /** How long its callers may still use a withdrawn copy: the default of `drainDelay`. */
  readonly drainDelayMs?: number;
  /** For a registry whose records expire, or are lost in a restart. */
  readonly renewal?: Renewal;
  /** `copyOf` depends only on its arguments, so a `read` does not outdate its results. */
  readonly hasPureCopyOf?: boolean;
  /** For the status. */
  readonly warnings?: readonly string[];
  /** It may serve copies that no `read` has found, so drains wait. */
  readonly mayHideCopies?: boolean;
  /** Resolves once somebody else has changed what the last `read` saw. */
  untilChanged?(signal: AbortSignal): Promise<void>;
  /** The copies of this sync, also those that cannot be called. */
  read(signal: AbortSignal): Promise<readonly Copy[]>;
  /** @param from The name of the service in the source. */
  copyOf(service: string, original: Original, from: string): Copy | Unusable;
  /** Combines the copies of two originals that have the same id here. Absent: the second one is left out. */
  merge?(first: Copy, second: Copy): Copy;
  /** Those of a service's uncallable copies that must not exist beside the others. */
  harmful?(copies: readonly Copy[]): readonly Copy[];
  /** Creates or changes copies, and nothing else. */
  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]>;
  remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]>;
  /** Whether the service has instances to call besides these copies. Absent: the target cannot say. */
  hasOthers?(service: string, signal: AbortSignal): Promise<boolean>;
  /** Removes the sync's auxiliary objects. */
  clear?(signal: AbortSignal): Promise<void>;
  close?(): void;
}

/** A registry failed or rejected a request. The message gives advice and contains no secrets. */
export class SyncError extends Error {
  override readonly name = 'SyncError';
}

/**
 * Writes or removes copies concurrently.
 *
 * @param reasonOf Describes an error about one copy. Undefined: the registry has failed, and the error is rethrown.
 */
export async function changeEach(
  copies: readonly Copy[],
  change: (copy: Copy) => Promise<unknown>,
  reasonOf: (error: unknown) => string | undefined,
): Promise<readonly RejectedCopy[]> {
  const results = await mapConcurrently(copies, async (copy) => {
    try {
      await change(copy);
      return [];
    } catch (error) {
      const reason = reasonOf(error);
      if (reason === undefined) throw error;
      return [{ copy, reason }];
    }
  });
  return results.flat();
}

export function isUnusable<T extends object>(found: T | Unusable): found is Unusable {
  return 'reason' in found;
}

/** Groups source records by service name. */
export function byService(
  found: Iterable<readonly [service: string, found: SourceRecord]>,
): Map<string, SourceRecord[]> {
  const services = new Map<string, SourceRecord[]>();
  for (const [service, each] of found) {
    const known = services.get(service);
    if (known === undefined) services.set(service, [each]);
    else known.push(each);
  }
  return services;
}
