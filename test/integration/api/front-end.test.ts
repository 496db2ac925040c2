import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { expect, it } from 'vitest';
import { ServiceView } from '../../../src/registry/api/traffic/service-view.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { registerBody } from '../../kit/doubles/registry-driver.ts';

/** Whoever sends the name of a service gets a line with its addresses, and another one after each change. */
function frontEnd(view: ServiceView): Server {
  const serve = async (socket: Socket): Promise<void> => {
    const leave = new AbortController();
    socket.once('close', () => leave.abort());
    const [service] = (await once(createInterface(socket), 'line')) as [string];
    const caller = { actor: 'anonymous', origin: `${socket.remoteAddress}:${socket.remotePort}` };
    const question = { namespace: 'default', service, endpoint: '', protocol: '', matcher: matchAll };
    try {
      for (let answer = view.of(question, caller); ; ) {
        const addresses = answer.set.instances.map(({ id, address, port }) => `${id}=${address}:${port}`);
        socket.write(`${addresses.toSorted().join(' ')}\n`);
        answer = await view.next(question, answer.revision, caller, leave.signal);
      }
    } catch (error) {
      if (!leave.signal.aborted) socket.end(String(error));
    }
  };
  return createServer((socket) => void serve(socket));
}

it('a custom front end can serve callable instances and their changes', async () => {
  const cluster = new MemoryCluster();
  await cluster.startAll();
  await cluster.leader();
  const register = (service: string, id: string) =>
    cluster.outcome(cluster.execute('a', registerBody({ namespace: 'default', service, id })));
  const server = frontEnd(new ServiceView({ replica: cluster.replica('b') })).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  socket.write('web\n');
  const lines = createInterface(socket)[Symbol.asyncIterator]();
  const next = async (): Promise<string> => (await lines.next()).value as string;
  expect(await next()).toBe('');
  await register('web', 'a');
  await cluster.run(500);
  expect(await next()).toBe('a=127.0.0.1:7400');
  await register('db', 'x');
  await register('web', 'b');
  await cluster.run(500);
  expect(await next()).toBe('a=127.0.0.1:7400 b=127.0.0.1:7400');
  socket.end();
  await once(socket.resume(), 'close');
  server.close();
  await cluster.stop();
});
