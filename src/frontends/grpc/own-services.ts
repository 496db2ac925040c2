import type { ConfigApi } from '../../registry/api/config/config-types.ts';
import type { LocksApi } from '../../registry/api/locks/lock-types.ts';
import type { TrafficApi } from '../../registry/api/traffic/traffic-types.ts';
import type { AccessApi, ClusterApi, RegistryApi } from '../../registry/api/types.ts';
import { accessService } from './access-service.ts';
import type { CallContext } from './call-context.ts';
import { clusterService } from './cluster-service.ts';
import { configService } from './config-service.ts';
import type { GrpcService } from './grpc-service.ts';
import { locksService } from './locks-service.ts';
import { registryService } from './registry-service.ts';
import { trafficService } from './traffic-service.ts';

/** The use cases of a member. The methods of absent ones are unknown. */
export interface OwnApis {
  readonly registry: RegistryApi;
  readonly cluster?: ClusterApi;
  readonly traffic?: TrafficApi;
  readonly config?: ConfigApi;
  readonly locks?: LocksApi;
  readonly access?: AccessApi;
}

/** The services of rollcall.v1. */
export function ownServices(context: CallContext, apis: OwnApis): GrpcService[] {
  const { access, cluster, config, locks, registry, traffic } = apis;
  return [
    registryService(registry, context),
    ...(cluster ? [clusterService(cluster, context)] : []),
    ...(traffic ? [trafficService(traffic, context)] : []),
    ...(config ? [configService(config, context)] : []),
    ...(locks ? [locksService(locks, context)] : []),
    ...(access ? [accessService(access, context)] : []),
  ];
}
