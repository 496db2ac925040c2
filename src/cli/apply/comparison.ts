import { createHash } from 'node:crypto';
import type { RollcallClient } from '../../client/client.ts';
import type { ConfigOperation } from '../../client/config/config-types.ts';
import type { BatchInstance, Role } from '../../client/types.ts';
import type { ObjectKind, ObjectName } from '../../domain/applied.ts';
import type { CallerRule } from '../../domain/security/caller-rule.ts';
import type { Place } from './field.ts';
import type { PolicyValue } from './policy-fields.ts';
import { yamlOf } from './yaml-output.ts';

/** The content of an object, in the files or in the cluster. */
export interface Content {
  /** It reveals no secret, so contents with the same digest may still differ. */
  readonly digest: string;
  /** For the difference; without secrets. */
  readonly text: () => string;
}

/** Why an object is left alone. */
export interface Obstacle {
  /** With the next step. */
  readonly text: string;
  /** --force does not overcome it. */
  readonly isFinal?: boolean;
  /** Something else manages the object now, so a source that no longer declares it forgets it. */
  readonly isForeign?: boolean;
}

type Operation =
  | { readonly instance: BatchInstance }
  /** @param version The present one of the key; 0: there is none. */
  | { readonly key: ConfigOperation; readonly version: number }
  | { readonly send: () => Promise<unknown> };

/**
 * The order of changes. The caller keeps its permissions, a route follows its instances, and a rule for callers follows
 * the TLS policy that it depends on. Permissions are enforced once the roles are complete. An instance is idle if
 * its route gives it no calls, and exists only while that route does.
 */
export const phases = [
  'own-roles',
  'roles',
  'settings',
  'instances',
  'idle-removals',
  'policy-removals',
  'policies',
  'idle-instances',
  'callers',
  'removals',
  'enforcement',
] as const;

/** One object in the files and in the cluster, and how to make them agree. */
export interface Comparison extends ObjectName<ObjectKind | 'enforcement'> {
  /** Undefined: the files no longer declare it. */
  readonly place: Place | undefined;
  readonly present: Content | undefined;
  readonly wanted: Content | undefined;
  readonly isEqual: boolean;
  /** The caller may not see all of the present content, whose digest is therefore unknown. */
  readonly isPartial?: boolean;
  /** The wanted value of a policy, as members would store it. */
  readonly policy?: Omit<PolicyValue, 'callers'> & { readonly callers?: CallerRule | null };
  /** The wanted value of a role. */
  readonly role?: Role | undefined;
  /** Its service has a rule for callers, which makes this a matter for the service's administrators. */
  readonly needsAdmin?: boolean;
  /** Lines for the user, unless the object is blocked. */
  readonly warnings?: readonly string[] | undefined;
  readonly obstacle?: Obstacle | undefined;
  readonly phase: (typeof phases)[number];
  readonly operation: Operation;
}

/** What the comparison of each kind needs. */
export interface Comparing {
  readonly client: RollcallClient;
  /** To prune: what the source has applied, and the files no longer declare. */
  readonly dropped: readonly ObjectName[];
  readonly reason: string;
  readonly force: boolean;
}

export function digestOf(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('base64url').slice(0, 22);
}

export function contentOf(fields: Record<string, unknown>): Content {
  return { digest: digestOf(JSON.stringify(fields)), text: () => yamlOf(fields).trimEnd() };
}
