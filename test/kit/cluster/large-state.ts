import { randomBytes } from 'node:crypto';
import { RollcallClient } from '../../../src/client/client.ts';
import type { Cluster } from './cluster.ts';

/** Registers `web-0` and so on. Each takes 16 kB of the state, which LevelDB cannot compress. */
export async function fillLarge(cluster: Cluster, instances: number): Promise<void> {
  const client = new RollcallClient({ servers: cluster.clientAddresses, callTimeoutMs: 60_000 });
  const endpoints = [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 1 }];
  try {
    for (let first = 0; first < instances; first += 50) {
      const some = Array.from({ length: 50 }, (_, at) => {
        const metadata = { filler: randomBytes(6_000).toString('base64') };
        return { service: 'web', id: `web-${first + at}`, endpoints, metadata };
      });
      await client.batchRegister({ instances: some, lifetime: { persistent: true } });
    }
  } finally {
    client.close();
  }
}
