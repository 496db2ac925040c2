import { expect, it } from 'vitest';
import type { Candidate } from '../../../src/registry/api/traffic/candidate.ts';
import { callableSet } from '../../../src/base/instances/callable-set.ts';
import { assignmentOf, usableInstances } from '../../../src/frontends/xds/endpoints.ts';
import { clusterOfName } from '../../../src/frontends/xds/names.ts';
import { envoyType, type XdsResource } from '../../kit/doubles/xds-client.ts';

/** Each locality as `priority: ports = percent`, and who was left out. */
function sent(zone: string, ...given: readonly Partial<Candidate>[]): readonly string[] {
  const usual = { name: 'main', protocol: 'grpc', address: '10.0.0.1', weight: 100, zone: '', version: '' };
  const all = given.map((own, i): Candidate => {
    return {
      ...usual,
      id: `i${i + 1}`,
      port: i + 1,
      incarnation: i + 1,
      status: 0,
      failure: 0,
      drained: false,
      ...own,
    };
  });
  const leftOut: string[] = [];
  const set = { set: callableSet(all), all, registered: all.length, callable: 0, revision: 1 };
  const usable = usableInstances(set, ({ id }) => leftOut.push(`without ${id}`));
  const type = envoyType('envoy.config.endpoint.v3.ClusterLoadAssignment');
  const { endpoints = [] }: XdsResource = type.toObject(
    type.decode(assignmentOf(usable, set, { isEnvoy: true, zone })),
  );
  const localities = endpoints.map(({ lbEndpoints, loadBalancingWeight: { value }, priority = 0 }) => {
    const ports = lbEndpoints.map(({ endpoint }) => endpoint.address.socketAddress.portValue);
    return `${priority}: ${ports.join()} = ${Math.round(value / 10_000)}`;
  });
  return [...localities.sort(), ...leftOut];
}

const v2 = (percent: number) => ({ version: 'v2', route: { percent, named: true } });
const rest = (percent: number) => ({ version: 'v1', route: { percent, named: false } });

it('instance weights become locality weights', () => {
  expect(sent('', {}, {}, { weight: 600 })).toEqual(['0: 1,2 = 25', '0: 3 = 75']);
  expect(sent('', {}, { weight: 0 })).toEqual(['0: 1 = 100', '1: 2 = 50']);
});

it('calls stay in their zone, until too much of it is missing', () => {
  const [a, b] = [{ zone: 'a' }, { zone: 'b' }];
  expect(sent('a', a, b)).toEqual(['0: 1 = 100', '1: 2 = 50']);
  expect(sent('a', a, { ...a, drained: true }, b)).toEqual(['0: 1 = 70', '0: 3 = 30']);
  expect(sent('c', a, b)).toEqual(['0: 1 = 50', '0: 2 = 50']);
});

it('a version gets its share from every zone, and a share of 0 has the lowest priority', () => {
  const zones = [
    { ...rest(90), zone: 'a' },
    { ...rest(90), zone: 'b' },
    { ...v2(10), zone: 'b' },
  ];
  expect(sent('a', ...zones)).toEqual(['0: 1 = 90', '0: 3 = 10', '1: 2 = 45']);
  expect(sent('', rest(100), v2(0))).toEqual(['0: 1 = 100', '1: 2 = 50']);
});

it('omits only the instances that a client would reject', () => {
  expect(sent('', { address: 'web.example.com' }, {})).toEqual(['0: 2 = 100', 'without i1']);
  const twice = [{ address: 'fd00::1' }, { address: 'FD00:0::1', port: 1 }];
  expect(sent('', ...twice)).toEqual(['0: 1 = 100', 'without i1']);
  // Its successor is still starting.
  expect(sent('', {}, { port: 1, status: 1 }, {})).toEqual(['0: 3 = 100', 'without i1']);
});

it.each([
  ['web', { namespace: 'default', service: 'web', calls: '' }],
  ['v1.web@http', { service: 'v1.web', tag: '', calls: 'http' }],
  ['shop/web@grpc#1f', { namespace: 'shop', service: 'web', calls: 'grpc' }],
  ['v1.Web.service.consul:80', { service: 'web', tag: 'v1' }],
  ['web.service.shop.ns.eu.dc.consul', { namespace: 'shop', service: 'web', cluster: 'eu' }],
  ['v1.web.shop.svc.cluster.local', { namespace: 'shop', service: 'v1.web', tag: '' }],
  ['_admin._tcp.web.shop.svc', { namespace: 'shop', service: 'web', endpoint: 'admin' }],
  ['default/web.service.consul', { service: 'web.service.consul' }],
])('parses the resource name %s', (name, meant) => {
  expect(clusterOfName(name)).toMatchObject(meant);
});

it.each(['', 'a/b/c', 'web@tcp', 'wéb', 's'.repeat(129)])('rejects the name %j', (name) => {
  expect(clusterOfName(name)).toBeUndefined();
});
