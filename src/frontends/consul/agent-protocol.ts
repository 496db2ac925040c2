// What `rollcall agent` and the members add to Consul's API. See docs/architecture/agent.md.
import type { Status } from './registrations/consul-fields.ts';

export const agentHeaders = {
  node: 'x-rollcall-node',
  address: 'x-rollcall-node-address',
  /** A secret of the agent. It proves that a request with a program's token comes from the holder of the lease. */
  key: 'x-rollcall-node-key',
  /** Shows that the agent sets `agentParameters` itself. An agent without this header would forward a program's. */
  scoped: 'x-rollcall-scoped',
  /** In a response: the reason of the error, which determines whether another member may be tried. */
  reason: 'x-rollcall-reason',
  /** In a response: the id of the cluster, which changes with a restore. */
  cluster: 'x-rollcall-cluster',
} as const;

/** Below `/v1/agent/`. */
export const agentPaths = { sync: 'rollcall/sync', dns: 'rollcall/dns', permissions: 'rollcall/permissions' } as const;

/** Query parameters of a write, each with service names between commas. Members ignore them below feature level 10. */
export const agentParameters = {
  /** The services whose registrations the request may mean, in the order of preference. */
  services: 'rollcall-services',
  /** The services that have an id of the new registration. Absent in a repair, which replaces no other service. */
  replaces: 'rollcall-replaces',
} as const;

/** The member's decision on a write with `agentParameters`. */
export interface WriteResponse {
  /** The service whose registration the request has changed. */
  readonly Service: string;
  /** The services in `replaces` that the caller may change, and that have therefore lost these ids. */
  readonly Replaced: readonly string[];
}

/** Service and check ids are unique only within a service. */
export function scopedId(service: string, id: string): string {
  return `${service}/${id}`;
}

/** The caller's own permissions in its namespace: service names, or prefixes followed by `*`. */
export interface PermissionsResponse {
  /** Changes with any role or token. */
  readonly Revision: number;
  readonly Read: readonly string[];
  readonly Register: readonly string[];
  /** Unix ms. */
  readonly ExpiresMs?: number | undefined;
}

/** The status of a request whose agent does not hold the lease of its node. */
export const leaseNotHeld = 409;

export const nodeNamePattern = /^[A-Za-z0-9][\w.-]{0,127}$/;

export const nodeLimits = { servicesMax: 1_000, checksMax: 1_000, outputBytesMax: 4_096 } as const;

interface CheckReport {
  readonly ID: string;
  /** Empty if the agent has not learned the service from a member. */
  readonly Service: string;
  /** Absent until the check has a result after a restart of the agent. */
  readonly Status?: Status;
  readonly Output?: string;
}

/** Everything that an agent has registered. */
export interface SyncRequest {
  readonly Meta: Readonly<Record<string, string>>;
  readonly Services: readonly string[];
  /** The same services as scoped ids, which members use from feature level 10 on. */
  readonly ScopedServices: readonly string[];
  readonly Checks: readonly CheckReport[];
  /** Scoped ids of the services that it has just removed for `DeregisterCriticalServiceAfter`. */
  readonly Overdue?: readonly string[];
  /** End the lease instead of renewing it. */
  readonly IsLeaving?: boolean;
}

/** The members' view of the node. */
export interface SyncResponse {
  /** The ids in this response are scoped, except that of the node. */
  readonly IsScoped?: boolean;
  /** The digest changes with the definition of the service. `Drain` is the reason of an operator's drain. */
  readonly Services: readonly { readonly ID: string; readonly Digest: string; readonly Drain?: string | undefined }[];
  readonly Checks: readonly string[];
  /** Ids of the services in maintenance; '' stands for the node. */
  readonly Maintenance: readonly string[];
  /** Members that do not serve `agentPaths.permissions` omit these two. */
  readonly PermissionsRevision?: number;
  readonly Datacenter?: string;
}
