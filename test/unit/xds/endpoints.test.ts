import { expect, it } from 'vitest';
import type { Candidate } from '../../../src/registry/routing/candidate.ts';
import { callableSet } from '../../../src/domain/routing/callable-set.ts';
import { assignmentOf, usableInstances } from '../../../src/frontends/xds/endpoints.ts';
import { clusterOfName } from '../../../src/frontends/xds/names.ts';
import { envoyType, type XdsResource } from '../../kit/doubles/xds-client.ts';

const hosts: Readonly<Record<string, readonly string[]>> = { unknown: [], pair: ['10.0.0.1', '10.0.0.2', 'fd00::1'] };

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
  const set = { set: callableSet(all) };
  const { omitted, usable } = usableInstances(set, { of: (host) => ({ addresses: hosts[host] ?? [host] }) }, true);
  const leftOut = [...omitted.keys()].map((id) => `without ${id}`);
  const type = envoyType('envoy.config.endpoint.v3.ClusterLoadAssignment');
  const { endpoints = [] }: XdsResource = type.toObject(
    type.decode(assignmentOf(usable, set, { isEnvoy: true, zone })),
  );
  const localities = endpoints.map(({ lbEndpoints, loadBalancingWeight: { value }, priority = 0 }) => {
    const ports = lbEndpoints.map(({ endpoint }) => endpoint.address.socketAddress.portValue);
    const mark = lbEndpoints[0]?.healthStatus === 5 ? ' degraded' : '';
    return `${priority}${mark}: ${ports.join()} = ${Math.round(value / 10_000)}`;
  });
  return [...localities.sort(), ...leftOut];
}

const v2 = (percent: number) => ({ version: 'v2', route: { percent, named: true } });
const rest = (percent: number) => ({ version: 'v1', route: { percent, named: false } });

it('instance weights become locality weights', () => {
  expect(sent('', {}, {}, { weight: 600 })).toEqual(['0: 1,2 = 25', '0: 3 = 75']);
  expect(sent('', {}, { weight: 0 })).toEqual(['0 degraded: 2 = 100', '0: 1 = 100']);
});

it('calls stay in their zone, until it has lost too much capacity', () => {
  const [a, b] = [{ zone: 'a' }, { zone: 'b' }];
  expect(sent('a', a, b)).toEqual(['0: 1 = 100', '1: 2 = 100']);
  expect(sent('a', a, { ...a, drained: true }, b)).toEqual(['0: 1 = 70', '0: 3 = 30']);
  expect(sent('c', a, b)).toEqual(['0: 1 = 50', '0: 2 = 50']);
});

it('under a route, a version prefers the zone only if it can lose a machine there', () => {
  const zones = [...['a', 'b', 'c'].map((zone) => ({ ...rest(99), zone })), { ...v2(1), zone: 'b' }];
  expect(sent('a', ...zones)).toEqual(['0: 1,2,3 = 99', '0: 4 = 1']);
  const second = { ...rest(99), zone: 'a', address: '10.0.0.2' };
  expect(sent('a', ...zones, second)).toEqual(['0: 1,5 = 99', '0: 4 = 1', '1: 2,3 = 100']);
});

it('a version without a share has no priority of its own, which retries would move to', () => {
  expect(sent('', rest(100), v2(0))).toEqual(['0 degraded: 2 = 100', '0: 1 = 100']);
  const zones = ['a', 'b'].map((zone) => ({ ...rest(100), zone }));
  expect(sent('a', ...zones, v2(0))).toEqual(['0: 1 = 100', '1 degraded: 3 = 100', '1: 2 = 100']);
});

it('omits only the instances that a client would reject, or call without their TLS', () => {
  expect(sent('', { address: 'unknown' }, {})).toEqual(['0: 2 = 100', 'without i1']);
  expect(sent('', { protocol: 'https' }, {})).toEqual(['0: 2 = 100', 'without i1']);
  expect(sent('', { address: 'fd00::1' }, { address: 'FD00:0::1', port: 1 })).toEqual(['0: 1 = 100']);
  // Its successor is still starting.
  expect(sent('', {}, { port: 1, status: 1 }, {})).toEqual(['0: 3 = 100']);
});

it('the addresses of a host name divide its share, and none is sent twice', () => {
  expect(sent('', {}, { address: 'pair' })).toEqual(['0: 1 = 50', '0: 2,2 = 50']);
  expect(sent('', {}, { address: 'pair', port: 1 })).toEqual(['0: 1,1 = 100']);
});

it.each([
  ['web', { namespace: 'default', service: 'web', calls: '' }],
  ['web@http#plain1f', { service: 'web', isPlaintext: true }],
  ['web@http', { service: 'web', isPlaintext: false }],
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
