// The application of matrix.ts in two workers. With REPLACEMENTS, the primary replaces them like `pm2 reload`.
import cluster, { type Worker } from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { RollcallClient } from '../../../../src/client/client.ts';

const { PORT, REPLACEMENTS = '0' } = process.env;
const stopping = once(process, 'SIGTERM');

async function start(): Promise<Worker> {
  const worker = cluster.fork();
  await once(worker, 'listening');
  return worker;
}

async function stop(worker: Worker): Promise<void> {
  worker.process.kill('SIGTERM');
  const [code] = (await once(worker, 'exit')) as [number | null];
  if (code !== 0) process.exitCode = 1;
}

if (cluster.isPrimary) {
  let [older, newer] = await Promise.all([start(), start()]);
  for (let count = 0; count < Number(REPLACEMENTS); count++) {
    const next = await start();
    await stop(older);
    [older, newer] = [newer, next];
  }
  process.stdout.write('all replaced\n');
  await stopping;
  await Promise.all([stop(older), stop(newer)]);
} else {
  const client = RollcallClient.fromEnvironment();
  const greeting = await client.config.view({ prefix: 'shop/', parse: (values) => values['greeting'] });
  const greet = async (): Promise<string> => `${greeting.get()} ${await (await client.fetch('back', '/')).text()}`;
  await greet();
  const server = createServer((_, response) => void greet().then((text) => response.end(text)));
  const registration = await client.registerServer(server.listen(Number(PORT), '127.0.0.1'), { service: 'front' });
  await stopping;
  await registration.retire();
  await once(server.close(), 'close');
  client.close();
  // The primary may just have sent a connection, whose call would hang unless this worker returns it.
  if (cluster.worker?.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
  process.exit();
}
