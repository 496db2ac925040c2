// Random legal headers through the gateway. HTTP/1.1 uses raw sockets, since Node's own classes change headers.
import { once } from 'node:events';
import * as http2 from 'node:http2';
import { connect, createServer, type Socket } from 'node:net';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { listen } from '../../kit/fixtures/servers.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { cases } from '../../kit/project/effort.ts';
import { TestGateway } from '../../kit/support/gateway/gateway-harness.ts';

type Field = readonly [name: string, value: string];

const utf8 = (text: string): string => Buffer.from(text).toString('latin1');
const stringOf = (characters: string, minLength: number): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom(...characters.split('')), minLength, maxLength: 12 });

const values = fc.oneof(
  stringOf('aZ0 \t,;="\\~\x80\xa0\xe9\xff', 0).map((value) => value.replace(/^[ \t]+|[ \t]+$/g, '')),
  fc.constantFrom(utf8('attachment; filename="отчёт.pdf"'), utf8('é'), utf8('voilà')),
);
const repeatable = fc.oneof(
  stringOf("abc1!#$%&'*+-.^_`|~", 1).map((name) => `X${name}`),
  fc.constantFrom(
    'Set-Cookie',
    'Content-Disposition',
    'WWW-Authenticate',
    'Accept',
    'Vary',
    '__proto__',
    'constructor',
  ),
);
const anyFields: fc.Arbitrary<Field[]> = fc
  .tuple(
    fc.array(fc.tuple(repeatable, values), { maxLength: 8 }),
    fc.uniqueArray(fc.tuple(fc.constantFrom('ETag', 'Authorization', 'Cookie'), values), {
      selector: ([name]) => name,
    }),
  )
  .map((groups) => groups.flat());

interface Message {
  readonly headers: readonly Field[];
  readonly body: string;
  /** Undefined: the body has a length, whose header stands at `lengthAt`. */
  readonly trailers: readonly Field[] | undefined;
  readonly lengthAt: number;
}

const messages: fc.Arbitrary<Message> = fc.record({
  headers: anyFields,
  body: fc.constantFrom('', 'body'),
  trailers: fc.option(fc.array(fc.tuple(repeatable, values), { maxLength: 3 }), { nil: undefined }),
  lengthAt: fc.nat(3),
});
const plain: Message = { headers: [], body: '', trailers: undefined, lengthAt: 0 };
const runs = { numRuns: cases(300) };

const lines = (fields: readonly Field[]): string => `${fields.map((each) => `${each.join(': ')}\r\n`).join('')}\r\n`;

/** The head, and the rest. */
function encode(first: string, { body, headers, lengthAt, trailers }: Message): [string, string] {
  const framing: Field = trailers ? ['Transfer-Encoding', 'chunked'] : ['Content-Length', `${body.length}`];
  const rest = trailers ? `${body && `${body.length}\r\n${body}\r\n`}0\r\n${lines(trailers)}` : body;
  return [`${first}\r\n${lines(headers.toSpliced(lengthAt, 0, framing))}`, rest];
}

function fieldsIn(text: string): Field[] {
  const all = text.split('\r\n').filter((line) => line !== '');
  return all.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]);
}

interface Received {
  readonly first?: string;
  readonly headers: readonly Field[];
  readonly trailers: readonly Field[];
}

/** Undefined until the message is complete. */
function decode(text: string): Received | undefined {
  const [, first, head = '', rest = ''] = /^(.*?)\r\n(.*?)\r\n\r\n(.*)$/s.exec(text) ?? [];
  if (first === undefined) return undefined;
  const [, length = 0] = /^content-length: (\d+)/im.exec(head) ?? [];
  const [end, trailers = ''] = /(?:^|\r\n)0\r\n((?:.*\r\n)?)\r\n$/s.exec(rest) ?? [];
  const isWhole = /^transfer-encoding/im.test(head) ? end !== undefined : rest.length >= Number(length);
  return isWhole ? { first, headers: fieldsIn(head), trailers: fieldsIn(trailers) } : undefined;
}

function onMessage(socket: Socket, listener: (message: Received) => void): void {
  let text = '';
  socket.setEncoding('latin1').on('data', (part: string) => {
    const message = decode((text += part));
    if (message === undefined) return;
    text = '';
    listener(message);
  });
}

