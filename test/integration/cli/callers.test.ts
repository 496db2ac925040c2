// What `drain`, `route`, `resolve` and `map` report about the callers of a service.
import { Resolver } from 'node:dns/promises';
import { expect, it, vi } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

const cluster = await startCluster();
const run = (...args: readonly string[]) => cluster.cli(args);

async function registerVersions(service: string): Promise<void> {
  for (const n of [1, 2, 3]) {
    const instance = ['--id', `i${n}`, '--version-label', `v${n}`, '--endpoint', `main=http://127.0.0.1:${n}`];
    expect(await run('register', service, '--persistent', ...instance)).toMatchObject({ exitCode: 0 });
  }
}

it('drain and route name the callers that have no watch', async () => {
  await registerVersions('web');
  const drain = ['drain', 'web', '--id', 'i1', '--wait', '50s'];
  // The command's own Resolve does not count.
  expect((await run(...drain)).stderr).toMatch(/web has no watchers, so no caller has acknowledged it\n$/);

  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${cluster.member().dns}`]);
  await resolver.resolve4('web.service.consul');
  await (await fetch(`${cluster.webOf()}/v1/health/service/web?passing`)).text();
  await run('resolve', 'web');

  const named = async (...args: readonly string[]) =>
    (await run(...args)).stderr.match(/(?<= at 127\.0\.0\.1, through )[^,]+/g)?.sort();
  expect(await named(...drain)).toEqual(["Consul's API", 'DNS', 'Resolve']);
  expect(await named('route', 'web', 'v2=10')).toEqual(["Consul's API", 'DNS']);
});

it('resolve --shares applies the route', async () => {
  await registerVersions('stock');
  await run('route', 'stock', 'v2=10', 'v3=0');
  const lines = (await run('resolve', 'stock', '--shares')).stdout.trimEnd().split('\n');
  expect(lines.sort()).toEqual(['127.0.0.1:1 0 900000', '127.0.0.1:2 0 100000', '127.0.0.1:3 2 1000000']);
});

it('map has a row for each version', async () => {
  await registerVersions('pay');
  const resolver = cluster.client({ serviceName: 'shop' }).resolver('pay');
  await resolver.ready();
  await cluster.clock.advanceUntil(async () => {
    for (let i = 0; i < 30; i++) resolver.pick().done();
    const { stdout } = await run('map', 'pay');
    expect(stdout.match(/(?<=^shop +)\S+/gm)?.sort()).toEqual(['pay', 'pay@v1', 'pay@v2', 'pay@v3']);
  });
});

it('callers prints a reason as text, and proposes a command for the same context', async () => {
  const { scratch } = cluster;
  vi.stubEnv('XDG_CONFIG_HOME', scratch.path);
  cleanUp(() => vi.unstubAllEnvs());
  const directory = ['--directory', scratch.file('cluster')];
  await cli('init', '--members', 'a=127.0.0.1', ...directory);
  const issuers = await cli('certs', 'issuers', '-o', 'json', ...directory);
  await run('roots', 'add', (JSON.parse(issuers.stdout) as { roots: [{ file: string }] }).roots[0].file);
  await run('callers', 'db', '-n', 'bank', '--mode', 'open', '--allow', 'web', '--reason', 'a\u001b[2J\nb');
  expect.soft((await run('callers', 'db', '-n', 'bank')).stdout).toContain('ago: a\ufffd[2J\ufffdb\n');
  await run('login', 'prod', '--no-token');
  expect((await cli('callers', 'db', '-n', 'bank', '--propose', '--context', 'prod')).stdout).toBe(
    'rollcall --context prod callers db --mode enforce --allow web --namespace bank\n',
  );
});
