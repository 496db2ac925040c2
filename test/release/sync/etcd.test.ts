import { expect, it } from 'vitest';
import { moveAndReturn } from './move.ts';
import { originalOf, restart, startDocumentedSync } from './registries.ts';
import { etcdCommand, listIn, startEtcd } from './servers.ts';
import { rollcallCaller, Site } from './site.ts';

const client = `${import.meta.dirname}/go/build/client`;

it.each(['grpc', 'go-zero'])(
  'a service of %s moves and returns, despite a restart and a corrupt key',
  { timeout: 600_000 },
  async (format) => {
    const site = await Site.open();
    const server = await startEtcd(site);
    await site.sandbox.outputOf(etcdCommand('put', { key: 'acme/cart/1', value: '{' }));
    await startDocumentedSync(site, 'etcd', { format, drainDelay: '5s' });
    const calls = await moveAndReturn(site, {
      service: 'web',
      callers: [`${client} call ${format}`, `${rollcallCaller} web`],
      startOriginal: originalOf(site, `${client} register ${format}`, `${client} serve original 8081`),
      moved: `${client} serve moved 8082`,
      registration: '--endpoint main=grpc://127.0.0.1:8082',
      whileMoved: () => restart(site, server, () => startEtcd(site)),
    });
    await site.expectStatus(/acme-cart.*its value is not in the format/);
    expect(calls.failures).toEqual([]);
  },
);

it('a full etcd rejects new copies, and does not slow a drain', { timeout: 600_000 }, async () => {
  const site = await Site.open();
  const server = await startEtcd(site, '--quota-backend-bytes 200000');
  const sync = await startDocumentedSync(site, 'etcd', {});
  await site.rollcall('register web --id old --persistent --endpoint main=grpc://127.0.0.1:8081');
  await site.sandbox.untilSucceeds(`${listIn.etcd('acme/web')} | grep '~old~'`, sync);
  const fill = etcdCommand('put', { key: 'filler', value: 'x'.repeat(50_000) });
  await site.sandbox.untilSucceeds(`${fill} 2>&1 | grep 'error: 429'`, server);

  await site.rollcall('register web --id new --persistent --endpoint main=grpc://127.0.0.1:8082');
  await site.expectStatus(/new.*database space exceeded/);
  await site.rollcall('drain web --id old --wait 2m');
  expect(await site.sandbox.outputOf(listIn.etcd('acme/web'))).toBe('');
  expect(sync.output).not.toContain('rate limit');
});

it('a sync with a user works before etcd has authentication', { timeout: 600_000 }, async () => {
  const site = await Site.open();
  await startEtcd(site);
  await site.sandbox.outputOf('echo secret > password');
  const sync = await startDocumentedSync(site, 'etcd', { user: 'sync', passwordFile: 'password' });
  await site.rollcall('register web --id moved --persistent --endpoint main=grpc://127.0.0.1:8081');
  await site.sandbox.untilSucceeds(`${listIn.etcd('acme/web')} | grep '~moved~'`, sync);
  expect(sync.output).not.toContain('authentication');
});
