// dns-packet encodes the queries and decodes the responses, as an independent implementation.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import {
  type Answer,
  type DecodedPacket,
  decode,
  encode,
  type Packet,
  type RecordType,
  streamEncode,
} from 'dns-packet';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { type DnsResult, DnsResponder } from '../../../src/frontends/dns/responder.ts';
import { dnsLimits, DnsServer } from '../../../src/frontends/dns/dns-server.ts';
import { ResolverCacheTracker } from '../../../src/frontends/dns/resolver-cache-tracker.ts';
import { readQuery } from '../../../src/frontends/dns/query.ts';
import { parseNetwork } from '../../../src/daemon/net/targets.ts';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { caller, loneCluster, TrafficDouble } from '../../kit/doubles/traffic-double.ts';

type Reply = DecodedPacket & { readonly rcode: string; readonly bytes: number };
const web = 'web.service.consul';

function queryOf(name: string, type: RecordType = 'A', udpPayloadSize = 0): Packet {
  const additionals = udpPayloadSize === 0 ? [] : [{ type: 'OPT', name: '.', udpPayloadSize } as Answer];
  return { type: 'query', id: 7, flags: 0x100, questions: [{ name, type }], additionals };
}

function setUp(instances = 0) {
  const double = new TrafficDouble({ level: 8 });
  const { replica } = double;
  const nothing = (): void => undefined;
  const access = new Access({
    permissions,
    state: () => replica.state,
    administrators: [],
    wallMs: () => 1,
    onRefused: nothing,
    onChanged: nothing,
  });
  const given = new ResolverCacheTracker(() => replica.state, replica.clock, 5_000);
  const settings = { domains: ['consul', 'cluster.local', 'Example.Internal.'], ttlSeconds: 5 };
  const view = loneCluster(replica, access);
  const answerer = new DnsResponder({ ...settings, replica, view, given, random: new SeededRandom(1) });
  const add = (id: string, address: string, more: Parameters<TrafficDouble['register']>[1] = {}, port = 80): void =>
    double.register(id, { endpoints: [{ name: 'main', protocol: 'http', address, port }], ...more });
  for (let i = 0; i < instances; i++) add(`i${i}`, `10.0.${i >> 8}.${i & 0xff}`);
  const answer = (query: Buffer, isTcp = false): Buffer | undefined => {
    const read = readQuery(query);
    return read && (answerer.answer(read, { address: '127.0.0.1', isTcp }) as DnsResult).bytes;
  };
  const send = (query: Packet, isTcp = false): Reply => {
    const bytes = must(answer(encode(query), isTcp), 'answer');
    return { ...decode(bytes), bytes: bytes.length } as Reply;
  };
  const ask = (...query: Parameters<typeof queryOf>): Reply => send(queryOf(...query));
  return { add, answer, answerer, ask, double, given, replica, send };
}

const dataOf = ({ answers = [] }: Reply): unknown[] => answers.map((each) => ('data' in each ? each.data : undefined));

