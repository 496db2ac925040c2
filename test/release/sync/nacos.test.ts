// No package registry has Alibaba's server, so this runs r-nacos, with API version 1. Integration tests mock version 3.
import { expect, it, vi } from 'vitest';
import { moveAndReturn } from './move.ts';
import { dubboMove, expectCopyReturns, java, restart, startDocumentedSync, webMove } from './registries.ts';
import { listIn, nacosInstances, startNacos } from './servers.ts';
import { Site } from './site.ts';

vi.setConfig({ testTimeout: 900_000 });

const list = listIn.nacos('web');

it("a service of Nacos' client moves and returns, and copies return after a restart", async () => {
  const site = await Site.open();
  const server = await startNacos(site);
  const process = await startDocumentedSync(site, 'nacos', { drainDelay: '10s' });
  const client = `${java} registries.NacosClient`;
  const calls = await moveAndReturn(site, webMove(site, `${client} call`, `${client} provide`));
  await site.sandbox.outputOf(`curl -fsS -d 'serviceName=cart&ip=no+host&port=80&ephemeral=false' ${nacosInstances}`);
  await site.expectStatus(/cart.*its address/);
  await expectCopyReturns(site, calls, { name: 'nacos', process }, async () => {
    await restart(site, server, () => startNacos(site));
    await site.sandbox.untilSucceeds(`${list} | grep rollcall-sync`, process);
  });
});

it('a service of Dubbo moves and returns', async () => {
  const site = await Site.open();
  await startNacos(site);
  await startDocumentedSync(site, 'nacos', {
    rename: { 'providers:registries.Greeter:1.2.0:blue': 'greeter' },
    drainDelay: '10s',
  });
  const calls = await moveAndReturn(site, dubboMove(site, 'nacos://127.0.0.1:8848'));
  expect(calls.failures).toEqual([]);
});

it('an existing copy moves to the cluster of its zone, and a drain removes it there', async () => {
  const site = await Site.open();
  await startNacos(site);
  await site.rollcall('register web --id moved --persistent --zone a --endpoint main=http://127.0.0.1:8082');
  const first = await startDocumentedSync(site, 'nacos', {});
  await site.sandbox.untilSucceeds(`${list} | grep '"clusterName":"DEFAULT"'`, first);
  await first.interrupt('SIGTERM');
  const second = await startDocumentedSync(site, 'nacos', { clusters: { HZ: 'a' }, drainDelay: '1s' });
  await site.sandbox.untilSucceeds(`${list} | grep '"clusterName":"HZ"' | grep -v '"clusterName":"DEFAULT"'`, second);
  await site.rollcall('drain web --id moved --wait 2m');
  expect(await site.sandbox.outputOf(list)).toContain('"hosts":[]');
});
