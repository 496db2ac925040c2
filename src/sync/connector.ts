// What a sync needs of a registry. Rollcall is one of them.
import type { Endpoint } from '../client/types.ts';

/** An original, in the names of the registry that has it. */
export interface Original {
  /** Unique within its service. */
  readonly id: string;
  readonly endpoints: readonly Endpoint[];
  /** Only `up` may be called. */
  readonly status: 'up' | 'starting' | 'draining' | 'down';
  /** For people: where it is within its registry, besides service and id. */
  readonly place?: string | undefined;
  readonly version?: string | undefined;
  /** 100 is the usual one. */
  readonly weight?: number | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly zone?: string | undefined;
  readonly region?: string | undefined;
}

/** A record of which no copy can be made. */
export interface Unusable {
  readonly id: string;
  /** For people: the id of the original, if `id` is that of a copy. */
  readonly original?: string;
  readonly reason: string;
}

export type Found = Original | Unusable;

/** What a source has now. */
export interface News {
  /** Each service with all its instances. The same array as before means that nothing has changed. */
  readonly services: ReadonlyMap<string, readonly Found[]>;
  /**
   * - `list`: these are all services. What is missing may be a fault of the source.
   * - `list-after-restart`: the same, and the source has lost or gone back on its state.
   * - `events`: the source has reported each change of these services. Without any: it still answers.
   */
  readonly kind: 'list' | 'list-after-restart' | 'events';
}

export const noNews: News = { kind: 'events', services: new Map() };

export interface Source {
  /**
   * First a complete list, then each change, until the signal is aborted. Throws if the source fails, is silent, or
   * may have shortened a list. May leave out services that are not wanted.
   */
  follow(signal: AbortSignal): AsyncIterable<News>;
}

/** A copy, in the names of the registry that has it or gets it. */
export interface Copy {
  readonly service: string;
  readonly id: string;
  readonly isCallable: boolean;
  /** All of it, as JSON. Equal copies have equal texts. */
  readonly content: string;
  /** For people: the id of the original. */
  readonly original?: string;
  /** In other registries: the cluster of Rollcall that has made it. */
  readonly cluster?: string;
}

export interface RefusedCopy {
  readonly copy: Copy;
  readonly reason: string;
}

/** The methods that wait reject if the registry fails. */
export interface Target {
  /** The copies of this sync, also those that cannot be called. */
  read(signal: AbortSignal): Promise<readonly Copy[]>;
  /** @param from The name of the service in the source. */
  copyOf(service: string, original: Original, from: string): Copy | Unusable;
  /** Creates or changes copies, and nothing else. */
  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RefusedCopy[]>;
  remove(copies: readonly Copy[], signal: AbortSignal): Promise<void>;
  /** Whether the service has instances to call besides these copies. Absent: the target cannot say. */
  hasOthers?(service: string, signal: AbortSignal): Promise<boolean>;
  /** Removes what the sync has made besides copies. */
  clear?(signal: AbortSignal): Promise<void>;
}

/** A registry has failed or refused. The message says what to do, and has no secret. */
export class SyncError extends Error {
  override readonly name = 'SyncError';
}

export function isUnusable<T extends object>(found: T | Unusable): found is Unusable {
  return 'reason' in found;
}

/** Groups what a source has found by the names of the services. */
export function byService(found: Iterable<readonly [service: string, found: Found]>): Map<string, Found[]> {
  const services = new Map<string, Found[]>();
  for (const [service, each] of found) {
    const known = services.get(service);
    if (known === undefined) services.set(service, [each]);
    else known.push(each);
  }
  return services;
}
