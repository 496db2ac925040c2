// A lock of real members, shared by real processes. Holders and leaders are killed and paused in turn.
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fastElections, startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { killOnExit } from '../../kit/processes/launcher.ts';
import { effort } from '../../kit/project/effort.ts';
import { root } from '../../kit/project/project.ts';

const changes = effort === 'quick' ? 2 : 20;

/** Writes to the resource while it holds the lock, which it gives up only if it is lost. */
const program = `
const { RollcallClient } = require(${JSON.stringify(join(root, 'dist/client/index.cjs'))});
const client = new RollcallClient();
const write = (fence) => fetch(process.env.RESOURCE + process.pid + '/' + fence);
(async () => {
  for (;;) {
    const lock = await client.lock('shared', { ttlMs: 2_000 });
    while (!lock.lost.aborted) {
      await write(lock.fence);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    await lock.unlock().catch(() => undefined);
  }
})();
`;

const cluster = await startCluster({ size: 3, processes: true, configuration: fastElections });
const workers = new Set<ChildProcess>();
/** What the resource has accepted, in order: each holder once. */
const accepted: { readonly pid: number; readonly fence: number }[] = [];
let refused = 0;

const port = await serveHttp((request, response) => {
  const [pid = 0, fence = 0] = (request.url ?? '').slice(1).split('/').map(Number);
  const last = accepted.at(-1);
  // This is all that a resource has to do.
  if (fence < (last?.fence ?? 0)) refused += 1;
  else if (fence !== last?.fence) accepted.push({ pid, fence });
  response.end();
});

function startWorker(): void {
  const env = { ...process.env, ...cluster.environment, RESOURCE: `http://127.0.0.1:${port}/` };
  const worker = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'inherit', 'inherit'], env });
  killOnExit(worker);
  cleanUp(() => worker.kill('SIGKILL'));
  workers.add(worker);
  worker.once('exit', () => workers.delete(worker));
}

it(`a resource never accepts a stale fencing token across ${changes} changes of lock holder`, async () => {
  for (let i = 0; i < 3; i++) startWorker();
  for (let change = 0; change < changes; change++) {
    const former = await until(() => accepted.at(-1), 'a holder');
    const before = accepted.length;
    const holder = [...workers].find(({ pid }) => pid === former.pid);
    const leader = await cluster.leader();
    const isPause = change % 2 === 1;
    // With every other pair, the leader too.
    const hasLeader = change % 4 < 2;
    holder?.kill(isPause ? 'SIGSTOP' : 'SIGKILL');
    if (hasLeader && isPause) cluster.signal(leader, 'SIGSTOP');
    else if (hasLeader) await cluster.kill(leader, 'SIGKILL');
    await until(() => accepted[before], 'the next holder');
    if (isPause) holder?.kill('SIGCONT');
    else startWorker();
    if (hasLeader && isPause) cluster.signal(leader, 'SIGCONT');
    else if (hasLeader) cluster.start(leader);
  }
  const fences = accepted.map(({ fence }) => fence);
  console.info(`${fences.length} holders, ${refused} late writes refused`);
  expect(fences).toEqual([...new Set(fences)].toSorted((a, b) => a - b));
  expect(fences.length).toBeGreaterThan(changes);
}, 600_000);
