import { once } from 'node:events';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { buffer, text } from 'node:stream/consumers';
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Clock } from '../../../src/base/clock.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { IdentityFiles } from '../../../src/client/mutual-tls/identity-files.ts';
import type { CallerMode } from '../../../src/domain/security/caller-rule.ts';
import { relayLimits } from '../../../src/relay/limits.ts';
import { Relay } from '../../../src/relay/relay.ts';
import { createCa, createIssuer, type Issued } from '../../../src/server/tls/certificate-authority.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { certificateOf, IdentityDirectory, idOf, newRoot, rootOfDomain } from '../../kit/support/client/identities.ts';

const request = 'GET / HTTP/1.1\r\nHost: pay\r\n\r\n';
let [root, otherRoot, pay, web] = [] as Issued[] as [Issued, Issued, Issued, Issued];

beforeAll(async () => {
  [root, otherRoot] = await Promise.all([newRoot('ours'), newRoot('other')]);
  [pay, web] = await Promise.all([certificateOf(root, 'pay'), certificateOf(root, 'web')]);
});

const echo = (socket: Socket): void => void socket.pipe(socket);

async function startRelay(
  mode: CallerMode,
  {
    protocol = 'http',
    serve = echo,
    relays = 1,
    host = '127.0.0.1',
    isFromLoopback = false,
    programHost = '127.0.0.1',
  } = {},
  clock: Clock = new SystemClock(),
) {
  const directory = new IdentityDirectory().write(pay, root);
  const files = new IdentityFiles({ paths: directory.paths, clock, warn: () => undefined });
  const [port, programPort] = await Promise.all([freePortRange(1), freePortRange(1)]);
  const state = {
    rule: { mode, identity: idOf('pay'), callers: [idOf('web')], serverName: '', clusterId: '' },
    received: '',
    seen: [] as string[],
    limits: [] as string[],
    exposed: undefined as string | undefined,
    examinations: 0,
    obstacle: '',
    failure: undefined as string | undefined,
  };
  const listen = async (address = '127.0.0.1'): Promise<Server> => {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      socket.on('error', () => undefined).on('data', (chunk) => (state.received += chunk.toString('latin1', 0, 100)));
      serve(socket);
    });
    onTestFinished(() => void server.close());
    await once(server.listen(programPort, address), 'listening');
    return server;
  };
  const program = await listen(programHost);
  const relay = new Relay({
    clock,
    service: 'pay',
    protocol,
    relays,
    host,
    port,
    programPort,
    isFromLoopback,
    rule: () => state.rule,
    identity: () => files.current,
    obstacle: () => state.obstacle,
    check: async () => state.failure,
    onCaller: ({ proof }, isRejected) => state.seen.push(`${proof}${isRejected ? ' rejected' : ''}`),
    onLimit: (what) => state.limits.push(what),
    onExamined: (exposed) => ([state.exposed, state.examinations] = [exposed, state.examinations + 1]),
    warn: () => undefined,
  });
  const running = relay.run();
  onTestFinished(() => {
    relay.stop();
    relay.connections.closeAll();
    files.close();
    return running;
  });
  await until(() => relay.isListening);
  const held = <Kind extends Socket>(socket: Kind): Kind => {
    onTestFinished(() => void socket.destroy());
    return socket.on('error', () => undefined);
  };
  const plain = (localAddress = '127.0.0.1'): Socket => held(connect({ host, port, localAddress }));
  const secure = (own: Issued | undefined, more: ConnectionOptions = {}): TLSSocket =>
    held(
      connectTls({
        host,
        port,
        ca: root.certificate,
        checkServerIdentity: () => undefined,
        cert: own?.certificate,
        key: own?.key,
        ...more,
      }),
    );
  return { relay, state, directory, files, program, listen, port, plain, secure };
}

async function exchange(socket: Socket, sent: string = request): Promise<string> {
  socket.write(sent);
  return String((await once(socket, 'data'))[0]);
}

const closed = (socket: Socket): Promise<unknown> => new Promise((resolve) => socket.resume().once('close', resolve));

/** What arrives, and then the code of the error or `end`. */
function outcomeOf(socket: Socket): Promise<string> {
  let received = '';
  socket.on('data', (chunk) => (received += String(chunk)));
  return new Promise((resolve) => {
    socket.once('error', ({ code }: NodeJS.ErrnoException) => resolve(`${received} ${code}`));
    // Node.js reports a reset that arrives together with data as an end.
    socket.once('end', () => resolve(`${received} end`));
  });
}

