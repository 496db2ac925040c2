import type { InstanceInput } from '../../../../src/client/types.ts';
import { startCluster, type TestClusterOptions } from '../../cluster/test-cluster.ts';

/** A cluster with a name, and a client that needs no TLS on this machine. */
export async function startPlace(name: string, options: TestClusterOptions = {}) {
  const cluster = await startCluster({ configuration: `clusterName: ${name}`, ...options });
  const client = cluster.client({ tls: undefined });
  const put = async (service: string, port: number, more: Partial<InstanceInput> = {}, protocol = 'http') => {
    const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port }];
    const instance = { service, id: `i${port}`, endpoints, ...more };
    await client.register({ instance, lifetime: { persistent: true } });
  };
  const remove = (service: string, port: number) => client.deregister({ service, id: `i${port}` });
  return { address: cluster.addressOf(), client, cluster, put, remove };
}

export type Place = Awaited<ReturnType<typeof startPlace>>;
