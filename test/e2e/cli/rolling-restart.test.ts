import { get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const services = 20;
const callers = 20;
/** No restart begins after this time, to limit the test on slow machines. */
const restartMsMax = 60_000;
/** Maximum delay between resolving an address and calling it, ms. */
const thinkMsMax = 200;

/** A server that responds after a short delay, and finishes in-flight calls before it exits. */
const program = `
const { createServer } = require('node:http');
const server = createServer((_, answer) => setTimeout(() => answer.end('ok'), 20));
server.listen(process.env.PORT, '127.0.0.1');
process.once('SIGTERM', () => server.close(() => process.exit(0)));
`;

const scratch = new Scratch();
const running: RollcallProcess[] = [];
let cluster: Cluster;

beforeAll(async () => {
  cluster = new Cluster({ directory: scratch.path, members: await planMembers(3) });
  cluster.startAll();
  await cluster.leader(50_000);
});

afterAll(async () => {
  await Promise.all(running.map((each) => each.kill()));
  await cluster.stop();
  scratch.remove();
});

async function start(id: string): Promise<RollcallProcess> {
  // Not --port-env: while twenty programs start, another test could take one of their ports.
  const PORT = String(await freePortRange(1));
  const endpoint = ['--endpoint', `main=http://127.0.0.1:${PORT}`];
  const args = ['run', 'web', '--id', id, ...endpoint, '--', process.execPath, '-e', program];
  const started = new RollcallProcess(args, { PORT, ROLLCALL_SERVER: cluster.clientAddresses.join() });
  running.push(started);
  // It takes over the id if the old process was not deregistered.
  await started.says(/(?:registered|took over) web/);
  return started;
}

/** Makes one call on a new connection, as a new caller would. */
function call(address: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = get({ host: address, port, agent: false, timeout: 10_000 }, (response) => {
      response.resume().once('end', resolve).once('error', reject);
    });
    request.once('timeout', () => request.destroy(new Error('no answer within 10 s')));
    request.once('error', reject);
  });
}

interface Caller {
  calls: number;
  readonly failures: string[];
}

/** Calls the service until aborted, alternating between Resolve and a client-side resolver. */
async function keepCalling(signal: AbortSignal): Promise<Caller> {
  const caller: Caller = { calls: 0, failures: [] };
  const client = new RollcallClient({ servers: cluster.clientAddresses });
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
  const ids = Array.from({ length: services }, (_, i) => `web-${i}`);
  const started = await Promise.all(ids.map(start));
  const ending = new AbortController();
  const calling = Array.from({ length: callers }, () => keepCalling(ending.signal));
  const beganMs = performance.now();
  let restarts = 0;
  for (const [i, id] of ids.entries()) {
    if (performance.now() - beganMs > restartMsMax) break;
    const old = must(started[i], id);
    old.signal('SIGTERM');
    expect(await old.exitCode).toBe(0);
    await start(id);
    restarts += 1;
  }
  ending.abort();
  const all = await Promise.all(calling);
  expect(restarts).toBeGreaterThan(0);
  expect(all.every(({ calls }) => calls > restarts)).toBe(true);
  expect(all.flatMap(({ failures }) => failures)).toEqual([]);
});
