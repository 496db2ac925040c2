import type { ServiceName } from '../../../core/state-machine/interfaces.ts';

/** A service in another cluster, and who requests it. */
export interface RemoteRequest extends ServiceName {
  /** See `quotaKeyOf`. A request without one, such as a report, neither evicts a service nor prolongs its time. */
  readonly quotaKey?: string | undefined;
}

/** The instances of a service in another cluster. Another object after each change. */
export interface RemoteInstances {
  /** Encoded InstanceViews that this member has checked. */
  readonly views: readonly Uint8Array[];
  /** Of that cluster. */
  readonly revision: number;
}

/** What this member knows of a service in another cluster. */
export interface RemoteService {
  /** Undefined: none have come yet, or that cluster refuses them. */
  readonly instances: RemoteInstances | undefined;
  /** The first answer is on its way. */
  readonly isPending: boolean;
  /** That cluster has not confirmed them for some seconds. */
  readonly isStale: boolean;
  readonly ageMs: number;
  /** For people; '': there is none. */
  readonly problem: string;
  /** `host:port`; '': its instances are called directly. */
  readonly gateway: string;
}

/** How this member gets on with another cluster. */
export interface RemoteReport {
  readonly name: string;
  readonly servers: readonly string[];
  readonly gateway: string;
  /** Of that cluster; '': it has never answered. */
  readonly clusterId: string;
  /** For people; '': there is none. */
  readonly problem: string;
  /** Who this member is there. */
  readonly identity: string;
  /** When its token and the last of the authorities expire, Unix ms; 0: never. */
  readonly tokenExpiresMs: number;
  readonly caExpiresMs: number;
  /** Those that this member follows there. */
  readonly services: readonly ServiceName[];
}

/** The other clusters. A member follows a service there while somebody reads or listens, and for some minutes more. */
export interface RemoteSource {
  /** Undefined: no cluster has this name. Throws RollcallError OVERLOADED if too many services are followed. */
  read(cluster: string, name: RemoteRequest): RemoteService | undefined;
  /** Calls the listener after each change of what `read` returns, but not for its age. Returns how to end that. */
  listen(cluster: string, name: RemoteRequest, listener: () => void): () => void;
  reports(): readonly RemoteReport[];
}

export const noRemotes: RemoteSource = { read: () => undefined, listen: () => () => undefined, reports: () => [] };
