import { expect, it } from 'vitest';
import { servicesLostOn } from '../../../src/cli/drain/drain-place.ts';
import type { ProblemsListed } from '../../../src/client/types.ts';
import { everyService } from '../../../src/domain/instances/host.ts';
import { finding } from '../../../src/registry/problems/finding.ts';
import { summaryOf } from '../../../src/registry/problems/grouping.ts';
import { ScannedRegistry } from '../../kit/support/problems/scanned-registry.ts';

const web = { namespace: 'default', service: 'web' };

it.each<[string, (registry: ScannedRegistry) => void]>([
  ['a drain of its id', (registry) => registry.drain(web, { kind: 'id', value: 'web-2' })],
  ['a drain of the service', (registry) => registry.drain(web, { kind: 'all', value: '' })],
  ['a drain of its host', (registry) => registry.drain(web, { kind: 'host', value: '10.0.0.2' })],
  ['a replacement', (registry) => registry.register('web-3')],
])('after a restart of the members, a loss stays until %s', (_, remedy) => {
  const registry = new ScannedRegistry();
  registry.register('web-1');
  registry.pass(600);
  registry.lose('web-2', 'its command exited with 1');
  registry.pass(20);
  registry.restart();
  expect(registry.pass(20)).toMatchObject([{ kind: 'instances-down', evidence: 'its command exited with 1' }]);
  remedy(registry);
  expect(registry.pass(5).map(({ kind }) => kind)).not.toContain('instances-down');
});

it('a replacement does not count again after a restart of the members', () => {
  const registry = new ScannedRegistry();
  for (const id of ['web-1', 'web-2']) registry.register(id);
  registry.pass(600);
  for (const id of ['web-3', 'web-4']) registry.lose(id);
  registry.pass(20);
  registry.register('web-5');
  registry.pass(5);
  registry.restart();
  expect(registry.pass(20)).toMatchObject([{ kind: 'instances-down', instances: 1 }]);
});

it('after a restart of the members, a removal stays until the service is back', () => {
  const registry = new ScannedRegistry();
  registry.events.removals.set({ ...web, id: '' }, registry.clock.wallMs(), () => ({}));
  registry.pass(120);
  registry.restart();
  expect(registry.pass(20)).toMatchObject([{ kind: 'service-removed' }]);
  registry.register('web-1');
  expect(registry.pass(5)).toEqual([]);
});

it('a flap that a member has missed ends by a drain', () => {
  const registry = new ScannedRegistry();
  const flap = finding('instances-flap', {
    target: 'default/web',
    instance: 'web-1',
    sinceMs: registry.clock.wallMs(),
  });
  const mayFlap = (): boolean => registry.events.mayFlap(flap, registry.driver.state, registry.clock.wallMs());
  registry.register('web-1');
  registry.pass(5);
  registry.restart();
  expect(mayFlap()).toBe(true);
  registry.drain(web, { kind: 'id', value: 'web-1' });
  // This state has no leader that marks the drained instances, but a registration does.
  registry.register('web-1', { version: 'v2' });
  expect(mayFlap()).toBe(false);
});

it.each([
  { hosts: [6], seconds: 20 },
  { hosts: [6], seconds: 1_200 },
  { hosts: [6, 7], seconds: 20 },
])('a service that was lost on the hosts $hosts $seconds s ago ends by their drains', ({ hosts, seconds }) => {
  const registry = new ScannedRegistry();
  for (const host of hosts) registry.lose(`web-${host}`);
  const listed = { problems: registry.pass(seconds).map((each) => ({ ...each })) } as unknown as ProblemsListed;
  for (const value of hosts.map((host) => `10.0.0.${host}`)) {
    expect(servicesLostOn(listed, { kind: 'host', value })).toEqual([web]);
    registry.drain(everyService, { kind: 'host', value });
  }
  expect(registry.pass(5)).toEqual([]);
});

it.each([20, 1_200])('a service that was lost in one zone %d s ago ends by the drain of that zone', (seconds) => {
  const registry = new ScannedRegistry();
  for (const id of ['web-6', 'web-7']) registry.lose(id, '', 1, 'eu-b');
  registry.drain(everyService, { kind: 'zone', value: 'eu-a' });
  const listed = { problems: registry.pass(seconds) } as unknown as ProblemsListed;
  const zone = { kind: 'zone', value: 'eu-b' } as const;
  expect(servicesLostOn(listed, zone)).toEqual([web]);
  registry.drain(everyService, zone);
  expect(registry.pass(5)).toEqual([]);
});

it.each([20, 1_200])('the loss of an exempt service %d s ago is planned only once the drain is repeated', (seconds) => {
  const registry = new ScannedRegistry();
  const host = { kind: 'host', value: '10.0.0.6' } as const;
  registry.drain(everyService, host);
  registry.exempt(web, host.value);
  registry.lose('web-6');
  expect(registry.pass(seconds)).toMatchObject([{ kind: 'service-down' }]);
  registry.drain(everyService, host);
  expect(registry.pass(5)).toEqual([]);
});

it('says how to retire a service whose hosts are forgotten', () => {
  const registry = new ScannedRegistry();
  for (const id of ['web-6', 'web-7']) registry.lose(id);
  expect(registry.pass(1_200)).toMatchObject([{ next: expect.stringContaining('`rollcall drain web --all --force`') }]);
  registry.drain(web, { kind: 'all', value: '' });
  expect(registry.pass(5)).toEqual([]);
});

it('the summary of a service that is down leaves out its instances', () => {
  const registry = new ScannedRegistry();
  registry.lose('web-1', 'its command exited with 1');
  registry.pass(20);
  expect(summaryOf(registry.listed).services).toMatchObject([{ kinds: ['service-down'] }]);
});

it("a restart of a lost instance's peer replaces nothing", () => {
  const registry = new ScannedRegistry();
  registry.pass(600);
  registry.lose('web-3');
  registry.register('web-2');
  registry.lose('web-4');
  registry.pass(200);
  const nowMs = registry.clock.wallMs();
  registry.events.departures.set({ ...web, id: '' }, nowMs, () => ({
    all: [{ version: 'v1', startMs: 1, leftMs: nowMs }],
  }));
  registry.register('web-1');
  expect(registry.pass(20)).toMatchObject([{ kind: 'instances-down', instances: 1 }]);
  registry.register('web-5');
  expect(registry.pass(5)).toEqual([]);
});

it.each([20, 1_200])('many services that were lost with their host %i s ago are one problem', (seconds) => {
  const registry = new ScannedRegistry();
  for (const service of 'abcde') registry.lose(`${service}-6`);
  const problems = registry.pass(seconds);
  expect(problems).toMatchObject([
    { severity: 'critical', title: 'host 10.0.0.6: 5 services have lost all instances' },
  ]);
  expect(servicesLostOn({ problems } as unknown as ProblemsListed, { kind: 'host', value: '10.0.0.6' })).toHaveLength(
    5,
  );
});

it('a new instance that has crashed is not the successor of a restarted peer', () => {
  const registry = new ScannedRegistry();
  registry.register('web-2');
  registry.pass(600);
  registry.lose('web-3', 'its command exited with 1', registry.clock.wallMs() - 3_000);
  registry.pass(15);
  const nowMs = registry.clock.wallMs();
  registry.events.departures.set({ ...web, id: '' }, nowMs, () => ({
    all: [{ version: 'v1', startMs: 1, leftMs: nowMs }],
  }));
  registry.register('web-1');
  expect(registry.pass(20)).toMatchObject([{ kind: 'instances-down', instances: 1 }]);
});
