// Starts `rollcall dev` with its default ports twice: with all of them free, then with Consul's port taken. Prints one
// line of JSON per run. Needs its own network namespace: see dev.test.ts.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { devDocument, RollcallProcess } from '../../../kit/support/cli/rollcall-process.ts';

async function start(): Promise<void> {
  const dev = new RollcallProcess(['dev', '--output', 'json']);
  try {
    await dev.says(devDocument);
    const { consul, server } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as Record<string, string | null>;
    const nodes = consul === null ? null : await (await fetch(`http://${consul}/v1/catalog/nodes`)).json();
    console.log(JSON.stringify({ consul, server, nodes, stderr: dev.stderr }));
  } finally {
    await dev.kill();
  }
}

await start();
const other = createServer().listen(8500, '127.0.0.1');
await once(other, 'listening');
await start();
other.close();
