// The single executable in place of dist/, with no Node.js in its PATH. It is made with the Node.js of this test.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, credentials } from '@grpc/grpc-js';
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { type Architecture, canHoldProgram, makeExecutable } from '../../../scripts/release/executable.ts';
import { productDefaults, startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { fillLarge } from '../../kit/cluster/large-state.ts';
import { killOnExit } from '../../kit/processes/launcher.ts';
import { readText, root } from '../../kit/project/project.ts';
import { Collector } from '../../kit/support/tracing/collector.ts';

const directory = new Scratch().path;
const file = join(directory, 'rollcall');
const asShipped = { processes: true, launcher: file, configuration: productDefaults };
let cluster: TestCluster;
let env: NodeJS.ProcessEnv;

async function rollcall(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(file, args, { env, cwd: directory, timeout: 60_000 })).stdout;
}

/** Runs until the test ends. */
function start(args: readonly string[], more: NodeJS.ProcessEnv = {}) {
  const child = spawn(file, args, { env: { ...env, ...more }, cwd: directory, stdio: ['ignore', 'pipe', 'ignore'] });
  killOnExit(child);
  const running = { output: '', child, ended: once(child, 'exit') };
  child.stdout.on('data', (part: Buffer) => (running.output += String(part)));
  onTestFinished(async () => {
    child.kill();
    await running.ended;
  });
  return running;
}

describe('the executable', () => {
  const canBeMade = canHoldProgram(process.execPath);
  beforeEach((context) => {
    if (!canBeMade) context.skip('needs Linux, and a Node.js without a shared library, such as that of nodejs.org');
  });
  beforeAll(async () => {
    if (!canBeMade) return;
    const node = process.execPath;
    await makeExecutable({ out: file, architecture: process.arch as Architecture, node, maker: node });
    mkdirSync(join(directory, 'bin'));
    for (const tool of ['sh', 'sleep']) symlinkSync(`/bin/${tool}`, join(directory, 'bin', tool));
    cluster = await startCluster({ ...asShipped, size: 3, tls: true });
    env = { ...cluster.environment, PATH: join(directory, 'bin') };
  });

  it('prints its version and generates certificates', async () => {
    const { version } = JSON.parse(readText('package.json')) as { version: string };
    expect(await rollcall('--version')).toBe(`${version}\n`);
    await rollcall('init', '--members', 'a=10.0.0.1,b=10.0.0.2,c=10.0.0.3');
    expect(readdirSync(join(directory, 'rollcall-cluster'), { recursive: true }).join()).toContain('member.crt');
  });

  it('runs a program as a service, and a command under a lock', async () => {
    const run = start([
      'run',
      'web',
      '--no-drain',
      '--endpoint',
      `main=grpc://${cluster.clientAddresses[0]}`,
      '--',
      'sleep',
      '60',
    ]);
    await eventually(async () => expect(await rollcall('resolve', 'web')).toBe(`${cluster.clientAddresses[0]}\n`));
    run.child.kill();
    await run.ended;
    await expect(rollcall('resolve', 'web')).rejects.toMatchObject({ code: 3 });
    await expect(rollcall('lock', 'job', '--', 'sh', '-c', 'exit 9')).rejects.toMatchObject({ code: 9 });
  });

  it('keeps settings over a restart, and backs them up', async () => {
    await rollcall('config', 'set', 'colour', 'green');
    await cluster.kill('a', 'SIGTERM');
    cluster.start('a');
    await cluster.whole(60_000);
    expect(await rollcall('config', 'get', 'colour', '--server', cluster.clientAddresses[0] ?? '')).toContain('green');
    await rollcall('snapshot', 'save', 'backup');
    await rollcall('snapshot', 'verify', 'backup');
  });

  it('loads a large state in two threads after a kill', async () => {
    const alone = await startCluster(asShipped);
    await fillLarge(alone, 300);
    // A stop flushes. A kill may leave everything to the log.
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      await alone.kill('a', signal);
      alone.start('a');
      await alone.whole(60_000);
    }
    expect(alone.logTail('a', 20)).toContain(`"threads":${Math.min(availableParallelism(), 2)}`);
    for (const status of (await alone.converged(60_000)).values()) expect(Number(status.instances)).toBe(300);
  });

  it('serves the web UI, the HTTP API and reflection', async () => {
    const web = cluster.webOf('b');
    expect(await (await fetch(`${web}/ui/`)).text()).toBe(readFileSync(join(root, 'dist/ui/index.html'), 'utf8'));
    expect(await (await fetch(`${web}/api/v1/cluster/status`)).json()).toMatchObject({ memberId: 'b' });
    const channel = new Client(cluster.clientAddresses[1] ?? '', credentials.createInsecure());
    onTestFinished(() => channel.close());
    const same = (bytes: Buffer): Buffer => bytes;
    const call = channel.makeBidiStreamRequest('/grpc.reflection.v1.ServerReflection/ServerReflectionInfo', same, same);
    // The field list_services.
    call.end(Buffer.from('3a012a', 'hex'));
    expect(String(await call.toArray())).toContain('rollcall.v1.Registry');
  });

  it('is a gateway that reads proto files and sends spans', async () => {
    const collector = await Collector.start();
    onTestFinished(() => collector.stop());
    await rollcall(
      'register',
      'health',
      '--id',
      'c',
      '--persistent',
      '--endpoint',
      `main=grpc://${cluster.clientAddresses[2]}`,
    );
    const [port] = await freePorts(1);
    const services = { health: { protoFiles: [join(root, 'proto/grpc/health/v1/health.proto')] } };
    const own = { listen: `127.0.0.1:${port}`, anonymous: true, services, tracing: { endpoint: collector.url } };
    writeFileSync(
      join(directory, 'g.yaml'),
      JSON.stringify({ ...own, registry: { servers: cluster.clientAddresses } }),
    );
    const gateway = start(['gateway', '--config', 'g.yaml']);
    await eventually(() => expect(gateway.output).toContain('serves'));
    const json = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    const response = await fetch(`http://127.0.0.1:${port}/health/grpc.health.v1.Health/Check`, json);
    expect(await response.json()).toEqual({ status: 'SERVING' });
    await eventually(() => expect(collector.spans).toMatchObject([{ name: 'POST /health/*' }]));
  });

  it('runs an agent that reads HCL', async () => {
    writeFileSync(join(directory, 'agent.hcl'), 'node_name = "from-hcl"');
    const [port] = await freePorts(1);
    const listeners = ['--members', `127.0.0.1:${port}`, '--http', '127.0.0.1:0', '--dns', 'off'];
    const agent = start(['agent', '--config-dir', '.', '--data-dir', 'agent', ...listeners]);
    await eventually(() => expect(agent.output).toContain('"node":"from-hcl"'));
  });

  it('loads LevelDB from another folder if it cannot use the temporary one', async () => {
    const member = start(['dev', '--port', '0', '--data', 'data'], { TMPDIR: join(directory, 'missing') });
    await eventually(() => expect(member.output).toContain('Press Ctrl-C'));
    expect(readdirSync(directory).filter((name) => name.endsWith('.node'))).toEqual([]);
  });
});
