import type { Clock } from '../base/clock.ts';
import type { RollcallClient } from '../client/client.ts';
import type { RegistryConfig } from './config.ts';
import { type Source, SyncError, type Target } from './connector.ts';
import type { Kind } from './kinds.ts';
import type { SyncDirection } from './mirror.ts';
import { ServiceNames } from './names.ts';
import { ConsulSource } from './registries/consul/consul-source.ts';
import { ConsulTarget } from './registries/consul/consul-target.ts';
import { DockerSource } from './registries/docker/docker-source.ts';
import { EtcdSource } from './registries/etcd/etcd-source.ts';
import { EtcdTarget } from './registries/etcd/etcd-target.ts';
import { eurekaSource } from './registries/eureka/eureka-source.ts';
import { EurekaTarget } from './registries/eureka/eureka-target.ts';
import { KubernetesSource } from './registries/kubernetes/kubernetes-source.ts';
import { KubernetesTarget } from './registries/kubernetes/kubernetes-target.ts';
import { nacosSource } from './registries/nacos/nacos-source.ts';
import { NacosTarget } from './registries/nacos/nacos-target.ts';
import { type Remote, RemoteHttp } from './registries/remote-http.ts';
import { RollcallSource } from './registries/rollcall/rollcall-source.ts';
import { RollcallTarget } from './registries/rollcall/rollcall-target.ts';
import { ZooKeeperSource } from './registries/zookeeper/zookeeper-source.ts';
import { ZooKeeperTarget } from './registries/zookeeper/zookeeper-target.ts';

const sources: Readonly<Record<Kind, (remote: Remote) => Source>> = {
  consul: (remote) => new ConsulSource(remote),
  kubernetes: (remote) => new KubernetesSource(remote),
  eureka: eurekaSource,
  nacos: nacosSource,
  zookeeper: (remote) => new ZooKeeperSource(remote),
  dubbo: (remote) => new ZooKeeperSource(remote),
  etcd: (remote) => new EtcdSource(remote),
  docker: (remote) => new DockerSource(remote),
};

const rejectExport = (): never => {
  throw new SyncError('nothing can be exported to Docker');
};

/** The configuration allows no export to it, so it never has copies. */
const noTarget: Target = {
  read: () => Promise.resolve([]),
  copyOf: rejectExport,
  write: rejectExport,
  remove: rejectExport,
};

const targets: Readonly<Record<Kind, (remote: Remote) => Target>> = {
  consul: (remote) => new ConsulTarget(remote),
  kubernetes: (remote) => new KubernetesTarget(remote),
  eureka: (remote) => new EurekaTarget(remote),
  nacos: (remote) => new NacosTarget(remote),
  zookeeper: (remote) => new ZooKeeperTarget(remote),
  dubbo: (remote) => new ZooKeeperTarget(remote),
  etcd: (remote) => new EtcdTarget(remote),
  docker: () => noTarget,
};

export interface SyncDirectionsOptions {
  readonly config: RegistryConfig;
  readonly client: RollcallClient;
  readonly clock: Clock;
  /** The id of the cluster that the client talks to. */
  readonly cluster: string;
  /** Copies in Rollcall get no lease. */
  readonly isPersistent: boolean;
  readonly memberHost?: string | undefined;
}

/** Both directions between Rollcall and one registry. */
export interface SyncDirections {
  readonly import: SyncDirection & { readonly target: RollcallTarget };
  readonly export: SyncDirection & { readonly source: RollcallSource };
  readonly http: Pick<RemoteHttp, 'url' | 'warnings'>;
  close(): Promise<void>;
}

/** Creates the sources and targets without connecting. */
export function syncDirectionsOf({
  client,
  clock,
  cluster,
  config,
  isPersistent,
  memberHost,
}: SyncDirectionsOptions): SyncDirections {
  const http = new RemoteHttp(config, clock);
  const names = new ServiceNames(config, 'import');
  const remote = { clock, cluster, config, http, names, memberHost };
  const target = targets[config.kind](remote);
  return {
    import: {
      direction: 'import',
      names,
      source: sources[config.kind](remote),
      target: new RollcallTarget(client, config, isPersistent),
    },
    export: {
      direction: 'export',
      names: new ServiceNames(config, 'export'),
      source: new RollcallSource(client, remote),
      target,
    },
    http,
    close: () => {
      target.close?.();
      return http.close();
    },
  };
}
