import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { decode, encode, type Packet } from 'dns-packet';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { parseNetwork } from '../../../src/daemon/net/targets.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';
import { DnsServer } from '../../../src/frontends/dns/dns-server.ts';
import { type Query, readQuery } from '../../../src/frontends/dns/query.ts';
import { forwardLimits, UpstreamForwarder } from '../../../src/frontends/dns/upstream-forwarder.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { dataOf, queryOf, setUp, web } from './dns-setup.ts';

const host = '127.0.0.1';
const byUdp = { address: host, isTcp: false };
const read = (packet: Packet): Query => must(readQuery(encode(packet)), 'query');

function responseTo({ id, questions = [] }: Packet, data: string = '10.1.1.1'): Packet {
  return { type: 'response', id, questions, answers: questions.map(({ name }) => ({ type: 'A', name, data })) };
}

async function nameServer(respond: (query: Packet) => Packet[] | Promise<Packet[]> = (query) => [responseTo(query)]) {
  const [queries, responses]: [Packet[], Packet[]] = [[], []];
  const socket = createSocket('udp4').on('message', (bytes, from) => {
    queries.push(decode(bytes));
    void Promise.resolve(respond(decode(bytes))).then((packets) => {
      for (const packet of packets) socket.send(encode(packet), from.port, from.address);
      responses.push(...packets);
    });
  });
  await once(socket.bind(0, host), 'listening');
  cleanUp(() => void socket.close());
  return { port: socket.address().port, queries, responses };
}

async function memberWith(ports: readonly number[], ownPort: number = 0) {
  const { replica, responder } = setUp(1);
  const { clock } = replica;
  const nameServers = ports.map((port) => ({ host, port }));
  const forwarder = new UpstreamForwarder({ nameServers, clock, random: new SeededRandom(1) });
  const seen: string[] = [];
  const server = new DnsServer({
    responder,
    forwarder,
    clock,
    networks: [must(parseNetwork('0.0.0.0/0'), 'network')],
    queriesPerSecondMax: 1_000,
    onQuery: (outcome) => seen.push(outcome),
    onError: (error) => expect.fail(String(error)),
    quotas: new Quotas(),
  });
  const port = await server.start(host, ownPort);
  cleanUp(() => server.stop());
  const ask = async (query: Packet) => {
    const socket = createSocket('udp4');
    socket.send(encode(query), port, host);
    const [bytes] = (await once(socket, 'message')) as [Buffer];
    socket.close();
    return { rcode: '', bytes: bytes.length, ...decode(bytes) };
  };
  return { ask, clock, forwarder, seen };
}

