import { expect, it } from 'vitest';
import { type EntryOptions, isDnsName, serviceEntry } from '../../../src/cli/sync/service-entry.ts';
import type { RoutedEndpoint } from '../../../src/client/traffic/traffic-types.ts';

interface Entry {
  metadata: { name: string };
  spec: { hosts: string[]; ports: object[]; endpoints: { weight: number; locality?: string }[] };
}

function exported(given: Partial<RoutedEndpoint>[], options: EntryOptions = {}, service = 'web') {
  const usual = { address: '10.0.0.1', port: 5_432, protocol: 'http', name: 'main', zone: '', version: '' };
  const endpoints = given.map((each, i) => ({ id: `${i}`, weight: 100, priority: 0, share: 0, ...usual, ...each }));
  const warnings: string[] = [];
  const source = { namespace: 'default', service, endpoints, instances: [{ id: 'placed', region: 'eu' }] };
  return { ...(serviceEntry(source, options, (text) => warnings.push(text)) as Entry), warnings };
}

it.each([
  ['no route', [{ share: 250_000 }, { share: 750_000, weight: 300 }], [100, 300]],
  ['a route', [{ share: 900_000 }, { share: 100_000, weight: 300 }], [900_000, 100_000]],
  ['a route of 0', [{ share: 1_000_000 }, { share: 1_000_000, priority: 2 }], [100]],
  ['only a weight of 0', [{ share: 1_000_000, weight: 0 }], [1]],
  ['an older member', [{}, { weight: 0 }], [100]],
])('weights with %s', (_, endpoints, weights) => {
  expect(exported(endpoints).spec.endpoints.map(({ weight }) => weight)).toEqual(weights);
});

it.each([
  ['ws', 'HTTP', 80],
  ['h2c', 'HTTP2', 80],
  ['https', 'HTTPS', 443],
  ['postgres', 'TCP', 5_432],
  ['mongo', 'MONGO', 5_432],
])('%s becomes %s on port %d', (given, protocol, number) => {
  expect(exported([{ protocol: given }]).spec.ports).toMatchObject([{ protocol, number }]);
});

it.each([
  ['tcp', 'HTTP'],
  ['h2c', 'TCP'],
])('an HTTP service keeps its port beside an instance with %s', (other, protocol) => {
  expect(exported([{ protocol: other }, {}]).spec.ports).toMatchObject([{ protocol, number: 80 }]);
});

it('rejects UDP', () => {
  expect(() => exported([{}, { protocol: 'udp' }])).toThrow('only TCP');
});

it('gives TCP without a common port the port 80, and warns', () => {
  const tcp = [{ protocol: 'tcp' }, { protocol: 'tcp', port: 1 }];
  expect(exported(tcp, { address: '240.1.0.1' })).toMatchObject({
    spec: { ports: [{ number: 80 }] },
    warnings: [expect.stringContaining('different TCP ports')],
  });
  expect(exported(tcp, { port: 7, address: '240.1.0.1' })).toMatchObject({
    spec: { addresses: ['240.1.0.1'], ports: [{ number: 7 }] },
    warnings: [],
  });
});

it.each([
  ['--address', [{ protocol: 'tcp' }]],
  ['different protocols', [{ protocol: 'grpc' }, {}]],
  ['proxyless gRPC', [{ address: 'web.example.com' }]],
  ['ignore any route', [{ version: 'v2' }, {}]],
  ['ROUND_ROBIN', [{ share: 900_000 }, { share: 100_000 }]],
  ['version of 1 is not a valid label', [{ version: '2.0.0+5' }, { version: '2 beta' }]],
  ['loopback', [{ address: '127.0.0.1' }]],
  ['different names', [{ name: 'metrics' }, {}]],
  ['--region', [{ zone: 'a' }]],
  ['left out', [{ zone: 'rack 1' }]],
])('warns with "%s"', (text, endpoints) => {
  expect(exported(endpoints).warnings.join()).toContain(text);
});

it('keeps each zone', () => {
  const endpoints = [{ zone: 'a' }, { zone: 'us/b', cluster: 'us' }, {}, { id: 'placed', zone: 'c' }];
  const localities = (options: EntryOptions) =>
    exported(endpoints, options).spec.endpoints.map((each) => each.locality);
  expect(localities({})).toEqual(['unknown/a', 'us/b', undefined, 'eu/c']);
  expect(localities({ region: 'r' })).toEqual(['r/a', 'us/b', 'r', 'eu/c']);
});

it('gives unusual services valid and distinct names', () => {
  const services = ['tail', 'tail_', 'tail__', '_tail', 'a..b', 'a'.repeat(70), 'a'.repeat(71)];
  const names = services.map((service) => exported([{}], {}, service).metadata.name);
  expect(new Set(names.filter(isDnsName)).size).toBe(services.length);
});
