// The trace data that callers and the collector receive from the gateway.
import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';
import { Collector } from '../../kit/support/tracing/collector.ts';

const token = { 'rollcall-token': 'secret' };
const cluster = await startCluster();
const client = cluster.client();
const collector = await Collector.start();
const closed = await closedPort();
const web = await serveHttp(({ headers }, response) => response.end(headers['traceparent']));
for (const [service, port] of Object.entries({ dead: closed, web })) {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
  await client.register({ instance: { service, id: `${service}-1`, endpoints }, lifetime: { persistent: true } });
}
const settings = {
  anonymous: true,
  callers: { shop: { tokenFile: cluster.scratch.write('token', 'secret') } },
  services: { web: {}, dead: {} },
  tracing: { endpoint: collector.url, samplePercent: 0 },
};
const whole = await startGateway(cluster.servers, settings);
await until(async () => (await fetch(`${whole.url}/web/`)).ok);
await until(async () => (await client.map()).arrows.some(({ caller }) => caller === 'default/gateway'));

function traceOf(letter: string): { readonly id: string; readonly traceparent: string } {
  return { id: letter.repeat(32), traceparent: `00-${letter.repeat(32)}-${'1'.repeat(16)}-01` };
}

function spanIn(trace: string) {
  return until(() => collector.spans.find((span) => span.trace === trace));
}

it('honours the sampling decision only of callers with a token', async () => {
  const [stranger, known] = [traceOf('a'), traceOf('b')];
  const sent = async (headers: Record<string, string>) =>
    (await fetch(`${whole.url}/web/users/7?key=hidden`, { headers })).text();
  expect(await sent({ traceparent: stranger.traceparent })).toMatch(new RegExp(`^00-${stranger.id}-\\w+-00$`));
  const passed = await sent({ traceparent: known.traceparent, ...token });
  const span = await spanIn(known.id);
  expect(passed).toBe(`00-${known.id}-${span.id}-01`);
  expect(span).toMatchObject({ name: 'GET /web/*', attributes: { 'rollcall.caller': 'shop' } });
  expect(JSON.stringify(collector.spans)).not.toMatch(new RegExp(`${stranger.id}|users|hidden|secret`));
});

it('returns the instance and reason to callers with a token, and the trace id to others', async () => {
  const reason = `instance dead-1 of dead at 127.0.0.1:${closed}: nothing listens at its port (ECONNREFUSED); compare`;
  const problemWith = async (headers: Record<string, string>) =>
    (await (await fetch(`${whole.url}/dead/`, { headers })).json()) as { detail: string; traceId: string };
  const { id, traceparent } = traceOf('c');
  const told = { status: 502, detail: expect.stringContaining(reason), traceId: id };
  expect(await problemWith({ traceparent, ...token })).toMatchObject(told);
  expect((await spanIn(id)).attributes).toMatchObject({
    'error.type': 'ECONNREFUSED',
    'rollcall.instance.id': 'dead-1',
  });
  const { detail, traceId } = await problemWith({});
  expect(detail).toBe(
    `the call to dead has failed; the log of the gateway has the reason under the trace id ${traceId}`,
  );
  expect(whole.reports.find((each) => each.traceId === traceId)?.problem).toContain(reason);
});

it.each(['/dispatch?name=dead', '/aggregate?name=dead&key=id'])(
  '%s shows the address of a failed instance only to a caller with a token',
  async (path) => {
    const textWith = async (headers: Record<string, string>) => (await fetch(whole.url + path, { headers })).text();
    const address = `127.0.0.1:${closed}`;
    expect(await textWith(token)).toContain(address);
    const text = await textWith({});
    expect(text).toContain('ECONNREFUSED');
    expect(text).not.toContain('127.0.0.1');
    const traceId = /trace id (\w{32})/.exec(text)?.[1] ?? 'none';
    expect(whole.reports.find((each) => each.traceId === traceId)?.problem).toContain(address);
  },
);

it('records a call over gRPC', async () => {
  const channel = new Client(whole.url.slice('http://'.length), credentials.createInsecure());
  onTestFinished(() => channel.close());
  const { id, traceparent } = traceOf('d');
  const metadata = new Metadata();
  for (const pair of Object.entries({ traceparent, 'rollcall-service': 'dead', ...token })) metadata.set(...pair);
  const same = (bytes: Buffer): Buffer => bytes;
  const error = await new Promise<ServiceError | null>((resolve) =>
    channel.makeUnaryRequest('/a.B/C', same, same, Buffer.alloc(0), metadata, resolve),
  );
  expect(error?.details).toContain('instance dead-1 of dead');
  expect(await spanIn(id)).toMatchObject({ name: 'dead', attributes: { 'rpc.status_code': 'UNAVAILABLE' } });
});
