// What an application `front` must do in every language and server. It responds with a setting and the text of `back`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { productDefaults, startCluster } from '../../kit/cluster/test-cluster.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { sleep } from '../../kit/fixtures/waiting.ts';
import { killOnExit, launcher } from '../../kit/processes/launcher.ts';
import { timeout } from './example-service.ts';

export const slow = { timeout: 5 * timeout };
export const polling = { timeout, interval: 200 };

/** Starts a member, the service `back` and a setting. */
export async function startShop(variables: NodeJS.ProcessEnv = {}) {
  const cluster = await startCluster({ processes: true, configuration: productDefaults });
  const { directory } = cluster;
  const client = cluster.client();
  const [port = 0] = await freePorts(1);
  const backPort = await listen(createServer({ keepAliveTimeout: 0 }, (_, response) => response.end('back')));
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: backPort }];
  await client.register({ instance: { service: 'back', id: 'back', endpoints }, lifetime: { persistent: true } });
  await client.config.put('shop/greeting', 'hello');
  const env = {
    ...variables,
    TMPDIR: directory,
    NODE: process.execPath,
    LAUNCHER: launcher,
    PORT: `${port}`,
    ROLLCALL_SERVER: cluster.servers,
    ROLLCALL_CACHE: join(directory, 'cache'),
  };
  return {
    client,
    start: (command: string) => startProgram(command, directory, env),
    stopMember: () => cluster.kill('a', 'SIGKILL'),
    registered: async () => (await client.discover({ service: 'front' })).instances.length,
    callByName: async () => (await client.fetch('front', '/', { method: 'POST' })).text(),
    callDirectly: async () => (await fetch(`http://127.0.0.1:${port}/`, { method: 'POST' })).text(),
  };
}

function startProgram(command: string, cwd: string, env: NodeJS.ProcessEnv) {
  // Its own process group, so that a failed test ends the workers too.
  const child = spawn('sh', ['-c', `exec env ${command}`], {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  killOnExit(child);
  let output = '';
  let isRunning = true;
  const closed = once(child, 'close').then(() => (isRunning = false));
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += String(text)));
  onTestFailed(() => void process.stderr.write(`${command}:\n${output.slice(-4_000)}\n`));
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await Promise.race([closed, sleep(10_000)]);
    if (isRunning && child.pid) process.kill(-child.pid, 'SIGKILL');
  });
  const ended = async (): Promise<void> => {
    await closed;
    expect(output).not.toMatch(/Traceback|SIGKILL|another process has registered/);
    expect([0, 143]).toContain(child.exitCode);
  };
  const stop = (): Promise<void> => {
    child.kill('SIGTERM');
    return ended();
  };
  return { output: () => output, isRunning: () => isRunning, ended, stop };
}

/** Keeps calling while the program stops, and returns the distinct responses and errors. */
async function stopUnderLoad(program: ReturnType<typeof startProgram>, call: () => Promise<string>) {
  const results = new Set<string>();
  const load = async (): Promise<void> => {
    while (program.isRunning()) {
      results.add(await call().catch((error: unknown) => inspect(error)));
      await sleep(50);
    }
  };
  await Promise.all([load(), load(), program.stop()]);
  return [...results];
}

/** Checks that the application registers, calls, follows a setting and stops under load, also without a member. */
export async function expectWorkingApplication(command: string, variables: NodeJS.ProcessEnv = {}): Promise<void> {
  const shop = await startShop(variables);
  let server = shop.start(command);
  await expect.poll(shop.registered, polling).toBe(1);
  await expect.poll(shop.callByName, polling).toBe('hello back');
  await shop.client.config.put('shop/greeting', 'hi');
  await expect.poll(shop.callByName, polling).toBe('hi back');
  // A call arrives, or its caller knows that no instance is left.
  for (const result of await stopUnderLoad(server, shop.callByName)) expect(result).toMatch(/^\w+ back$|NOT_CALLABLE/);
  expect(await shop.registered()).toBe(0);

  server = shop.start(command);
  await expect.poll(shop.registered, polling).toBe(1);
  await expect.poll(shop.callDirectly, polling).toBe('hi back');
  // uWSGI never stops a worker that was still loading the application, as one does that waits for a member.
  const count = (text: string): number => server.output().split(text).length;
  await expect.poll(() => count('spawned uWSGI worker') - count(') ready in '), polling).toBe(0);
  await shop.stopMember();
  for (let call = 0; call < 15; call++) expect(await shop.callDirectly()).toMatch(/^\w+ back$/);
  expect(await stopUnderLoad(server, shop.callDirectly)).toContainEqual(expect.stringMatching(/^\w+ back$/));
}
