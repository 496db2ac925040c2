import type { RecordKind, Verb } from '../../core/state-machine/tables/access-table.ts';

/**
 * Who may call a method while rights are enforced.
 *
 * - each: callers with the verb for each service that the call names
 * - some: callers with the verb for any service; a list shows them only what they may see
 * - all: callers with the verb for everything
 * - owner: the identity that has opened the lease or session, and those who may operate everything
 * - always: callers with the verb for everything, even while rights are not enforced
 * - anybody: every caller, also without a credential
 */
export type Permission =
  | {
      readonly on: 'each' | 'some' | 'all' | 'always';
      readonly verb: Verb;
      /** Default: services. */
      readonly kind?: RecordKind;
    }
  | { readonly on: 'owner' | 'anybody' };

/** What methods permit, by their `guardedName`. */
export type Permissions = Readonly<Record<string, Permission>>;

const readKey = { on: 'each', verb: 'read', kind: 'key' } as const;
const writeKey = { on: 'each', verb: 'configure', kind: 'key' } as const;

/**
 * Of each method of rollcall.v1; those of Config with `Config` before their names. Other services bring their own. A
 * member does not start if one is missing.
 */
export const permissions = {
  Register: { on: 'each', verb: 'register' },
  BatchRegister: { on: 'each', verb: 'register' },
  Update: { on: 'each', verb: 'register' },
  SetStatus: { on: 'each', verb: 'register' },
  Deregister: { on: 'each', verb: 'register' },
  GrantLease: { on: 'some', verb: 'register' },
  RevokeLease: { on: 'owner' },
  KeepAlive: { on: 'owner' },
  RenewLease: { on: 'owner' },
  GetLease: { on: 'owner' },
  /** Besides, its owner alone may continue it. */
  Session: { on: 'each', verb: 'register' },
  Discover: { on: 'each', verb: 'read' },
  ListServices: { on: 'some', verb: 'read' },
  ListNamespaces: { on: 'some', verb: 'read' },
  ListChanges: { on: 'each', verb: 'read' },
  Watch: { on: 'each', verb: 'read' },
  Resolve: { on: 'each', verb: 'read' },
  Explain: { on: 'each', verb: 'read' },
  Drain: { on: 'each', verb: 'operate' },
  Undrain: { on: 'each', verb: 'operate' },
  SetPolicy: { on: 'each', verb: 'operate' },
  /** Without a service, it lists what the caller may read. */
  ListPolicies: { on: 'each', verb: 'read' },
  /** It decides where members send their tokens. */
  SetRemote: { on: 'all', verb: 'admin' },
  ListRemotes: { on: 'some', verb: 'read' },
  ListWatchers: { on: 'each', verb: 'read' },
  ReportHealth: { on: 'each', verb: 'register' },
  /** Only digests of services that the caller may read count. */
  ReportCalls: { on: 'some', verb: 'read' },
  /** Without a service, it has what the caller may read. */
  GetMap: { on: 'each', verb: 'read' },
  Status: { on: 'some', verb: 'read' },
  ListMembers: { on: 'some', verb: 'read' },
  AddMember: { on: 'all', verb: 'operate' },
  PromoteMember: { on: 'all', verb: 'operate' },
  RemoveMember: { on: 'all', verb: 'operate' },
  ReplaceMember: { on: 'all', verb: 'operate' },
  TransferLeadership: { on: 'all', verb: 'operate' },
  /** It holds every record, roles and hashes of tokens included. */
  Backup: { on: 'all', verb: 'admin' },
  ConfigGet: readKey,
  ConfigList: { on: 'some', verb: 'read', kind: 'key' },
  ConfigPut: writeKey,
  ConfigDelete: writeKey,
  ConfigTxn: writeKey,
  ConfigWatch: readKey,
  ConfigHistory: readKey,
  ConfigRollback: writeKey,
  Lock: { on: 'each', verb: 'configure', kind: 'lock' },
  Unlock: { on: 'each', verb: 'configure', kind: 'lock' },
  ListLocks: { on: 'some', verb: 'read', kind: 'lock' },
  WhoAmI: { on: 'anybody' },
  ListRoles: { on: 'always', verb: 'admin' },
  PutRole: { on: 'always', verb: 'admin' },
  DeleteRole: { on: 'always', verb: 'admin' },
  ListTokens: { on: 'always', verb: 'admin' },
  CreateToken: { on: 'always', verb: 'admin' },
  RevokeToken: { on: 'always', verb: 'admin' },
  SetEnforcement: { on: 'always', verb: 'admin' },
} as const satisfies Permissions;

export type GuardedMethod = keyof typeof permissions;

/** A method as rights, the audit log and metrics name it. One of another package has the name of its service, too. */
export type MethodName = GuardedMethod | `${string}/${string}`;

/** The `MethodName` of a path: services may have methods of the same name. */
export function guardedName(path: string): string {
  const [, service, method = ''] = /^\/rollcall\.v1\.(\w+)\/(\w+)$/.exec(path) ?? [];
  if (service === undefined) return path.slice(1);
  if (service === 'Config') return `Config${method}`;
  return service === 'Locks' && method === 'List' ? 'ListLocks' : method;
}
