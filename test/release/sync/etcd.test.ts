import { expect, it } from 'vitest';
import { moveAndReturn } from './move.ts';
import { originalOf, restart, startDocumentedSync } from './registries.ts';
import { rollcallCaller, Site } from './site.ts';

const client = `${import.meta.dirname}/go/build/client`;

it.each(['grpc', 'go-zero'])(
  'a service of %s moves and returns, despite a restart and a corrupt key',
  { timeout: 600_000 },
  async (format) => {
    const site = await Site.open();
    const start = () => site.start(`${import.meta.dirname}/go/build/etcd --data-dir etcd`, 'serving client traffic');
    const server = await start();
    const corrupt = JSON.stringify({ key: btoa('acme/cart/1'), value: btoa('{') });
    await site.sandbox.outputOf(`curl -fsS -d '${corrupt}' http://127.0.0.1:2379/v3/kv/put`);
    await startDocumentedSync(site, 'etcd', { format, drainDelay: '5s' });
    const calls = await moveAndReturn(site, {
      service: 'web',
      callers: [`${client} call ${format}`, `${rollcallCaller} web`],
      startOriginal: originalOf(site, `${client} register ${format}`, `${client} serve original 8081`),
      moved: `${client} serve moved 8082`,
      registration: '--endpoint main=grpc://127.0.0.1:8082',
      whileMoved: () => restart(site, server, start),
    });
    await site.expectStatus(/acme-cart.*its value is not in the format/);
    expect(calls.failures).toEqual([]);
  },
);
