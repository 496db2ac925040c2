import { expect, it } from 'vitest';
import { protocolOf } from '../../../src/sync/registries/kubernetes/kubernetes-ports.ts';
import type { Copy, Original } from '../../../src/sync/connector.ts';
import { mockKubernetes, type Stored } from '../../kit/support/sync/mock-kubernetes.ts';

const { signal } = new AbortController();

function original(id: string, address = '10.0.0.1', status: Original['status'] = 'up'): Original {
  return { id, status, zone: 'a', endpoints: [{ name: 'main', protocol: 'http', address, port: 8_080 }] };
}

it('creates a Service without a selector, changes its slices, and reads back what it wrote', async () => {
  const { copyOf, objects, target } = await mockKubernetes();
  await target.write([copyOf('web', original('1'))], signal);
  const drained = copyOf('web', original('1', '10.0.0.1', 'down'));
  expect(await target.write([drained], signal)).toEqual([]);
  expect(await target.read(signal)).toEqual([drained]);
  expect([...objects.values()]).toMatchObject([
    { kind: 'Service', spec: { ports: [{ name: 'main', port: 8_080, appProtocol: 'http' }] } },
    { kind: 'EndpointSlice', endpoints: [{ conditions: { ready: false, serving: false }, zone: 'a' }] },
  ]);
  await target.remove([drained], signal);
  expect([...objects.keys()]).toEqual(['services/web']);
});

it("uses the Service's port name, and deletes only its own Services", async () => {
  const { copyOf, objects, target } = await mockKubernetes({ web: { ports: [{ name: 'public' }] } });
  const copies = [copyOf('web', original('1')), copyOf('db', original('1'))];
  await target.write(copies, signal);
  expect(objects.get(`endpointslices/${copies[0]?.id}`)).toMatchObject({ ports: [{ name: 'public' }] });
  await target.remove(copies, signal);
  await target.clear(signal);
  expect([...objects.keys()]).toEqual(['services/web']);
});

it('never writes to a Service with a selector, even a new one', async () => {
  const { copyOf, objects, put, target } = await mockKubernetes({ web: { selector: { app: 'web' } } });
  const rejection = { reason: expect.stringContaining('has a selector') };
  expect(copyOf('web', original('1'))).toMatchObject(rejection);
  put('services', { metadata: { name: 'db' }, spec: { selector: { app: 'db' } } });
  expect(await target.write([copyOf('db', original('1'))], signal)).toMatchObject([rejection]);
  expect([...objects.keys()]).toEqual(['services/web', 'services/db']);
});

it('skips instances that Kubernetes cannot represent, and writes the rest', async () => {
  const { copyOf, target } = await mockKubernetes();
  expect(copyOf('a_b', original('1'))).toMatchObject({ reason: expect.stringContaining('rename') });
  expect(copyOf('web', original('1', 'db.example.com'))).toMatchObject({
    reason: expect.stringContaining('host name'),
    isIntended: true,
  });
  const copies = [copyOf('web', original('1', '127.0.0.1')), copyOf('web', original('2'))];
  expect(await target.write(copies, signal)).toEqual([
    { copy: copies[0], reason: expect.stringContaining('loopback') },
  ]);
  expect(await target.read(signal)).toEqual([copies[1]]);
});

it('leaves out only the Service that exceeds a quota', async () => {
  const { copyOf, target } = await mockKubernetes();
  const copies = [copyOf('over-quota', original('1')), copyOf('web', original('1'))];
  expect(await target.write(copies, signal)).toEqual([
    { copy: copies[0], reason: 'Kubernetes rejects it: exceeded quota' },
  ]);
  expect(await target.read(signal)).toEqual([copies[1]]);
});

// A port is NAME>TARGET, and an endpoint NAME:PROTOCOL:PORT.
it.each([
  ['http>8080 metrics>9090', 'main:http:1', 'http=1'],
  ['http-metrics>9090 http-api>8080', 'main:http:1', 'http-api=1'],
  ['metrics>9090 redis>6379', 'main:tcp:1 metrics:http:2', 'metrics=2 redis=1'],
  ['http>80 grpc>90', 'main:grpc:1 rest:http:2', 'grpc=1 http=2'],
  ['client>2181 peer>2888', 'a:tcp:2888 b:tcp:2181', 'client=2181 peer=2888'],
  ['a>web b>other', 'web:tcp:1 more:tcp:2', 'a=1 more=2'],
  ['http>8080 legacy>8080', 'main:http:1', 'http=1 legacy=1'],
  ['client>2181 peer>2888', 'main:tcp:1', 'it serves no port'],
  ['dns>53', 'dns:udp:53', 'it serves no port'],
])('the ports %s and the endpoints %s give: %s', async (wanted, given, expected) => {
  const split = (text: string): string[][] => text.split(' ').map((each) => each.split(/[>:]/));
  const ports = split(wanted).map(([name, to]) => ({ name, targetPort: Number(to) || to }));
  const endpoints = split(given).map(([name = '', protocol = '', port]) => ({
    name,
    protocol,
    address: '10.0.0.1',
    port: Number(port),
  }));
  const copy = (await mockKubernetes({ web: { ports } })).target.copyOf('web', { ...original('1'), endpoints });
  const portsOf = ({ content }: Copy): string[] =>
    (JSON.parse(content) as { ports: { name: string; port: number }[] }).ports.map(
      ({ name, port }) => `${name}=${port}`,
    );
  expect('reason' in copy ? copy.reason.split(' of ')[0] : portsOf(copy).sort().join(' ')).toBe(expected);
});