const strangers: readonly [reason: string, proof: string, own: () => Promise<Issued | undefined>][] = [
  ['not-listed', 'identity', () => certificateOf(root, 'spy')],
  ['expired', 'expired', () => certificateOf(root, 'web', 'expired')],
  ['untrusted', 'untrusted', () => certificateOf(otherRoot, 'web')],
  ['untrusted', 'untrusted', () => certificateOf(root, '..')],
  ['no-certificate', 'no_certificate', async () => undefined],
];

it.each(strangers)('rejects a caller as %s, and passes none of its bytes', async (reason, proof, own) => {
  const { secure, state } = await startRelay('enforce');
  expect(await exchange(secure(await own()))).toMatch(
    new RegExp(`^HTTP/1.1 403 .*\r\nRollcall-Rejected: ${reason}\r\n`),
  );
  expect([state.received, state.seen]).toEqual(['', [`${proof} rejected`]]);
  expect(await exchange(secure(web))).toBe(request);
});

it.each(strangers)('accepts and records a caller that is %s in the mode report', async (_reason, proof, own) => {
  const { secure, state } = await startRelay('report');
  expect([await exchange(secure(await own())), state.seen]).toEqual([request, [proof]]);
});

it('rejects plaintext in the protocol of the caller', async () => {
  const { plain, port, state } = await startRelay('enforce', { protocol: 'grpc' });
  expect(await exchange(plain())).toContain('Rollcall-Rejected: plaintext');
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  const call = session.request({ ':method': 'POST', 'content-type': 'application/grpc' }).end();
  const [headers] = (await once(call, 'response')) as [IncomingHttpHeaders];
  expect(headers).toMatchObject({ 'grpc-status': '7', 'rollcall-rejected': 'plaintext' });
  call.resume();
  await once(session, 'close');
  expect(state.received).toBe('');
});

it('closes an open connection only when its rule or root is withdrawn', async () => {
  const { directory, files, plain, relay, secure, state } = await startRelay('report');
  directory.write(pay, root, otherRoot);
  files.reload();
  const sockets = [
    plain(),
    secure(await certificateOf(root, 'spy')),
    secure(await certificateOf(otherRoot, 'web')),
    secure(web),
  ];
  const [unproven, unlisted, ofOtherRoot, kept] = sockets as [Socket, Socket, Socket, Socket];
  for (const socket of sockets) await exchange(socket);
  state.rule = { ...state.rule, mode: 'enforce' };
  relay.connections.review();
  await Promise.all([closed(unproven), closed(unlisted)]);
  expect(await exchange(ofOtherRoot)).toBe(request);
  directory.write(await certificateOf(root, 'pay'), root);
  files.reload();
  relay.connections.review();
  await closed(ofOtherRoot);
  expect(await exchange(kept)).toBe(request);
});

it.each(['TLSv1.2', 'TLSv1.3'] as const)('resumes no session of %s', async (maxVersion) => {
  const { secure } = await startRelay('enforce');
  const first = secure(web, { maxVersion });
  let session: Buffer | undefined;
  first.on('session', (given: Buffer) => (session = given));
  await exchange(first);
  expect(await exchange(secure(undefined, { maxVersion, session: session ?? first.getSession() }))).toContain(
    'no-certificate',
  );
});

it.each([
  ['http', 'http/1.1'],
  ['grpc', 'h2'],
])('chooses the protocol of its %s endpoint', async (protocol, chosen) => {
  const socket = (await startRelay('enforce', { protocol })).secure(web, { ALPNProtocols: ['h2', 'http/1.1'] });
  await once(socket, 'secureConnect');
  expect(socket.alpnProtocol).toBe(chosen);
});

it('passes megabytes in both directions, and the end of one half', async () => {
  const socket = (await startRelay('enforce')).secure(web);
  const sent = Buffer.alloc(8_000_000, 'abcdefg');
  expect((await buffer(socket.end(sent))).equals(sent)).toBe(true);
});

it('delivers a response that the program sends before it closes', async () => {
  const { secure } = await startRelay('enforce', {
    serve: (socket) => void socket.once('data', () => socket.end('too large').destroySoon()),
  });
  const socket = secure(web);
  socket.write('upload');
  expect(await text(socket)).toBe('too large');
});

it('delivers a response to an upload that the program cuts off', async () => {
  const refuse = (socket: Socket): void =>
    void socket.once('data', () => socket.pause().write('too large', () => socket.destroy()));
  const { secure } = await startRelay('enforce', { serve: refuse });
  for (let i = 0; i < 10; i++) expect(await outcomeOf(secure(web).end(Buffer.alloc(4_000_000)))).toMatch(/^too large /);
});