/** Fields of one name keep their order, but HTTP leaves the order of different names open. */
function expectPassed(sent: Message, received: Received, spell = (name: string): string => name): void {
  for (const part of ['headers', 'trailers'] as const) {
    const wanted = (sent[part] ?? []).map(([name, value]): Field => [spell(name), value]);
    const of = (fields: readonly Field[]) => wanted.map(([name]) => fields.filter(([each]) => each === name));
    expect(of(received[part])).toEqual(of(wanted));
  }
}

const lowerCase = (name: string): string => name.toLowerCase();
const pairs = (raw: readonly string[]): Field[] => raw.flatMap((name, i) => (i % 2 ? [] : [[name, raw[i + 1] ?? '']]));

function grouped(fields: readonly Field[]): Record<string, string[]> {
  const valuesOf = (name: string): string[] => fields.filter(([each]) => each === name).map(([, value]) => value);
  return Object.fromEntries(fields.map(([name]) => [name, valuesOf(name)]));
}

function receive(stream: http2.Http2Stream, headers: readonly string[]): Promise<Received> {
  let trailers: string[] = [];
  stream.on('trailers', (_headers, _flags, raw: string[] = []) => (trailers = raw));
  return once(stream.resume(), 'end').then(() => ({ headers: pairs(headers), trailers: pairs(trailers) }));
}

function finish(stream: http2.Http2Stream, { body, trailers = [] }: Message): void {
  stream.once('wantTrailers', () => stream.sendTrailers(grouped(trailers))).end(body);
}

let seen: Received;
let respond: (socket: Socket) => void;
const instance = createServer({ noDelay: true }, (socket) =>
  onMessage(
    socket.on('error', () => undefined),
    (message) => {
      seen = message;
      respond(socket);
    },
  ),
);
const ports = [await listen(instance)];
const gateway = await TestGateway.start({ ports });
const withCors = await TestGateway.start({ ports, allowedOrigins: ['https://shop.example.com'] });

function respondWith(message: Message, first = 'HTTP/1.1 200 OK'): void {
  respond = (socket) => socket.write(encode(first, message).join(''), 'latin1');
}

async function call(request: Message, { port } = gateway, onData?: () => void): Promise<Received> {
  const socket = connect(port, '127.0.0.1');
  socket.write(encode('POST /greeter/ HTTP/1.1\r\nHost: gateway', request).join(''), 'latin1');
  if (onData) socket.once('data', onData);
  return new Promise<Received>((resolve, reject) => {
    onMessage(
      socket.on('close', () => reject(new Error('no response'))),
      resolve,
    );
  }).finally(() => socket.destroy());
}

async function callOverHttp2(port: number, request: Message, own: http2.OutgoingHttpHeaders = {}): Promise<Received> {
  const session = http2.connect(`http://127.0.0.1:${port}`, { maxHeaderListPairs: 1_000 });
  const headers = { ':method': 'POST', ':path': '/greeter/', ...own, ...grouped(request.headers) };
  const stream = session.request(headers, { waitForTrailers: true });
  finish(stream, request);
  return new Promise<Received>((resolve, reject) => {
    stream.on('error', reject).on('response', (_headers, _flags, raw: string[] = []) => resolve(receive(stream, raw)));
  }).finally(() => session.destroy());
}

it('passes headers and trailers on over HTTP/1.1, also if the body comes later', () =>
  fc.assert(
    fc.property(messages, messages, fc.boolean(), fc.boolean(), async (request, response, isLate, hasCors) => {
      const [head, rest] = encode('HTTP/1.1 200 OK', response);
      let sendRest = (): void => undefined;
      respond = (socket) => {
        socket.write(isLate ? head : head + rest, 'latin1');
        if (isLate) sendRest = () => void socket.write(rest, 'latin1');
      };
      const received = await call(request, hasCors ? withCors : gateway, () => sendRest());
      expectPassed(request, seen);
      // With CORS, the gateway adds to Vary.
      expectPassed(
        { ...response, headers: response.headers.filter(([name]) => !hasCors || name !== 'Vary') },
        received,
      );
    }),
    runs,
  ));

it('passes them on for a caller with HTTP/2', () =>
  fc.assert(
    fc.property(messages, messages, fc.boolean(), async (request, response, hasLength) => {
      respondWith(response);
      const own = hasLength ? { 'content-length': request.body.length, trailer: 'x' } : {};
      expectPassed(response, await callOverHttp2(gateway.port, request, own), lowerCase);
      expectPassed(request, seen, lowerCase);
    }),
    runs,
  ));