describe('names', () => {
  it.each([
    'WeB.SeRvIcE.CoNsUl',
    'web.service.dc1.consul',
    'BLUE.web.service.dc1.dc.consul',
    '_web._tcp.service.consul',
    '_web._blue.consul',
    'web.default.svc.cluster.local',
    '_main._tcp.web.default.svc.cluster.local',
    'web.example.internal',
    '0a000001.addr.consul',
  ])('%s resolves to the address', (name) => {
    const { add, ask } = setUp();
    add('a', '10.0.0.1', { tags: ['Blue'] });
    const reply = ask(name);
    expect(reply).toMatchObject({ id: 7, rcode: 'NOERROR', flag_aa: true, flag_rd: true, flag_ra: false });
    expect(reply).toMatchObject({ questions: [{ name }], answers: [{ name, ttl: 5, data: '10.0.0.1' }] });
  });

  it.each([
    ['db.service.consul', 'A', 'NXDOMAIN'],
    ['red.web.service.consul', 'A', 'NXDOMAIN'],
    ['web.service.elsewhere.consul', 'A', 'NXDOMAIN'],
    ['_admin._tcp.web.default.svc.cluster.local', 'SRV', 'NXDOMAIN'],
    // What a resolver tries with the search list of a pod.
    ['example.com.default.svc.cluster.local', 'A', 'NXDOMAIN'],
    [web, 'AAAA', 'NOERROR'],
    [web, 'TXT', 'NOERROR'],
    // Resolvers that query label by label must not get NXDOMAIN for these.
    ['consul', 'A', 'NOERROR'],
    ['service.consul', 'NS', 'NOERROR'],
    ['service.dc1.consul', 'A', 'NOERROR'],
    ['_tcp.service.consul', 'A', 'NOERROR'],
    ['default.svc.cluster.local', 'A', 'NOERROR'],
  ] as const)('%s %s returns %s with a negative caching TTL', (name, type, rcode) => {
    const zone = name.endsWith('consul') ? 'consul' : 'cluster.local';
    const authorities = [{ type: 'SOA', name: zone, ttl: 5, data: { mname: `ns.${zone}`, minimum: 5 } }];
    expect(setUp(1).ask(name, type)).toMatchObject({ rcode, flag_aa: true, answers: [], authorities });
  });

  it('in other domains, zone transfers and other opcodes are rejected', () => {
    const { ask, send } = setUp(1);
    expect(ask('example.com')).toMatchObject({ rcode: 'REFUSED', flag_aa: false, answers: [] });
    expect(ask('consul', 'AXFR').rcode).toBe('NOTIMP');
    expect(send({ ...queryOf(web), flags: 5 << 11 })).toMatchObject({ rcode: 'NOTIMP', opcode: 'UPDATE' });
    expect(send({ ...queryOf(web), questions: [] }).rcode).toBe('FORMERR');
    const newer = send({ ...queryOf(web), additionals: [{ type: 'OPT', name: '.', ednsVersion: 1 } as Answer] });
    expect(newer).toMatchObject({ answers: [], additionals: [{ type: 'OPT', extendedRcode: 1, ednsVersion: 0 }] });
  });
});

