// Measures tracing overhead per `client.fetch` call. The network is stubbed, because its noise exceeds the overhead.
import { execFile } from 'node:child_process';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { RollcallClient } from '../../src/client/index.ts';
import { startRegistry } from '../../src/testkit/index.ts';

const usage = `Usage: npm run bench -- tracing [--against CHECKOUT] [--rounds 7]

Each row compares this build with that of CHECKOUT, or with itself without the option \`openTelemetry\`.
`;
const root = join(import.meta.dirname, '../..');
const kinds = ['option not set', 'no SDK', 'not sampled', 'sampled'];

async function compare(against: string, rounds: number): Promise<void> {
  const registry = await startRegistry();
  // Without tsx, whose hooks would slow down each `import()`.
  const outfile = join(root, 'node_modules/.cache/traced-calls.mjs');
  buildSync({ entryPoints: [join(root, 'scripts/bench/tracing/calls.ts')], outfile });
  const client = new RollcallClient({ servers: registry.address });
  for (const port of [1, 2, 3]) {
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
    await client.register({ instance: { service: 'web', endpoints }, lifetime: { persistent: true } });
  }
  const run = async (...args: readonly string[]): Promise<number> => {
    const line = [outfile, ...args, registry.address];
    return Number((await promisify(execFile)(process.execPath, line, { timeout: 60_000 })).stdout);
  };
  for (const kind of kinds) {
    let [before, now] = [Infinity, Infinity];
    for (let round = 0; round < rounds; round++) {
      before = Math.min(before, await run(against, kind, 'plain'));
      now = Math.min(now, await run(root, kind, 'traced'));
    }
    process.stdout.write(`${kind}: ${before.toFixed(1)} and ${now.toFixed(1)} µs, ${(now - before).toFixed(1)} more\n`);
  }
  client.close();
  await registry.stop();
}

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { against: text, rounds: text, help: { type: 'boolean' } },
});
if (values.help) process.stdout.write(usage);
else await compare(resolve(values.against ?? root), Number(values.rounds ?? 7));