it('passes them on in an upgrade, whether the instance accepts it or not', () =>
  fc.assert(
    fc.property(messages, messages, fc.boolean(), async (asked, answered, isAccepted) => {
      const upgrading = (message: Message): Message => {
        const headers: Field[] = [...message.headers, ['Connection', 'Upgrade'], ['Upgrade', 'chat']];
        return { ...message, headers, trailers: undefined };
      };
      const [request, response] = [upgrading(asked), { ...answered, trailers: undefined }];
      if (isAccepted) respondWith(upgrading({ ...response, body: '' }), 'HTTP/1.1 101 Switching Protocols');
      else respondWith(response, 'HTTP/1.1 403 Forbidden');
      expectPassed(response, await call(request));
      expectPassed(request, seen);
    }),
    runs,
  ));

it('passes the metadata of gRPC on', async () => {
  let response = plain;
  const server = http2
    .createServer()
    .on('stream', (stream: http2.ServerHttp2Stream, _headers: unknown, _flags: number, raw: string[] = []) => {
      void receive(stream, raw).then((request) => {
        seen = request;
        stream.respond(grouped(response.headers), { waitForTrailers: true });
        finish(stream, { ...response, trailers: [['grpc-status', '0'], ...(response.trailers ?? [])] });
      });
    });
  const grpc = await TestGateway.start({ ports: [await listen(server)], protocol: 'grpc' });
  const own = { 'content-type': 'application/grpc', 'rollcall-service': 'greeter' };
  await fc.assert(
    fc.property(anyFields, messages, async (headers, given) => {
      response = given;
      expectPassed(response, await callOverHttp2(grpc.port, { ...plain, headers }, own), lowerCase);
      expectPassed({ ...plain, headers }, seen, lowerCase);
    }),
    runs,
  );
});

it('passes on as many headers as fit into the size limit', async () => {
  const many = (length: number): Message => ({ ...plain, headers: Array.from({ length }, (_, i) => [`x${i}`, '1']) });
  respondWith(many(2_500));
  expect((await call(many(2_500))).headers).toContainEqual(['x2499', '1']);
  expect(seen.headers).toContainEqual(['x2499', '1']);
  respondWith(many(500));
  expectPassed(many(500), await callOverHttp2(gateway.port, many(500)));
  expectPassed(many(500), seen);
});

it('passes Trailer on only where trailers can follow, and removes its own headers from them', async () => {
  const announced: Message = { ...plain, headers: [['Trailer', 'Sum']], body: 'body', trailers: [['Sum', '1']] };
  respondWith(announced);
  const forged = ['Sum', 'X-Forwarded-For', 'Rollcall-Token', 'Host'].map((name): Field => [name, '1']);
  expectPassed(announced, await call({ ...announced, trailers: forged }));
  expectPassed(announced, seen);
  expect(seen.trailers).toEqual([['Sum', '1']]);
  respondWith({ ...announced, trailers: undefined });
  expect((await call(plain)).first).toBe('HTTP/1.1 200 OK');
});

it.each([
  [utf8('Хорошо'), utf8('Хорошо')],
  ['tr\xe8s bien', 'OK'],
])('passes a response with the reason phrase %s on', async (phrase, passed) => {
  respondWith(plain, `HTTP/1.1 200 ${phrase}`);
  expect((await call(plain)).first).toBe(`HTTP/1.1 200 ${passed}`);
});

it('gives HTTP/2 an equivalent of what it cannot carry', async () => {
  const headers = fieldsIn(
    'Content-Language: de\r\nContent-Language: en\r\nETag: 1\r\nETag: 2\r\nA: b \r\nHTTP2-Settings: x',
  );
  respondWith({ ...plain, headers });
  const received = await callOverHttp2(gateway.port, { ...plain, headers: fieldsIn('cookie: a=1\r\ncookie: b=2') });
  expectPassed({ ...plain, headers: fieldsIn('content-language: de, en\r\netag: 1\r\na: b') }, received);
  expect(seen.headers).toContainEqual(['cookie', 'a=1; b=2']);
});

it('responds with 502 and logs why if it cannot write a response', async () => {
  respondWith({ ...plain, headers: [['Content-Encoding', 'gzip']], body: 'body' }, 'HTTP/1.1 700 Odd');
  const { ':status': status, ...headers } = grouped((await callOverHttp2(gateway.port, plain)).headers);
  expect([status, headers['content-encoding']]).toEqual([['502'], undefined]);
  const problem = expect.stringMatching(/greeter cannot be passed on: .*700/);
  await eventually(() => expect(gateway.reports).toContainEqual(expect.objectContaining({ status: 502, problem })));
});