it('creates a Service with the configured port and the family of its instance', async () => {
  const { copyOf, objects, target } = await mockKubernetes({}, { ports: { web: 80, '*': 81 } });
  await target.write([copyOf('web', original('1', 'fd00::1')), copyOf('db', original('1'))], signal);
  expect(objects.get('services/web')?.spec).toMatchObject({ ipFamilies: ['IPv6'], ports: [{ port: 80 }] });
  expect(objects.get('services/db')?.spec).toMatchObject({ ipFamilies: ['IPv4'], ports: [{ port: 81 }] });
  await target.read(signal);
  expect(copyOf('web', original('2'))).toMatchObject({ reason: expect.stringContaining('no IPv4 address') });
});

it('swaps two ports if the second has the configured number', async () => {
  const { copyOf, objects, target } = await mockKubernetes({}, { ports: { '*': 80 } });
  const endpoints = [9_000, 80].map((port, i) => ({ name: `p${i}`, protocol: 'http', address: '10.0.0.1', port }));
  await target.write([copyOf('web', { ...original('1'), endpoints })], signal);
  expect(objects.get('services/web')?.spec).toMatchObject({ ports: [{ port: 80 }, { port: 9_000 }] });
});

it.each([
  ['https', 1],
  ['grpc', 1],
  ['ws', 0],
  ['tcp', 0],
])('a copy with %s behind an HTTP port has %d warnings', async (protocol, count) => {
  const { copyOf, target } = await mockKubernetes({ web: { ports: [{ name: 'main', appProtocol: 'http' }] } });
  await target.write(
    [copyOf('web', { ...original('1'), endpoints: [{ name: 'main', protocol, address: '10.0.0.1', port: 1 }] })],
    signal,
  );
  expect(target.warnings).toHaveLength(count);
});

it('warns of ready instances at one IP address', async () => {
  const { copyOf, target } = await mockKubernetes();
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 1 }];
  await target.write([copyOf('web', original('1')), copyOf('web', { ...original('2'), endpoints })], signal);
  expect(target.warnings).toEqual([expect.stringContaining('instances of web share an IP address')]);
});

it('warns of an endpoint at a second address', async () => {
  const { copyOf, target } = await mockKubernetes();
  const endpoints = [1, 2].map((i) => ({ name: `port-${i}`, protocol: 'http', address: `10.0.0.${i}`, port: i }));
  await target.write([copyOf('web', { ...original('1'), endpoints })], signal);
  expect(target.warnings).toEqual([expect.stringContaining('at a second address')]);
});

it('reads the protocol from the port names of Istio', () => {
  const named = (name: string) => protocolOf({ name, appProtocol: '', protocol: '', port: 1 });
  expect(['grpc-web', 'grpc-website', 'http2-api'].map(named)).toEqual(['http', 'grpc', 'http2']);
});

it('declares gRPC in a new Service as both Istio and Linkerd understand it', async () => {
  const { copyOf, objects, target } = await mockKubernetes();
  const endpoints = [{ name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 1 }];
  await target.write([copyOf('web', { ...original('1'), endpoints })], signal);
  expect(objects.get('services/web')?.spec).toMatchObject({ ports: [{ appProtocol: 'kubernetes.io/h2c' }] });
});

it("adds nothing to the API server's Service", async () => {
  const { copyOf, put, target } = await mockKubernetes();
  put('services', { metadata: { name: 'kubernetes', labels: { component: 'apiserver' } }, spec: {} });
  const rejected = await target.write([copyOf('kubernetes', original('1'))], signal);
  expect(rejected).toMatchObject([{ reason: expect.stringContaining('its API server') }]);
});

it('keeps its copies after the selector has returned, until a pod is ready', async () => {
  const { copyOf, put, target } = await mockKubernetes();
  const copy = copyOf('web', original('1'));
  await target.write([copy], signal);
  put('services', { metadata: { name: 'web' }, spec: { selector: { app: 'web' } } });
  await target.read(signal);
  expect(copyOf('web', original('1'))).toEqual(copy);
  put('endpointslices', { ...(JSON.parse(copy.content) as Stored), metadata: { name: 'web-pods' } });
  await target.read(signal);
  expect(copyOf('web', original('1'))).toMatchObject({ reason: expect.stringContaining('has a selector') });
});
