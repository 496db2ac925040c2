import { expect, it } from 'vitest';
import type { ChangeJson, ServiceCount } from '../../../src/ui/data/model.ts';
import { callProblems, expiredHosts, groupedProblems, healthOf } from '../../../src/ui/data/problems.ts';

const web = { namespace: 'default', service: 'web' };
const counts = (callable: number, failing: number) => ({
  registered: callable + failing,
  callable,
  failing,
  drained: 0,
});
const titles = (problems: readonly { title: string }[]): string[] => problems.map(({ title }) => title);

function failingOn(service: string, ...hosts: string[]): ServiceCount {
  const failures = hosts.map((host) => ({ host, zone: host.slice(0, 1), failure: 2, instances: 1 }));
  return { ...web, service, ...counts(1, hosts.length), degraded: false, versions: [], failures };
}

it('groups the hosts of a failing zone, and keeps failures that it does not explain', () => {
  const services = healthOf([failingOn('web', 'a1', 'a2'), failingOn('db', 'a1', 'a2', 'b1')], []);
  const hosts = ['a1', 'a2'].map((host) => ({ host, zone: 'a', services: 2, ...counts(0, 2) }));
  const zones = [{ zone: 'a', hosts: 2, ...counts(0, 4) }];
  expect(titles(groupedProblems(services, { hosts, zones, total: 3 }))).toEqual([
    'Zone a: 4 of 4 instances fail',
    'db has failing instances',
  ]);
});

it.each([
  [0, 2, []],
  [0, 5, ['Version v2 of web fails 50% of its calls']],
  [495, 5, ['web fails 50% of its calls']],
])('judges %i errors in 990 calls to v1, and %i in 10 calls to v2', (ofOld, ofNew, expected) => {
  const version = (name: string, calls: number, errors: number) => {
    return {
      ...web,
      version: name,
      spanMs: '60000',
      steps: [],
      total: { calls: `${calls}`, errors: `${errors}`, totalUs: '0' },
    };
  };
  expect(titles(callProblems(web, [version('v1', 990, ofOld), version('v2', 10, ofNew)]))).toEqual(expected);
});

it('names a host whose leases have expired, until it returns or 15 minutes pass', () => {
  const instance = { spec: { endpoints: [{ address: 'h' }] } };
  const change = (service: string) => ({ revision: '1', timeMs: '0', key: { ...web, service, id: 'a' } });
  const removal = { kind: 'CHANGE_KIND_REMOVED', cause: 'REMOVAL_CAUSE_LEASE_EXPIRED', removedInstance: instance };
  const expired = ['web', 'db'].map((service): ChangeJson => ({ ...change(service), ...removal }));
  expect(titles(expiredHosts(expired, 1))).toEqual(['Host h: 2 instances expired']);
  expect(expiredHosts(expired, 900_000)).toEqual([]);
  expect(expiredHosts([{ ...change('web'), kind: 'CHANGE_KIND_REGISTERED', instance }, ...expired], 1)).toEqual([]);
});
