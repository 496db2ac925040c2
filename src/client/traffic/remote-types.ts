import type { CallOptions, Header } from '../types.ts';

/** Sends calls to other clusters while too few instances of a service can be called here. */
export interface Fallback {
  /** Names of remotes, the preferred one first; at most 4. */
  readonly clusters: readonly string[];
  /** With 5, each instance that is missing to five gives a fifth of the calls away. Default 1. */
  readonly atLeast?: number | undefined;
}

/** Marks an instance of another cluster. */
export interface Elsewhere {
  readonly cluster: string;
  /** That cluster does not answer: this is the last that was heard of the instance. */
  readonly stale: boolean;
  /** `host:port`; '': the instance is called directly. */
  readonly gateway: string;
  /** In the watch of a fallback: its `atLeast`, and the place of the cluster in it, from 0. */
  readonly atLeast: number;
  readonly rank: number;
}

/** Where the calls to a service with a fallback go, as one member sees it. */
export interface FallbackReport {
  readonly namespace: string;
  readonly service: string;
  readonly atLeast: number;
  /** Instances that can be called here. */
  readonly callable: number;
  readonly places: readonly {
    readonly cluster: string;
    /** Of the calls that go there directly, rounded up. */
    readonly percent: number;
    readonly callable: number;
    /** '': there is none. */
    readonly problem: string;
    /** Only calls through the own gateway go there. */
    readonly hasGateway: boolean;
  }[];
}

/** How this cluster reaches another one. */
export interface Remote {
  /** `host:port` of its members, for clients; at most 9. */
  readonly servers: readonly string[];
  /** Its authority as PEM. Default: no TLS. */
  readonly ca?: string | undefined;
  /** `host:port` of its gateway, if its instances cannot be reached from here. */
  readonly gateway?: string | undefined;
}

export interface SetRemoteOptions extends CallOptions {
  /** Why; at most 256 bytes. */
  readonly reason?: string | undefined;
}

/** How one member gets on with another cluster. */
export interface RemoteReport {
  readonly name: string;
  readonly servers: readonly string[];
  readonly gateway: string;
  /** '': it has sent no instances yet. */
  readonly clusterId: string;
  /** '': there is none. */
  readonly problem: string;
  /** Who the member is there; '': it has not answered yet. */
  readonly identity: string;
  /** Unix ms; 0: never. */
  readonly tokenExpiresMs: number;
  readonly caExpiresMs: number;
  /** Those that the member follows there and you may read, as `namespace/service`. */
  readonly services: readonly string[];
}

export interface RemotesListed {
  readonly header: Header;
  /** Of this cluster. */
  readonly clusterName: string;
  readonly remotes: readonly RemoteReport[];
  /** The fallbacks by which calls leave this cluster now. */
  readonly active: readonly FallbackReport[];
}
