// Measures member startup time, CLI latency and the cost of idle members. See `--help`.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { commandOf, killOnExit, launcher } from '../../test/kit/processes/launcher.ts';
import { readOptions, integerOption } from '../command-line.ts';
import { quantile, usageOf } from './cluster/member-figures.ts';

const help = `Usage: npm run bench -- start [options]    (after npm run build)

  --rounds N      starts and commands of each build, in turn (default 9)
  --idle N        seconds from the start of idle members until they are measured, for 20 s; 0: not at all (default 85)
  --against PATH  the checkout of another build, or an executable, measured in turn with this one
`;

const idleSeconds = 20;
const startMsMax = 60_000;

const { values } = readOptions({
  options: {
    rounds: { type: 'string', default: '9' },
    idle: { type: 'string', default: '85' },
    against: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

interface Build {
  readonly name: string;
  readonly launcher: string;
  readonly startMs: number[];
  readonly commandMs: number[];
}

interface Running {
  readonly child: ChildProcess;
  readonly client: string;
  readonly ms: number;
}

/** This variable makes Node.js load hundreds of certificates at startup. */
delete process.env['NODE_EXTRA_CA_CERTS'];

async function serves(http: string): Promise<boolean> {
  return fetch(`http://${http}/healthz`).then(
    ({ ok }) => ok,
    () => false,
  );
}

/** Starts `rollcall dev` with an empty directory and measures the time until /healthz returns 200. */
async function start({ launcher: program }: Build): Promise<Running> {
  const startMs = performance.now();
  const command = commandOf(program, ['--output', 'json', 'dev', '--port', '0']);
  const child = spawn(...command, { stdio: ['ignore', 'pipe', 'inherit'] });
  killOnExit(child);
  const [said] = (await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])) as [unknown];
  const [, client = '', http = ''] = /"server":"([^"]+)","http":"([^"]+)"/.exec(String(said)) ?? [];
  while (!(await serves(http))) {
    if (performance.now() - startMs > startMsMax) throw new Error(`${program} does not serve: ${String(said)}`);
    await pause(3);
  }
  return { child, client, ms: performance.now() - startMs };
}

async function end({ child }: Running): Promise<void> {
  const gone = once(child, 'exit');
  child.kill('SIGTERM');
  await gone;
}

function command({ launcher: program }: Build, server: string): number {
  const startMs = performance.now();
  const run = spawnSync(...commandOf(program, ['--server', server, 'discover', 'web']), { encoding: 'utf8' });
  if (run.status !== 3) throw new Error(run.stderr);
  return performance.now() - startMs;
}

/** Measures each process's CPU use, in percent of a core. */
async function idleCost(pids: readonly number[]): Promise<string> {
  const before = pids.map((pid) => usageOf(pid).cpuMs);
  await pause(idleSeconds * 1_000);
  return pids.map((pid, i) => ((usageOf(pid).cpuMs - (before[i] ?? 0)) / idleSeconds / 10).toFixed(1)).join(', ');
}

/** Measures a single member and a three-member cluster, for all builds at once. */
async function measureIdle(builds: readonly Build[], afterSeconds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-idle-'));
  const clusters: Cluster[] = [];
  const alone: Running[] = [];
  try {
    for (const build of builds) {
      alone.push(await start(build));
      const members = await planMembers(3);
      const cluster = new Cluster({ directory: join(directory, build.name), members, launcher: build.launcher });
      clusters.push(cluster);
      cluster.startAll();
      await cluster.ready(startMsMax);
    }
    await pause(afterSeconds * 1_000);
    const pidsOf = (cluster: Cluster | undefined): number[] =>
      cluster?.members.map(({ id }) => cluster.pidOf(id) ?? 0) ?? [];
    const costs = builds.map(async ({ name }, i) => {
      const [one, three] = await Promise.all([idleCost([alone[i]?.child.pid ?? 0]), idleCost(pidsOf(clusters[i]))]);
      say(`${name}: idle: one member ${one} % of a core; three members ${three} %`);
    });
    await Promise.all(costs);
  } finally {
    await Promise.all([...alone.map(end), ...clusters.map((cluster) => cluster.stop())]);
    rmSync(directory, { recursive: true, force: true });
  }
}

function spread(each: readonly number[]): string {
  const [least, median, most] = [0, 0.5, 1].map((share) => Math.round(quantile(each, share)));
  return `median ${median} ms (${least} to ${most})`;
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function main(): Promise<void> {
  if (values.help) return say(help.trimEnd());
  const rounds = integerOption('rounds', values.rounds);
  const afterSeconds = integerOption('idle', values.idle);
  const builds: Build[] = [{ name: 'this build', launcher, startMs: [], commandMs: [] }];
  if (values.against !== undefined) {
    const other = resolve(values.against, statSync(values.against).isFile() ? '' : 'dist/cli/launcher.cjs');
    builds.unshift({ name: 'the other', launcher: other, startMs: [], commandMs: [] });
  }
  for (let round = 0; round < rounds; round++) {
    for (const build of builds) {
      const running = await start(build);
      build.startMs.push(running.ms);
      build.commandMs.push(command(build, running.client));
      await end(running);
    }
  }
  for (const { name, startMs, commandMs } of rounds > 0 ? builds : []) {
    say(`${name}: serves after ${spread(startMs)}; discover takes ${spread(commandMs)}`);
  }
  if (afterSeconds > 0) await measureIdle(builds, afterSeconds);
}

await main();
