import type { CallOptions, Consistency, Header, Instance } from '../registry-types.ts';
import type { Drain } from './condition-types.ts';

export interface InventoryOptions extends CallOptions {
  /** Default 'linearizable'. */
  readonly consistency?: Consistency | undefined;
}

/** A machine, with the instances that you may read. */
export interface Host {
  /** The metadata value `rollcall-host` of its instances, or else the address of their first endpoint. */
  readonly host: string;
  /** The zone of its first instance. */
  readonly zone: string;
  readonly services: number;
  readonly registered: number;
  readonly callable: number;
  /** Instances that fail a check or report that they are down, and are not drained. */
  readonly failing: number;
  readonly drained: number;
  /** Instances that have expired, and that `fail-open full` keeps. The other counts of instances exclude them. */
  readonly missing: number;
  /** The drain of the whole host. Such a host is listed even without instances. */
  readonly drain?: Drain;
}

export interface HostsListed {
  readonly header: Header;
  /** At most 10,000, those with the most failing instances first. */
  readonly hosts: readonly Host[];
  /** The number of all hosts. */
  readonly total: number;
}

/** Needs `text`, `host` or both. */
export interface SearchOptions extends InventoryOptions {
  /** A part of an id, `address:port`, version, region, zone, tag, or metadata `key=value`, in any case. */
  readonly text?: string | undefined;
  /** Only instances on this host. */
  readonly host?: string | undefined;
}

export interface ServiceMatch {
  readonly namespace: string;
  readonly service: string;
  /** Registered instances that match. */
  readonly instances: number;
  /** Missing instances that match. */
  readonly missing: number;
  /** Callable instances that do not match. */
  readonly otherCallable: number;
}

export interface InstancesFound {
  readonly header: Header;
  readonly services: readonly ServiceMatch[];
  /** The first 1,000 registered matches, or 1 MiB. */
  readonly instances: readonly Instance[];
  /** More than 10,000 services match. */
  readonly truncated: boolean;
  /** The drain of the whole `host`. */
  readonly hostDrain?: Drain;
  /** Your permissions and the cluster's feature level allow the drain of a whole host. */
  readonly canDrainHost: boolean;
}

export interface DrainsListed {
  readonly header: Header;
  /** The drain of a whole host has the namespace and service '*'. */
  readonly drains: readonly (Drain & { readonly namespace: string; readonly service: string })[];
}
