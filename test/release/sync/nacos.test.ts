// No package registry has Alibaba's server, so this runs r-nacos, with API version 1. Integration tests mock version 3.
import { expect, it, vi } from 'vitest';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';
import { moveAndReturn } from './move.ts';
import { dubboMove, expectCopyReturns, java, restart, startDocumentedSync, webMove } from './registries.ts';
import { Site } from './site.ts';

vi.setConfig({ testTimeout: 900_000 });

const instances = 'http://127.0.0.1:8848/nacos/v1/ns/instance';
const list = `curl -fsS '${instances}/list?serviceName=web'`;

async function startNacos(site: Site): Promise<TerminalCommand> {
  const server = await site.start('env RNACOS_SDK_HOST=127.0.0.1 RNACOS_DATA_DIR=nacos RUST_LOG=warn rnacos', '');
  await site.sandbox.untilSucceeds(list, server);
  return server;
}

it("a service of Nacos' client moves and returns, and copies return after a restart", async () => {
  const site = await Site.open();
  const server = await startNacos(site);
  const process = await startDocumentedSync(site, 'nacos', { drainDelay: '10s' });
  const client = `${java} registries.NacosClient`;
  const calls = await moveAndReturn(site, webMove(site, `${client} call`, `${client} provide`));
  await site.sandbox.outputOf(`curl -fsS -d 'serviceName=cart&ip=no+host&port=80&ephemeral=false' ${instances}`);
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