describe('a member that forwards', () => {
  it('passes on only the queries for other names that ask for recursion', async () => {
    const upstream = await nameServer();
    const { ask } = await memberWith([upstream.port]);
    expect(await ask(queryOf('Shop.example', 'A', 4_096))).toMatchObject({
      id: 7,
      answers: [{ name: 'Shop.example', data: '10.1.1.1' }],
    });
    expect(dataOf(await ask(queryOf(web)))).toEqual(['10.0.0.0']);
    expect((await ask(queryOf('gone.service.consul'))).rcode).toBe('NXDOMAIN');
    expect((await ask({ ...queryOf('shop.example'), flags: 0 })).rcode).toBe('REFUSED');
    expect((await ask(queryOf('shop.example', 'AXFR'))).rcode).toBe('NOTIMP');
    await ask(queryOf('9.1.1.10.in-addr.arpa', 'PTR'));
    expect(upstream.queries).toMatchObject([
      { additionals: [{ udpPayloadSize: forwardLimits.udpBytesMax }] },
      { questions: [{ type: 'PTR' }] },
    ]);
  });

  it('serves no public address', async () => {
    const { forwarder } = await memberWith([1]);
    const accepts = (address: string): boolean => forwarder.accepts(read(queryOf('a.example')), { ...byUdp, address });
    expect(['172.18.0.2', '::ffff:10.0.0.1', 'fd00::2'].map(accepts)).not.toContain(false);
    expect(['198.51.100.7', '2001:db8::1', '2002:a00:1::1'].map(accepts)).not.toContain(true);
  });

  it('tries the next name server, and ignores responses to other queries', async () => {
    const refusing = await nameServer(({ id }) => [{ type: 'response', id, flags: 5 }]);
    const noisy = await nameServer((query) => [
      responseTo({ ...query, id: (query.id ?? 0) ^ 1 }, '10.6.6.6'),
      responseTo({ ...queryOf('evil.example'), id: query.id }, '10.6.6.6'),
      responseTo(query),
    ]);
    const { ask } = await memberWith([await closedPort(), refusing.port, noisy.port]);
    expect(dataOf(await ask(queryOf('shop.example')))).toEqual(['10.1.1.1']);
  });

  it('takes the late response of a name server while it tries the next', async () => {
    const next = await nameServer(() => []);
    const slow = await nameServer((query) => until(() => next.queries.length > 0).then(() => [responseTo(query)]));
    const { clock, forwarder } = await memberWith([slow.port, next.port]);
    const result = forwarder.forward(read(queryOf('shop.example')), byUdp);
    await until(() => slow.queries.length > 0);
    expect(next.queries).toEqual([]);
    clock.advance(forwardLimits.waitMsMax / 2);
    expect((await result)?.code).toBe('NOERROR');
  });

  it('keeps the order of the name servers after a late failure', async () => {
    const last = await nameServer();
    const second = await nameServer(() => []);
    const first = await nameServer(({ id }) =>
      until(() => second.queries.length > 0).then(() => [{ type: 'response', id, flags: 2 }]),
    );
    const { ask, clock, forwarder } = await memberWith([first.port, second.port, last.port]);
    const result = forwarder.forward(read(queryOf('shop.example')), byUdp);
    clock.advance(forwardLimits.waitMsMax / 3);
    await until(() => first.responses.length > 0);
    await ask(queryOf(web));
    await ask(queryOf(web));
    expect(last.queries).toEqual([]);
    clock.advance(forwardLimits.waitMsMax / 3);
    expect((await result)?.code).toBe('NOERROR');
  });

  it('forwards over TCP what came over TCP', async () => {
    const upstream = createServer((socket) => {
      socket.once('data', (bytes: Buffer) => {
        const response = encode(responseTo(decode(bytes.subarray(2))));
        socket.write(Buffer.of(0), () => socket.write(Buffer.concat([Buffer.of(response.length), response])));
      });
    });
    const { forwarder } = await memberWith([await listen(upstream)]);
    const result = await forwarder.forward(read(queryOf('shop.example')), { ...byUdp, isTcp: true });
    expect(decode(must(result, 'response').bytes)).toMatchObject({ id: 7, answers: [{ data: '10.1.1.1' }] });
  });

  it('fails without a loop if it is its own name server', async () => {
    const port = await closedPort();
    const { ask, clock, seen } = await memberWith([port], port);
    let rcode = '';
    void ask(queryOf('shop.example')).then((response) => (rcode = response.rcode));
    await ask(queryOf(web));
    await ask(queryOf(web));
    clock.advance(forwardLimits.waitMsMax);
    await until(() => rcode !== '', 'the response');
    expect([rcode, seen]).toEqual(['SERVFAIL', ['NOERROR', 'NOERROR', 'SERVFAIL', 'SERVFAIL']]);
  });

  it('limits the queries in flight', async () => {
    const { clock, forwarder } = await memberWith([(await nameServer(() => [])).port]);
    const forward = (i: number): Promise<unknown> => forwarder.forward(read(queryOf(`h${i}.example`)), byUdp);
    let ended = 0;
    const pending = Array.from({ length: forwardLimits.queriesMax }, (_, i) => forward(i).then(() => (ended += 1)));
    expect([await forward(-1), ended]).toEqual([undefined, 0]);
    clock.advance(forwardLimits.waitMsMax);
    await Promise.all(pending);
  });
});
