import { expect } from 'vitest';
import { onCluster, stepMs } from './example-cluster.ts';
import type { Command } from './example-program.ts';

/** Asks where to call a service: an instance that registers is found, and one that nobody registered is not. */
export function expectResolution(command: Command): Promise<void> {
  return onCluster(command, async (_, start) => {
    const instance = start('register', 'shop', 'first', '127.0.0.1:50001', '--ttl', '60', '--tag', 'blue');
    await instance.line('registered', stepMs);
    const found = start('resolve', 'shop', '--tag', 'blue');
    await found.succeeded();
    expect(found.lines).toMatchObject([
      { event: 'endpoint', id: 'first', address: '127.0.0.1:50001', protocol: 'grpc' },
      { event: 'resolved', endpoints: 1, degraded: false },
    ]);
    const absent = start('resolve', 'shop', '--tag', 'red');
    await absent.succeeded();
    expect(absent.lines).toMatchObject([{ event: 'resolved', endpoints: 0 }]);
  });
}
