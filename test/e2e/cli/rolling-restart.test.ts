import { get } from 'node:http';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { sleep } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

/** With few instances, each has many calls in flight when it stops. */
const services = 6;
const callers = 20;
/** Maximum delay between resolving an address and calling it, ms. */
const thinkMsMax = 200;

/** A server that responds after a short delay, and finishes in-flight calls before it exits. */
const program = `
const { createServer } = require('node:http');
const server = createServer((_, answer) => setTimeout(() => answer.end('ok'), 20));
server.listen(process.env.PORT, '127.0.0.1');
process.once('SIGTERM', () => server.close(() => process.exit(0)));
`;

// On virtual time, a stall of the callers also extends the member's wait for them.
const cluster = await startCluster({ size: 3 });

async function start(index: number): Promise<RollcallProcess> {
  // Not --port-env: while the programs start, another test could take one of their ports.
  const PORT = String(await closedPort());
  const endpoint = ['--endpoint', `main=http://127.0.0.1:${PORT}`];
  const timeout = ['--drain-timeout', '2m'];
  const args = ['run', 'web', '--id', `web-${index}`, ...endpoint, ...timeout, '--', process.execPath, '-e', program];
  const started = new RollcallProcess(args, { PORT, ...cluster.environment });
  // It takes over the id if the old process was not deregistered.
  await started.says(/(?:registered|took over) web/);
  return started;
}

/** Makes one call on a new connection, as a new caller would. */
function call(address: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    get({ host: address, port, agent: false }, (response) => {
      response.resume().once('end', resolve).once('error', reject);
    }).once('error', reject);
  });
}

interface Caller {
  calls: number;
  readonly failures: string[];
}

/** Calls the service until aborted, alternating between Resolve and a client-side resolver. */
async function keepCalling(signal: AbortSignal): Promise<Caller> {
  const caller: Caller = { calls: 0, failures: [] };
  const client = cluster.client();
  const web = client.resolver('web');
  await web.ready();
  while (!signal.aborted) {
    const isResolved = caller.calls++ % 2 === 0;
    try {
      const [resolved] = isResolved ? (await client.resolve('web', { limit: 1 })).endpoints : [];
      const { address, port } = resolved ?? web.pick();
      await sleep((caller.calls * 73) % thinkMsMax);
      await call(address, port);
    } catch (error) {
      caller.failures.push(`${isResolved ? 'resolved' : 'picked'}: ${String(error)}`);
    }
  }
  client.close();
  return caller;
}

it('a rolling restart under rollcall run loses no call', async () => {
  const started = await Promise.all(Array.from({ length: services }, (_, i) => start(i)));
  const ending = new AbortController();
  const calling = Array.from({ length: callers }, () => keepCalling(ending.signal));
  // Two at a time.
  await Promise.all(
    [0, 1].map(async (parity) => {
      for (const [i, old] of started.entries()) {
        if (i % 2 !== parity) continue;
        old.signal('SIGTERM');
        expect(await old.exitCode).toBe(0);
        started[i] = await start(i);
      }
    }),
  );
  ending.abort();
  const all = await Promise.all(calling);
  // Each takes a second to stop, and the cleanup would stop them in turn.
  await Promise.all(started.map((each) => each.kill()));
  expect(all.every(({ calls }) => calls > services)).toBe(true);
  expect(all.flatMap(({ failures }) => failures)).toEqual([]);
});