it.each(['plain', 'secure'] as const)("passes on the program's reset to a %s caller, after its data", async (kind) => {
  const abort = (socket: Socket): void =>
    void socket.once('data', () => socket.write('half', () => socket.resetAndDestroy()));
  const rig = await startRelay('report', { serve: abort });
  const socket = kind === 'plain' ? rig.plain() : rig.secure(web);
  socket.write(request);
  expect(await outcomeOf(socket)).toBe('half ECONNRESET');
});

it.each(['plain', 'secure'] as const)("passes on a %s caller's reset to the program, after its data", async (kind) => {
  const outcomes: Promise<string>[] = [];
  const rig = await startRelay('report', { serve: (socket) => void outcomes.push(outcomeOf(socket.pipe(socket))) });
  const tcp = rig.plain();
  const socket = kind === 'plain' ? tcp : rig.secure(web, { socket: tcp });
  await exchange(socket, 'first ');
  socket.write('half', () => tcp.resetAndDestroy());
  expect(await outcomes.at(-1)).toBe('first half ECONNRESET');
});

it('resets both sides of a connection that the rule cuts off', async () => {
  const outcomes: Promise<string>[] = [];
  const serve = (socket: Socket): void => void outcomes.push(outcomeOf(socket.pipe(socket)));
  const { relay, secure, state } = await startRelay('enforce', { serve });
  const socket = secure(web);
  await exchange(socket, 'half');
  state.rule.callers = [];
  relay.connections.review();
  expect(await Promise.all([outcomeOf(socket), outcomes.at(-1)])).toEqual([' ECONNRESET', 'half ECONNRESET']);
});

it.runIf(process.platform === 'linux').each([
  [false, '127.0.0.5'],
  [true, '127.0.0.1'],
])(
  'connects from the address that the caller has reached, or if asked (%s) from loopback',
  async (isFromLoopback, seen) => {
    const serve = (socket: Socket): void => void socket.end(socket.remoteAddress ?? '');
    const { plain, secure } = await startRelay('report', { serve, host: '127.0.0.5', isFromLoopback });
    expect([await exchange(plain()), await exchange(secure(web))]).toEqual([seen, seen]);
  },
);

it.runIf(process.platform === 'linux').each([
  ["changes to the endpoint's family if the program soon listens there too", 1, '127.0.0.5'],
  ['ignores what listens on the other loopback address much later', 60, '::1'],
])('%s', async (_title, seconds, source) => {
  const serve = (socket: Socket): void => void socket.end(socket.remoteAddress ?? '');
  const clock = new ManualClock();
  const { listen, plain, program, relay } = await startRelay(
    'report',
    { serve, host: '127.0.0.5', programHost: '::1' },
    clock,
  );
  const idleTimers = clock.pendingCount;
  const look = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await expect.poll(() => clock.pendingCount).toBe(idleTimers);
  };
  const other = await listen();
  await look(seconds * 1_000);
  expect(await exchange(plain())).toBe(source);
  // What still listens on the other address does not take the program's place.
  (source === '::1' ? program : other).close();
  relay.suspend();
  await look(60_000);
  expect(relay.isListening).toBe(false);
});

it('trusts an intermediate CA in its roots, and not the siblings of that CA', async () => {
  const top = await createCa('offline', Date.now(), 1);
  const [issuer, sibling] = await Promise.all([createIssuer(top, 'a', Date.now()), createIssuer(top, 'b', Date.now())]);
  const { directory, files, secure } = await startRelay('enforce');
  directory.write(await certificateOf(issuer, 'pay'), issuer);
  files.reload();
  const callAs = async (authority: Issued): Promise<string> => {
    const own = new IdentityDirectory().write(await certificateOf(authority, 'web'), issuer);
    const theirs = new IdentityFiles({ paths: own.paths, clock: new SystemClock(), warn: () => undefined });
    theirs.close();
    return exchange(secure(undefined, { secureContext: theirs.current?.context }));
  };
  expect(await callAs(issuer)).toBe(request);
  expect(await callAs(sibling)).toContain('Rollcall-Rejected: untrusted');
});

it('accepts only the identities of its own trust domain from a root that names one', async () => {
  const [own, partner] = await Promise.all([rootOfDomain('rollcall'), rootOfDomain('partner.example')]);
  const { directory, files, secure } = await startRelay('enforce');
  directory.write(pay, root, own, partner);
  files.reload();
  expect(await exchange(secure(await certificateOf(own, 'web')))).toBe(request);
  expect(await exchange(secure(await certificateOf(partner, 'web')))).toContain('Rollcall-Rejected: untrusted');
});

