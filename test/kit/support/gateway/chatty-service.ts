import * as grpc from '@grpc/grpc-js';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { serveGrpc } from '../../fixtures/serve-grpc.ts';

const same = (bytes: Buffer): Buffer => bytes;
const plain = { requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same };
const method = (
  name: string,
  requestStream: boolean,
  responseStream: boolean,
): grpc.MethodDefinition<Buffer, Buffer> => ({
  path: `/test.Chatty/${name}`,
  requestStream,
  responseStream,
  ...plain,
});
const definition = {
  echo: method('Echo', false, false),
  fail: method('Fail', false, false),
  count: method('Count', false, true),
  sum: method('Sum', true, false),
  chat: method('Chat', true, true),
  hang: method('Hang', false, false),
  flood: method('Flood', false, true),
};

const message = 'zu früh: 100 % ☕';
const text = Buffer.from(message);

/** A status as services send it: with a text that is not ASCII, and details, an encoded google.rpc.Status. */
export const failure = {
  code: grpc.status.FAILED_PRECONDITION,
  message,
  details: Buffer.concat([Buffer.from([0x08, grpc.status.FAILED_PRECONDITION, 0x12, text.length]), text]),
};

/** A service of grpc-js that shows what a proxy can get wrong. */
export class ChattyService {
  readonly #server = new grpc.Server();
  port = 0;
  /** Metadata of each call. */
  readonly seen: grpc.Metadata[] = [];
  /** The number of hanging calls that were cancelled. */
  cancelled = 0;
  chatsLeft = 0;
  hanging = 0;
  /** Bytes that floods could send so far. */
  flooded = 0;

  static async start(): Promise<ChattyService> {
    const service = new ChattyService();
    service.port = await serveGrpc(service.#server);
    return service;
  }

  private constructor() {
    this.#server.addService(definition, {
      echo: (call: grpc.ServerUnaryCall<Buffer, Buffer>, respond: grpc.sendUnaryData<Buffer>) => {
        this.seen.push(call.metadata);
        const first = new grpc.Metadata();
        for (const value of call.metadata.get('x-twice')) first.add('x-twice', value);
        for (const value of ['1', '2']) first.add('x-many', value);
        call.sendMetadata(first);
        const trailer = new grpc.Metadata();
        trailer.set('x-trailer', 'last');
        trailer.set('x-trailer-bin', Buffer.from([0, 255]));
        respond(null, call.request, trailer);
      },
      fail: (_call: unknown, respond: grpc.sendUnaryData<Buffer>) => {
        const metadata = new grpc.Metadata();
        metadata.set('grpc-status-details-bin', failure.details);
        respond({ code: failure.code, details: failure.message, metadata });
      },
      count: (call: grpc.ServerWritableStream<Buffer, Buffer>) => {
        for (let i = 0; i < (call.request[0] ?? 0); i++) call.write(Buffer.from([i]));
        call.end();
      },
      sum: (call: grpc.ServerReadableStream<Buffer, Buffer>, respond: grpc.sendUnaryData<Buffer>) => {
        let sum = 0;
        call.on('data', ([number = 0]: Buffer) => (sum += number)).on('end', () => respond(null, Buffer.from([sum])));
      },
      chat: (call: grpc.ServerDuplexStream<Buffer, Buffer>) => {
        // grpc-js also emits this for some finished calls.
        call.on('cancelled', () => this.chatsLeft++);
        call.on('data', (part: Buffer) => call.write(part)).on('end', () => call.end());
      },
      flood: (call: grpc.ServerWritableStream<Buffer, Buffer>) => {
        const message = Buffer.alloc(16 * 1024);
        const more = (): void => {
          while (!call.cancelled) {
            this.flooded += message.length;
            if (!call.write(message)) break;
          }
        };
        call.on('drain', more);
        more();
      },
      hang: (call: grpc.ServerUnaryCall<Buffer, Buffer>) => {
        this.hanging++;
        call.on('cancelled', () => this.cancelled++);
      },
    });
  }

  /** Accepts no new calls; resolves once the others have ended. */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.tryShutdown(() => resolve());
    });
  }

  kill(): void {
    this.#server.forceShutdown();
  }
}

export class ChattyClient extends grpc.Client {
  constructor(port: number, options: grpc.ClientOptions = { 'grpc.default_authority': 'greeter' }) {
    super(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), options);
    cleanUp(() => this.close());
  }

  /** Rejects with the ServiceError. */
  call(
    name: keyof typeof definition,
    message: Buffer = Buffer.alloc(0),
    metadata: Readonly<Record<string, string>> | grpc.Metadata = {},
    timeoutMs: number = 20_000,
  ): Promise<Buffer> {
    const sent = metadata instanceof grpc.Metadata ? metadata : grpc.Metadata.fromHttp2Headers(metadata);
    return new Promise((resolve, reject) => {
      const deadline = Date.now() + timeoutMs;
      const { path } = definition[name];
      this.makeUnaryRequest(path, same, same, message, sent, { deadline }, (error, response = Buffer.alloc(0)) =>
        error === null ? resolve(response) : reject(error),
      );
    });
  }

  chat(): grpc.ClientDuplexStream<Buffer, Buffer> {
    return this.makeBidiStreamRequest(definition.chat.path, same, same);
  }

  count(to: number): grpc.ClientReadableStream<Buffer> {
    return this.makeServerStreamRequest(definition.count.path, same, same, Buffer.from([to]));
  }
}
