// Runs the applications in `python` under real servers, in the environments that `make matrix` has built.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { inspect, promisify } from 'node:util';
import { describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { freePorts } from '../../kit/processes/free-ports.ts';
import { killOnExit, launcher, planMembers, ProcessCluster, sleep } from '../../kit/processes/process-cluster.ts';
import { root } from '../../kit/project/project.ts';
import { testDirectory, timeout } from './example-service.ts';

const library = join(root, 'clients/python');
const slow = { timeout: 5 * timeout };
const polling = { timeout, interval: 200 };

const gunicorn = 'gunicorn --bind 127.0.0.1:$PORT --workers 2 --timeout 120 --no-control-socket';
const configured = `${gunicorn} --config python:gunicorn_config`;
const uwsgi =
  'uwsgi --http-socket 127.0.0.1:$PORT --master --processes 2 --enable-threads --need-app --lazy-apps' +
  ' --add-header "Connection: close" --hook-master-start "unix_signal:15 gracefully_kill_them_all" --disable-logging';
const wrapper = '"$NODE" "$LAUNCHER" run front --endpoint main=http://127.0.0.1:$PORT --';
const servers = {
  'Flask, gunicorn with recycled workers': `${configured} --preload --max-requests 6 flask_app`,
  'Flask, gunicorn with threads': `REGISTER_IN_WORKERS=1 ${gunicorn} --threads 4 flask_app`,
  'Django, gevent': `${configured} --worker-class gevent django_app`,
  'Django, preloaded gevent': `PATCH_EARLY=1 ${configured} --worker-class gevent --preload django_app`,
  'Django, uWSGI': `${wrapper} ${uwsgi} --module django_app`,
  'Starlette, uvicorn workers': `${gunicorn} --worker-class uvicorn_worker.UvicornWorker asgi_app`,
};

/** Starts a member, the service `back` and a setting. */
async function startShop() {
  const directory = testDirectory();
  const cluster = new ProcessCluster({ directory, members: await planMembers(1) });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.leader(timeout);
  const client = new RollcallClient({ servers: cluster.clientAddresses.join() });
  onTestFinished(() => client.close());
  const [port = 0, backPort = 0] = await freePorts(2);
  const back = createServer({ keepAliveTimeout: 0 }, (_, response) => response.end('back'));
  await once(back.listen(backPort, '127.0.0.1'), 'listening');
  onTestFinished(() => void back.close());
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: backPort }];
  await client.register({ instance: { service: 'back', id: 'back', endpoints }, lifetime: { persistent: true } });
  await client.config.put('shop/greeting', 'hello');
  const env = {
    PATH: `${join(library, 'build/servers/bin')}:${process.env['PATH']}`,
    PYTHONPATH: `${join(library, 'src')}:${join(root, 'test/release/clients/python')}`,
    PYTHONPYCACHEPREFIX: join(library, 'build/bytecode'),
    TMPDIR: directory,
    NODE: process.execPath,
    LAUNCHER: launcher,
    PORT: `${port}`,
    ROLLCALL_SERVER: cluster.clientAddresses.join(),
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

describe('servers', slow, () => {
  it.each(Object.entries(servers))('%s', async (_, command) => {
    const shop = await startShop();
    let server = shop.start(command);
    await expect.poll(shop.registered, polling).toBe(1);
    await expect.poll(shop.callByName, polling).toBe('hello back');
    await shop.client.config.put('shop/greeting', 'hi');
    await expect.poll(shop.callByName, polling).toBe('hi back');
    // A call arrives, or its caller knows that no instance is left.
    for (const result of await stopUnderLoad(server, shop.callByName))
      expect(result).toMatch(/^\w+ back$|NOT_CALLABLE/);
    expect(await shop.registered()).toBe(0);

    server = shop.start(command);
    await expect.poll(shop.registered, polling).toBe(1);
    await expect.poll(shop.callDirectly, polling).toBe('hi back');
    await shop.stopMember();
    for (let call = 0; call < 15; call++) expect(await shop.callDirectly()).toMatch(/^\w+ back$/);
    expect(await stopUnderLoad(server, shop.callDirectly)).toContainEqual(expect.stringMatching(/^\w+ back$/));
  });

  it('Flask registers itself under uWSGI, and starts without members', async () => {
    const shop = await startShop();
    const command = `REGISTER_IN_WORKERS=1 ${uwsgi} --module flask_app`;
    for (const hasMember of [true, false]) {
      const server = shop.start(command);
      await expect.poll(() => server.output().match(/WSGI app 0 .* ready/g), polling).toHaveLength(2);
      await expect.poll(hasMember ? shop.callByName : shop.callDirectly, polling).toBe('hello back');
      await server.stop();
      if (!hasMember) break;
      expect(await shop.registered()).toBe(0);
      await shop.stopMember();
    }
  });

  it.each(['prefork', 'gevent'])('Celery, %s', async (pool) => {
    const shop = await startShop();
    const worker = shop.start(`celery --app celery_app worker --pool ${pool} --concurrency 2 --max-tasks-per-child 2`);
    await expect.poll(worker.output, polling).toContain('hello back');
    await shop.client.config.put('shop/greeting', 'hi');
    await expect.poll(worker.output, polling).toContain('hi back');
    await shop.stopMember();
    const greetings = (): number => worker.output().split('hi back').length;
    await expect.poll(greetings, polling).toBeGreaterThan(greetings() + 6);
    await worker.stop();
  });

  it('lists, watches, updates and writes work at a real member', async () => {
    const program = (await startShop()).start('python -m operations');
    await program.ended();
    expect(program.output()).not.toContain('cannot keep');
  });
});

it("the library's tests pass with the oldest Python and dependencies", slow, async () => {
  const env = { ...process.env, PYTHONPATH: join(library, 'src') };
  const run = promisify(execFile)(join(library, 'build/oldest/bin/python'), ['-m', 'pytest', '-q'], {
    cwd: library,
    env,
    ...slow,
  });
  expect((await run.catch((error: { stdout: string }) => error)).stdout).toMatch(/^\d+ passed(?!.*error)/m);
});