it('lets a server speak first, except to a caller without an identity under enforcement', async () => {
  const { plain, secure, state } = await startRelay('open', {
    protocol: 'mysql',
    serve: (socket) => void socket.end('hello'),
  });
  expect(await text(plain())).toBe('hello');
  state.rule = { ...state.rule, mode: 'enforce' };
  expect(await text(secure(web))).toBe('hello');
  expect(await text(plain().end('query'))).toBe('');
});

it('responds to health checks itself, and records no caller for them', async () => {
  const { plain, state } = await startRelay('enforce');
  const check = (): Promise<string> => exchange(plain(), `GET /.rollcall/health HTTP/1.1\r\n\r\n${request}`);
  expect(await check()).toMatch(/^HTTP\/1.1 200 /);
  state.failure = 'status 404';
  expect(await check()).toMatch(/^HTTP\/1.1 503 .*down: status 404/s);
  await closed(plain().end());
  expect([state.received, state.seen]).toEqual(['', []]);
});

it('listens only while its program does, and nothing stands in the way', async () => {
  const { listen, plain, program, relay, state } = await startRelay('enforce');
  program.close();
  await until(() => !relay.isListening);
  await expect(once(plain(), 'connect')).rejects.toThrow('ECONNREFUSED');
  await listen();
  await until(() => relay.isListening);
  state.obstacle = 'its certificate has expired';
  await until(() => !relay.isListening);
});

it.runIf(process.platform === 'linux')('opens no connections to see that its program still listens', async () => {
  let accepted = 0;
  const { relay, state } = await startRelay('report', {
    serve: () => {
      accepted++;
    },
  });
  await until(() => state.examinations > 1);
  expect([accepted, relay.isListening]).toEqual([1, true]);
});

const other = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === 'IPv4' && !each.internal)?.address;

it('finds a program that listens beyond loopback, if the machine has another address', async () => {
  const { listen, program, relay, state } = await startRelay('report');
  expect(state.exposed).toBeUndefined();
  program.close();
  await until(() => !relay.isListening);
  const everywhere = await listen('0.0.0.0');
  await until(() => relay.isListening);
  expect(state.exposed !== undefined).toBe(other !== undefined);
  everywhere.close();
  await listen();
  await until(() => state.exposed === undefined);
  if (other !== undefined) await listen(other);
  await until(() => state.exposed === other);
});

it('limits stalled handshakes, and serves another address meanwhile', async () => {
  const { plain, secure, state } = await startRelay('enforce');
  const stalled = Array.from({ length: relayLimits.pendingMax + 50 }, () => plain('127.0.0.2'));
  for (const socket of stalled) socket.resume().write(Buffer.from([0x16, 3, 1]));
  await until(() => state.limits.length > 0);
  expect(await exchange(secure(web))).toBe(request);
  await until(() => stalled.every(({ destroyed }) => destroyed));
  expect(state.received).toBe(request);
});

it('limits open connections, at the cost of the caller with the most', async () => {
  // With this many relays, each gets the minimum number of file descriptors.
  const { plain, secure, state } = await startRelay('report', { relays: 2 ** 40 });
  const greedy: Socket[] = [];
  for (let i = 0; i < 6; i++) {
    greedy.push(plain());
    expect(await exchange(greedy[i] as Socket)).toBe(request);
  }
  await closed(plain().end(request));
  expect(await exchange(secure(web))).toBe(request);
  await until(() => greedy.some(({ destroyed }) => destroyed));
  expect([greedy.filter(({ destroyed }) => destroyed).length, state.limits]).toEqual([
    1,
    ['6 connections', '6 connections'],
  ]);
});

it.each([
  ['http', 0],
  ['postgres', 1],
])('counts an idle plaintext connection of %s as %i callers', async (protocol, count) => {
  const { plain, relay, state } = await startRelay('report', { protocol });
  const socket = plain();
  await exchange(socket);
  expect([1, 2].map(() => [...relay.connections.peers()].length)).toEqual([1, count]);
  state.rule.mode = 'enforce';
  relay.connections.review();
  await closed(socket);
  expect(state.seen.filter((each) => each.endsWith('rejected'))).toHaveLength(count);
});

it('reports a plaintext caller that was active in the round in which the rule closes its connection', async () => {
  const { plain, relay, state } = await startRelay('report');
  await exchange(plain());
  expect([...relay.connections.peers()]).toHaveLength(1);
  state.rule.mode = 'enforce';
  relay.connections.review();
  expect(state.seen).toContain('plaintext rejected');
});
