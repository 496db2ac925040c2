// Checks that calls over `rollcall:///` keep succeeding while servers and members come and go. See `--help`.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { killOnExit } from '../../test/kit/processes/launcher.ts';
import { positiveOption, readOptions, integerOption } from '../command-line.ts';
import type { CallReport, Failure, Replacement } from './grpc-calls/service.ts';

const help = `Usage: npm run bench -- grpc-calls [options]    (after npm run build)

Real members, gRPC servers, and clients of grpc-js that call them. All servers are replaced, the leader is killed, the
cluster restarts, and a quarter of the servers is killed. The exit code is 0 if the only failed calls were in
flight to a killed server.

  --seconds N    total duration (default 180)
  --servers N    in each of four processes (default 25)
  --callers N    in each of two processes (default 10)
`;

const { values } = readOptions({
  options: {
    seconds: { type: 'string', default: '180' },
    servers: { type: 'string', default: '25' },
    callers: { type: 'string', default: '10' },
    help: { type: 'boolean', default: false },
  },
});

/** Names of processes with servers. */
const serverProcesses = ['a', 'b', 'c', 'd'];
const callerProcesses = 2;
const startMsMax = 60_000;
/** The grpc-js errors for a connection lost while a call was in flight. */
const droppedText = /Connection dropped|ECONNRESET/;

const say = (text: string): void => void process.stdout.write(`${text}\n`);

/** Starts a program of this bench; resolves once it is ready. */
async function started(program: string, members: string, ...args: readonly string[]): Promise<ChildProcess> {
  const env = { ...process.env, ROLLCALL_SERVER: members };
  const child = fork(join(import.meta.dirname, 'grpc-calls', program), args, { env });
  killOnExit(child);
  await heard(child);
  return child;
}

async function heard(child: ChildProcess): Promise<unknown> {
  const ended = once(child, 'exit').then(() => Promise.reject(new Error('a process of the bench has ended')));
  const [message] = (await Promise.race([once(child, 'message'), ended])) as [unknown];
  return message;
}

class Bench {
  readonly #cluster: Cluster;
  readonly #servers: ChildProcess[] = [];
  readonly #callers: ChildProcess[] = [];
  isKept = true;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async start(servers: number, callers: number): Promise<void> {
    this.#cluster.startAll();
    await this.#cluster.ready(startMsMax);
    const members = this.#cluster.clientAddresses.join();
    const starting = serverProcesses.map((name) => started('greeters.ts', members, name, `${servers}`));
    this.#servers.push(...(await Promise.all(starting)));
    for (let i = 0; i < callerProcesses; i++) this.#callers.push(await started('callers.ts', members, `${callers}`));
  }

  /** Runs `happen` and reports the outcome of the calls. */
  async phase(name: string, seconds: number, happen: () => Promise<unknown>, mayDrop = false): Promise<void> {
    const sinceMs = Date.now();
    await Promise.all([happen(), pause(seconds * 1_000)]);
    const reports = await Promise.all(this.#callers.map((caller) => this.#report(caller)));
    const failures = reports.flatMap((report) => report.failures);
    const calls = reports.reduce((sum, report) => sum + report.calls, 0);
    const answered = new Set(reports.flatMap(({ servers }) => servers)).size;
    const slowestMs = Math.max(...reports.map((report) => report.slowestMs));
    const isExcused = ({ message }: Failure): boolean => mayDrop && droppedText.test(message);
    this.isKept &&= calls > 0 && failures.every(isExcused);
    say(`${name}: ${calls} calls to ${answered} servers, the slowest took ${slowestMs} ms, ${failures.length} failed`);
    for (const message of new Set(failures.map((failure) => failure.message))) {
      const begunMs = failures.filter((failure) => failure.message === message).map((each) => each.startedMs - sinceMs);
      say(`  ${begunMs.length} begun after ${Math.min(...begunMs)} to ${Math.max(...begunMs)} ms: ${message}`);
    }
  }

  replaceServers(withinMs: number): Promise<unknown> {
    const replacement: Replacement = { withinMs };
    return Promise.all(
      this.#servers.map((child) => {
        child.send(replacement);
        return heard(child);
      }),
    );
  }

  async killLeader(): Promise<void> {
    const leader = await this.#cluster.leader(startMsMax);
    await this.#cluster.kill(leader, 'SIGKILL');
    await this.#cluster.leader(startMsMax);
    this.#cluster.start(leader);
  }

  async restartCluster(awayMs: number): Promise<void> {
    await Promise.all(this.#cluster.members.map(({ id }) => this.#cluster.kill(id, 'SIGKILL')));
    await pause(awayMs);
    this.#cluster.startAll();
    await this.#cluster.leader(startMsMax);
  }

  async killServers(): Promise<void> {
    const [child] = this.#servers.splice(0, 1);
    child?.kill('SIGKILL');
  }

  async stop(): Promise<void> {
    for (const child of [...this.#callers, ...this.#servers]) if (child.connected) child.disconnect();
    await this.#cluster.stop();
  }

  async #report(caller: ChildProcess): Promise<CallReport> {
    caller.send('report');
    return (await heard(caller)) as CallReport;
  }
}

async function main(): Promise<number> {
  if (values.help) {
    say(help);
    return 0;
  }
  const seconds = positiveOption('seconds', values.seconds);
  const servers = integerOption('servers', values.servers, 1);
  const callers = integerOption('callers', values.callers, 1);
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-grpc-calls-'));
  const bench = new Bench(new Cluster({ directory, members: await planMembers(3) }));
  try {
    await bench.start(servers, callers);
    await bench.phase('at rest', seconds * 0.05, async () => undefined);
    const replacingMs = seconds * 0.35 * 1_000;
    await bench.phase('all servers replaced', seconds * 0.4, () => bench.replaceServers(replacingMs));
    await bench.phase('leader killed', seconds * 0.15, () => bench.killLeader());
    await bench.phase('cluster restarted', seconds * 0.2, () => bench.restartCluster(seconds * 50));
    await bench.phase('a quarter of the servers killed', seconds * 0.2, () => bench.killServers(), true);
  } finally {
    await bench.stop();
    rmSync(directory, { recursive: true, force: true });
  }
  say(bench.isKept ? 'No call failed that should not.' : 'Calls failed that should not.');
  return bench.isKept ? 0 : 1;
}

process.exitCode = await main();
