// Usage: rollcall-caller.ts SERVICE [PATH]. Keeps calling a service that it finds in Rollcall; see calls.ts.
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../src/base/assert.ts';
import { RollcallClient } from '../../../src/client/client.ts';

const [service = '', path = '/'] = process.argv.slice(2);
const client = new RollcallClient({ servers: '127.0.0.1:7400' });

async function call(turn: number): Promise<string> {
  const { endpoints } = await client.resolve(service);
  const servers = endpoints.map(({ address, port }) => `${address}:${port}`).sort();
  const response = await fetch(`http://${must(servers[turn % servers.length], 'an instance')}${path}`);
  if (!response.ok) throw new Error(`status ${response.status}`);
  // Dubbo responds with a JSON string.
  return `called ${(await response.text()).replaceAll('"', '').trim()}`;
}

for (let turn = 0; turn < 10_000; turn++) {
  process.stdout.write(`${await call(turn).catch((error: unknown) => `call failed: ${String(error)}`)}\n`);
  await sleep(100);
}
