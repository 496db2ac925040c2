import { it } from 'vitest';
import { moveAndReturn } from './move.ts';
import { expectCopyReturns, restart, springMove, startDocumentedSync } from './registries.ts';
import { startEureka } from './servers.ts';
import { Site } from './site.ts';

const apps = 'http://127.0.0.1:8761/eureka/apps';

const withoutPort = {
  instanceId: 'cart-1',
  app: 'CART',
  hostName: '127.0.0.1',
  ipAddr: '127.0.0.1',
  port: { $: 80, '@enabled': 'false' },
  leaseInfo: { durationInSecs: 3_600 },
  dataCenterInfo: { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' },
};

it('a service of Spring Cloud moves and returns, and copies return after a restart', { timeout: 900_000 }, async () => {
  const site = await Site.open();
  const server = await startEureka(site);
  await site.sandbox.untilSucceeds(
    `curl -fsS --json '${JSON.stringify({ instance: withoutPort })}' ${apps}/CART`,
    server,
  );
  const process = await startDocumentedSync(site, 'eureka', { import: ['web', 'cart'], drainDelay: '10s' });
  const calls = await moveAndReturn(site, springMove(site, 'eureka'));
  await site.expectStatus(/cart-1.*no port/);
  await expectCopyReturns(site, calls, { name: 'eureka', process }, async () => {
    await restart(site, server, () => startEureka(site));
    await site.sandbox.untilSucceeds(`curl -fsS ${apps}/WEB | grep '~later~'`, process);
  });
});
