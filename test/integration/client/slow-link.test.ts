import { connect, createServer, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

const count = 5_000;
const cluster = await startCluster();
const metadata = { note: 'x'.repeat(500) };
for (let first = 1; first <= count; first += 500) {
  const instances = Array.from({ length: 500 }, (_, i) => {
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: first + i }];
    return { service: 'big', id: `big-${first + i}`, metadata, endpoints };
  });
  await cluster.client().batchRegister({ instances, lifetime: { persistent: true } });
}

/** A client behind a link that delivers up to `bytesMax` in each direction every 40 ms, and then calls `onStep`. */
async function distantClient(options: ClientOptions, bytesMax: number, onStep: (bytes: number) => void) {
  const relay = (from: Socket, to: Socket): void => {
    let queued = Buffer.alloc(0);
    const timer = setInterval(() => {
      const part = queued.subarray(0, bytesMax);
      queued = queued.subarray(part.length);
      to.write(part);
      onStep(part.length);
    }, 40);
    from.on('data', (bytes: Buffer) => (queued = Buffer.concat([queued, bytes])));
    from.on('error', () => undefined);
    from.on('close', () => {
      clearInterval(timer);
      to.destroy();
    });
  };
  const server = createServer((near) => {
    const far = connect(cluster.member().client, '127.0.0.1');
    relay(near, far);
    relay(far, near);
  });
  return newClient({ servers: `127.0.0.1:${await listen(server)}`, ...options });
}

it('receives a large service without waiting a round trip for every 64 KiB', async () => {
  let largest = 0;
  const client = await distantClient({ clock: new ManualClock() }, Infinity, (bytes) => {
    largest = Math.max(largest, bytes);
  });
  expect((await client.discover({ service: 'big' })).instances).toHaveLength(count);
  expect(largest).toBeGreaterThan(128 * 1024);
  const resolver = client.resolver('big');
  await resolver.ready();
  expect(resolver.endpoints).toHaveLength(count);
});

it('continues an attempt while its response is arriving', async () => {
  const clock = new ManualClock();
  const retries: string[] = [];
  const options = { clock, callTimeoutMs: 600_000, onRetry: ({ message }: Error) => retries.push(message) };
  // For the client, 100 kB take a second.
  const client = await distantClient(options, 100_000, (bytes) => clock.advance(Math.floor(bytes / 100)));
  expect((await client.discover({ service: 'big' })).instances).toHaveLength(count);
  expect(retries).toEqual([]);
});
