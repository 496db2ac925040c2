import { expect, it } from 'vitest';
import {
  type FollowedService,
  FollowedServices,
  type ServiceUpdate,
} from '../../../src/client/grpc-js/followed-services.ts';
import { clientLimits } from '../../../src/client/limits.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RegistryDouble } from '../../kit/doubles/registry-double.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

it('reports an unreachable registry after the timeout', async () => {
  const clock = new ManualClock();
  const client = newClient({ servers: await deadAddress() });
  const service = new FollowedServices(client, {}, clock).get({ namespace: '', service: 'greeter' });
  const heard: ServiceUpdate[] = [];
  service.follow((news) => heard.push(news));
  let isInterrupted = false;
  client.watch({ onInterrupted: () => (isInterrupted = true) });
  await until(() => isInterrupted, 'a failed connection');
  clock.advance(clientLimits.callTimeoutMs - 1);
  expect(heard).toEqual([]);
  clock.advance(1);
  expect(heard).toMatchObject([{ endpoints: [], problem: expect.stringMatching(/greeter.*no connection/) }]);
});

it('notifies channels only of changes that affect connections', async () => {
  const registry = await RegistryDouble.start();
  const services = new FollowedServices(newClient({ servers: registry.address }), {}, new ManualClock());
  const service = services.get({ namespace: '', service: 'greeter' });
  const heard: ServiceUpdate[] = [];
  service.follow((news) => heard.push(news));
  await until(() => heard.length === 1, 'the empty service');
  const spec = { service: 'greeter', id: 'a', weight: 1, endpoints: [{ address: '127.0.0.1', port: 1 }] };
  registry.put(spec);
  registry.put({ ...spec, tags: ['blue'] });
  registry.put({ ...spec, endpoints: [{ address: '127.0.0.1', port: 2 }] });
  await until(() => heard.length === 3, 'the other port');
  expect(heard.map(({ endpoints }) => endpoints[0]?.port)).toEqual([undefined, 1, 2]);
});

it('caches services without a channel, up to a limit', async () => {
  const registry = await RegistryDouble.start();
  const services = new FollowedServices(newClient({ servers: registry.address }), {}, new ManualClock());
  const get = (i: number): FollowedService => services.get({ namespace: '', service: `greeter-${i}` });
  const first = get(0);
  first.follow(() => undefined);
  const second = get(1);
  const { grpcServicesKept } = clientLimits;
  for (let i = 2; i < grpcServicesKept; i++) get(i);
  expect([get(0), get(1)]).toEqual([first, second]);
  get(grpcServicesKept);
  await until(() => registry.watches === grpcServicesKept, 'the end of one watch');
  expect([get(0) === first, get(1) === second]).toEqual([true, false]);
});
