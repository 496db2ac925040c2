import type { CallOptions, Header } from '../registry-types.ts';

export type { Elsewhere } from './condition-types.ts';

/** Sends calls to other clusters while too few instances of a service can be called here. */
export interface Fallback {
  /** Names of remotes, the preferred one first; at most 4. */
  readonly clusters: readonly string[];
  /** The local instances needed to keep all traffic. With 5, each missing one diverts a fifth. Default 1. */
  readonly atLeast?: number | undefined;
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
    /** The percentage of calls sent there directly, rounded up. */
    readonly percent: number;
    readonly callable: number;
    /** '' if there is no problem. */
    readonly problem: string;
    /** Only calls through the local gateway go there. */
    readonly hasGateway: boolean;
  }[];
}

/** How this cluster reaches another one. */
export interface Remote {
  /** `host:port` of its members, for clients; at most 9. */
  readonly servers: readonly string[];
  /** Its CA certificate as PEM. Default: no TLS. */
  readonly ca?: string | undefined;
  /** `host:port` of its gateway, if its instances cannot be reached from here. */
  readonly gateway?: string | undefined;
}

export interface SetRemoteOptions extends CallOptions {
  /** The reason for the change; at most 256 bytes. */
  readonly reason?: string | undefined;
}

/** The status of one member's connection to a remote cluster. */
export interface RemoteReport {
  readonly name: string;
  readonly servers: readonly string[];
  readonly gateway: string;
  /** '': it has sent no instances yet. */
  readonly clusterId: string;
  /** '' if there is no problem. */
  readonly problem: string;
  /** The member's identity in the remote cluster; '' before the first response. */
  readonly identity: string;
  /** Unix ms; 0: never. */
  readonly tokenExpiresMs: number;
  readonly caExpiresMs: number;
  /** The remote services that the member watches and you may read, as `namespace/service`. */
  readonly services: readonly string[];
}

export interface RemotesListed {
  readonly header: Header;
  /** The local cluster's name. */
  readonly clusterName: string;
  readonly remotes: readonly RemoteReport[];
  /** The fallbacks that are currently diverting traffic. */
  readonly active: readonly FallbackReport[];
}
