import type { LoadBalancingConfig, MethodConfig, ServiceConfig } from '@grpc/grpc-js';
import { guardName, type GuardOrders } from './guarded-balancer.ts';

/** The minimum number of calls per interval before an instance can be ejected. */
const failedCallsMin = 3;

/**
 * The default policy: round robin with outlier detection. Every 2 s, grpc-js ejects instances that fail most calls for
 * 10 s, and longer on each repeat. It silently replaces an invalid config with `pick_first`.
 */
export function roundRobin(instances: number): LoadBalancingConfig[] {
  const child = { round_robin: {} };
  const outlierDetection = {
    interval: { seconds: 2, nanos: 0 },
    base_ejection_time: { seconds: 10, nanos: 0 },
    max_ejection_time: { seconds: 60, nanos: 0 },
    // grpc-js checks the limit before each ejection, so `50` would allow two of three.
    max_ejection_percent: (Math.floor(instances / 2) * 100) / instances,
    failure_percentage_ejection: {
      threshold: 50,
      enforcement_percentage: 100,
      minimum_hosts: 1,
      request_volume: failedCallsMin,
    },
    child_policy: [child],
  };
  // The second policy is the fallback for programs that have disabled outlier detection.
  return [{ outlier_detection: outlierDetection }, child];
}

/** Extends the program's `grpc.service_config`, already validated: wraps its balancer, or ours, in the guard. */
export function serviceConfig(program: string | undefined, defaults: GuardOrders): ServiceConfig {
  const own = JSON.parse(program ?? '{}') as Partial<ServiceConfig>;
  const { loadBalancingConfig = [], methodConfig = [] } = own;
  const orders: GuardOrders =
    loadBalancingConfig.length > 0 ? { ...defaults, childPolicy: loadBalancingConfig, isRoundRobin: false } : defaults;
  return { ...own, methodConfig: methodConfig.map(withDuration), loadBalancingConfig: [{ [guardName]: orders }] };
}

/** grpc-js parses duration strings only in configs that do not come from a resolver. */
function withDuration(config: MethodConfig): MethodConfig {
  const { timeout } = config as { readonly timeout?: unknown };
  if (typeof timeout !== 'string') return config;
  const [seconds = '0', fraction = ''] = timeout.slice(0, -1).split('.');
  return { ...config, timeout: { seconds: Number(seconds), nanos: Number(fraction.padEnd(9, '0')) } };
}
