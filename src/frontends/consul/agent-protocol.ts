// What `rollcall agent` and the members add to Consul's API. See docs/architecture/agent.md.
import type { Status } from './registrations/consul-fields.ts';

export const agentHeaders = {
  node: 'x-rollcall-node',
  address: 'x-rollcall-node-address',
  /** A secret of the agent. It proves that a request with a program's token comes from the holder of the lease. */
  key: 'x-rollcall-node-key',
  /** In a response: the reason of the error, which tells whether another member may be tried. */
  reason: 'x-rollcall-reason',
} as const;

/** Below `/v1/agent/`. */
export const agentPaths = { sync: 'rollcall/sync', dns: 'rollcall/dns' } as const;

/** The status of a request whose agent does not hold the lease of its node. */
export const leaseNotHeld = 409;

export const nodeNamePattern = /^[A-Za-z0-9][\w.-]{0,127}$/;

export const nodeLimits = { servicesMax: 1_000, checksMax: 1_000, outputBytesMax: 4_096 } as const;

export interface CheckReport {
  readonly ID: string;
  /** Absent until the check has a result after a restart of the agent. */
  readonly Status?: Status;
  readonly Output?: string;
}

/** Everything that an agent has registered. */
export interface SyncRequest {
  readonly Meta: Readonly<Record<string, string>>;
  readonly Services: readonly string[];
  readonly Checks: readonly CheckReport[];
}

/** What the members have of the node. */
export interface SyncResponse {
  /** The digest changes with the definition of the service. */
  readonly Services: readonly { readonly ID: string; readonly Digest: string }[];
  readonly Checks: readonly string[];
  /** Ids of the services in maintenance; '' stands for the node. */
  readonly Maintenance: readonly string[];
}
