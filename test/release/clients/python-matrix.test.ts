// Runs the applications in `python` under real servers, in the environments that `make matrix` has built.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { root } from '../../kit/project/project.ts';
import { expectWorkingApplication, polling, slow, startShop } from './matrix.ts';

const library = join(root, 'clients/python');
const python = {
  PATH: `${join(library, 'build/servers/bin')}:${process.env['PATH']}`,
  PYTHONPATH: `${join(library, 'src')}:${join(root, 'test/release/clients/python')}`,
  PYTHONPYCACHEPREFIX: join(library, 'build/bytecode'),
};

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
  'Django, uvicorn': 'uvicorn --port $PORT django_asgi:application',
  'Starlette, uvicorn workers': `${gunicorn} --worker-class uvicorn_worker.UvicornWorker asgi_app`,
};

describe('servers', slow, () => {
  it.each(Object.entries(servers))('%s', async (_, command) => {
    await expectWorkingApplication(command, python);
  });

  it('Flask registers itself under uWSGI, and starts without members', async () => {
    const shop = await startShop(python);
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
    const shop = await startShop(python);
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
    const program = (await startShop(python)).start('python -m operations');
    await program.ended();
    expect(program.output()).not.toContain('cannot keep');
  });
});

it("the library's tests pass with the oldest dependencies", slow, async () => {
  const env = { ...process.env, PYTHONPATH: join(library, 'src') };
  const run = promisify(execFile)(join(library, 'build/oldest/bin/python'), ['-m', 'pytest', '-q'], {
    cwd: library,
    env,
    ...slow,
  });
  expect((await run.catch((error: { stdout: string }) => error)).stdout).toMatch(/^\d+ passed(?!.*error)/m);
});