describe('records', () => {
  it('of type SRV include port, weight and the target address', () => {
    const { add, ask } = setUp();
    add('a', '10.0.0.1', { weight: 100 }, 81);
    add('b', 'fd00::1', { weight: 200 }, 82);
    add('c', 'web.example.com', { weight: 300 }, 83);
    add('spare', '10.0.0.9', { weight: 0 });
    const reply = ask(web, 'SRV');
    const v6 = 'fd000000000000000000000000000001.addr.consul';
    expect(new Set(dataOf(reply))).toEqual(
      new Set([
        { priority: 1, weight: 50, port: 81, target: '0a000001.addr.consul' },
        { priority: 1, weight: 100, port: 82, target: v6 },
        { priority: 1, weight: 150, port: 83, target: 'web.example.com' },
      ]),
    );
    expect(reply.additionals).toHaveLength(2);
    expect(reply.additionals).toContainEqual(expect.objectContaining({ type: 'AAAA', name: v6, data: 'fd00::1' }));
    expect([dataOf(ask(web)), dataOf(ask(web, 'AAAA')), dataOf(ask(v6, 'AAAA'))]).toEqual([
      ['10.0.0.1'],
      ['fd00::1'],
      ['fd00::1'],
    ]);
  });

  it('list each address once, and use a CNAME only if there is no address', () => {
    const { add, ask } = setUp();
    add('a', 'web.example.com');
    expect(ask(web).answers).toMatchObject([{ type: 'CNAME', data: 'web.example.com' }]);
    for (const port of [1, 2]) add(`p${port}`, '10.0.0.1', {}, port);
    expect(dataOf(ask(web))).toEqual(['10.0.0.1']);
  });

  it('follow drains, failing checks and routes', async () => {
    const { add, ask, double } = setUp();
    for (const id of [1, 2]) add(`i${id}`, `10.0.0.${id}`, { version: `v${id}` });
    const name = { namespace: 'default', service: 'web', reason: '' };
    const policy = { kind: 'route', shares: [{ version: 'v2', percent: 10 }], reviewAfterMs: 1 } as const;
    await double.api.setPolicy({ ...name, policy }, caller);
    const firsts = Array.from({ length: 1_000 }, () => dataOf(ask(web))[0]).filter((first) => first === '10.0.0.2');
    expect(Math.abs(firsts.length - 100)).toBeLessThan(30);
    await double.api.drain({ ...name, selector: { kind: 'id', value: 'i2' }, ttlMs: 0 }, caller);
    double.judge('i1', 1);
    expect(dataOf(ask(web))).toEqual(['10.0.0.1']);
  });

  it('are a subset that fits, and differ between responses', () => {
    const { ask, send } = setUp(1_200);
    const plain = ask(web);
    expect(plain).toMatchObject({ flag_tc: false, additionals: [], answers: { length: 29 } });
    expect(new Set([...dataOf(plain), ...dataOf(ask(web))]).size).toBeGreaterThan(50);
    expect(ask(web, 'A', 1_232)).toMatchObject({
      flag_tc: false,
      additionals: [{ type: 'OPT' }],
      answers: { length: 74 },
    });
    expect(ask(web, 'SRV')).toMatchObject({ flag_tc: false, answers: { length: 6 }, additionals: { length: 6 } });
    expect(ask(web, 'SRV', 1_232)).toMatchObject({ flag_tc: true, answers: { length: 16 } });
    for (const size of [100, 512, 700, 4_096, 65_000]) {
      expect(ask(web, 'SRV', size).bytes).toBeLessThanOrEqual(Math.min(8_192, Math.max(512, size)));
    }
    expect(send(queryOf(web), true).answers).toHaveLength(1_000);
    expect(send(queryOf(web, 'SRV'), true)).toMatchObject({ flag_tc: false, answers: { length: 935 } });
  });
});

it('a member without a leader serves known names, and returns SERVFAIL instead of NXDOMAIN', () => {
  const { ask, replica } = setUp(1);
  replica.stateAgeMs = 15_001;
  expect([ask(web).rcode, ask('db.service.consul').rcode]).toEqual(['NOERROR', 'SERVFAIL']);
});

it('queries use the permissions of dns, not of anonymous', () => {
  const { ask, replica } = setUp(1);
  const change = (command: AccessCommand) =>
    replica.driver.apply({ kind: 'change-table', table: accessTableName, command: encodeAccessCommand(command) });
  const role = { kind: 'put-role', name: 'r', rules: [{ verbs: ['read'], kind: 'service', name: '*' }] } as const;
  change({ kind: 'enforce', enforcement: 'on' });
  change({ ...role, identities: ['anonymous'] });
  expect(ask(web).rcode).toBe('REFUSED');
  change({ ...role, identities: ['dns'] });
  expect(ask(web).rcode).toBe('NOERROR');
});

it('a change counts as acknowledged once earlier responses have expired from caches', () => {
  const { add, ask, given, replica } = setUp(1);
  const known = (): number[] => given.progressOf('default', 'web').map((each) => each.acknowledgedRevision);
  expect(known()).toEqual([]);
  ask(web);
  add('b', '10.0.0.2');
  replica.clock.advance(4_999);
  ask(web);
  expect(known()).toEqual([1]);
  replica.clock.advance(1);
  expect(known()).toEqual([2]);
});

