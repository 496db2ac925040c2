import type { GuardedMethod } from '../../gen/services.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import type { RecordKind, Verb } from '../../core/state-machine/tables/access-table.ts';

/**
 * Who may call a method while permissions are enforced.
 *
 * - each: callers with the verb for each service that the call names
 * - some: callers with the verb for any service; a list shows them only what they may see
 * - all: callers with the verb for everything
 * - owner: the identity that has opened the lease or session, and those who may operate everything
 * - always: callers with the verb for everything, even while permissions are not enforced
 * - anybody: every caller, even without a credential
 */
export type Permission =
  | {
      readonly on: 'each' | 'some' | 'all' | 'always';
      readonly verb: Verb;
      /** Default: services. */
      readonly kind?: RecordKind;
      /** For `some`: another verb and kind that suffice. */
      readonly or?: readonly [Verb, RecordKind];
      /** For `always`: instead of everything. */
      readonly target?: string;
      /** For `each`: it applies even while permissions are not enforced. */
      readonly isAlways?: true;
    }
  | { readonly on: 'owner' | 'anybody' };

/** The permission that each method requires, by its `guardedName`. */
export type Permissions = Readonly<Record<string, Permission>>;

export type { GuardedMethod };

/** A method in permissions, the audit log and metrics. Outside rollcall.v1, the name includes the service. */
export type MethodName = GuardedMethod | `${string}/${string}`;

/** The `MethodName` of a path: services may have methods of the same name. */
export function guardedName(path: string): string {
  const [, service, method = ''] = /^\/rollcall\.v1\.(\w+)\/(\w+)$/.exec(path) ?? [];
  if (service === undefined) return path.slice(1);
  if (service === 'Config') return `Config${method}`;
  return service === 'Locks' && method === 'List' ? 'ListLocks' : method;
}

/** How rules name a service. */
export function serviceTarget({ namespace, service }: ServiceName): string {
  return `${namespace}/${service}`;
}