it('a corrupt query gets a well-formed response within the size limit, or none', () => {
  const { answer } = setUp(40);
  const whole = encode(queryOf('_web._tcp.service.consul', 'SRV', 600));
  const changes = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { maxLength: 3 });
  const property = fc.property(changes, fc.nat(4 * whole.length), (changed, length) => {
    const bytes = Buffer.from(whole);
    for (const [at, value] of changed) bytes[at] = value;
    const answered = answer(bytes.subarray(0, length));
    if (answered === undefined) return;
    expect(decode(answered).type).toBe('response');
    expect(decode.bytes).toBe(answered.length);
  });
  fc.assert(property, { seed: 1, numRuns: 10_000 });
});

describe('the server', () => {
  async function serve(network: string, queriesPerSecondMax = 100) {
    const { answerer, replica } = setUp(1);
    const outcomes: string[] = [];
    const networks = [must(parseNetwork(network), network)];
    const server = new DnsServer({
      answerer,
      clock: replica.clock,
      networks,
      queriesPerSecondMax,
      onQuery: (outcome) => outcomes.push(outcome),
      onError: (error) => outcomes.push(String(error)),
    });
    const port = await server.start('127.0.0.1', 0);
    const udp = createSocket('udp4');
    const replies: DecodedPacket[] = [];
    udp.on('message', (bytes) => replies.push(decode(bytes)));
    onTestFinished(() => {
      server.stop();
      udp.close();
    });
    const ask = async (): Promise<void> => {
      const before = outcomes.length;
      udp.send(encode(queryOf(web)), port, '127.0.0.1');
      await vi.waitFor(() => expect(outcomes.length).toBeGreaterThan(before), 10_000);
    };
    return {
      answerer,
      ask,
      clock: replica.clock,
      outcomes,
      replies,
      tcp: () => connect(port, '127.0.0.1').on('error', () => undefined),
    };
  }

  it('responds with SERVFAIL if a response cannot be made, and continues', async () => {
    const { answerer, ask, outcomes } = await serve('127.0.0.0/8');
    vi.spyOn(answerer, 'answer')
      .mockRejectedValueOnce(new Error('later'))
      .mockImplementationOnce(() => {
        throw new Error('at once');
      });
    for (let i = 0; i < 3; i++) await ask();
    expect(outcomes).toEqual(['Error: later', 'SERVFAIL', 'Error: at once', 'SERVFAIL', 'NOERROR']);
  });

  it('ignores unlisted networks', async () => {
    const { ask, outcomes, replies, tcp } = await serve('10.0.0.0/8');
    await ask();
    await once(tcp(), 'close');
    expect({ outcomes, replies }).toEqual({ outcomes: ['unlisted', 'unlisted'], replies: [] });
  });

  it('redirects a rate-limited network to TCP, and serves it again later', async () => {
    const { ask, clock, outcomes, replies } = await serve('127.0.0.0/8', 2);
    for (let i = 0; i < 4; i++) await ask();
    clock.advance(500);
    await ask();
    expect(outcomes).toEqual(['NOERROR', 'NOERROR', 'limited', 'limited', 'NOERROR']);
    await vi.waitFor(() => expect(replies.map((each) => each.flag_tc)).toEqual([false, false, true, false]), 10_000);
  });

  it('reads fragmented, pipelined TCP queries, and closes on idle or an oversized query', async () => {
    const { clock, outcomes, tcp } = await serve('127.0.0.1');
    const socket = tcp().setNoDelay().resume();
    const two = Buffer.concat([streamEncode(queryOf(web)), streamEncode(queryOf('db.consul'))]);
    for (const byte of two) await new Promise((resolve) => socket.write(Buffer.of(byte), resolve));
    await vi.waitFor(() => expect(outcomes).toEqual(['NOERROR', 'NXDOMAIN']), 10_000);
    clock.advance(dnsLimits.idleMsMax);
    await once(socket, 'close');
    const greedy = tcp().resume();
    greedy.write(Buffer.of(dnsLimits.queryBytesMax >> 8, 0));
    await once(greedy, 'close');
  });
});
