import * as grpc from '@grpc/grpc-js';
import { reportLoad, type ServerLoad } from '../../../src/client/grpc.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { serveGrpc } from '../../kit/fixtures/serve-grpc.ts';

const same = (bytes: Buffer): Buffer => bytes;
const plain = { requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same };
const definition = {
  hello: { path: '/test.Greeter/Hello', requestStream: false, responseStream: false, ...plain },
  chat: { path: '/test.Greeter/Chat', requestStream: true, responseStream: true, ...plain },
};

/** How a greeter answers: with its id by default. */
export interface Manners {
  readonly fail?: grpc.status;
  readonly load?: ServerLoad;
}

/** A server of grpc-js that answers each call with its own id. */
export class Greeter {
  readonly id: string;
  readonly #server = new grpc.Server();
  manners: Manners;
  calls = 0;
  port = 0;

  static async start(id: string, manners: Manners = {}): Promise<Greeter> {
    const greeter = new Greeter(id, manners);
    greeter.port = await serveGrpc(greeter.#server);
    return greeter;
  }

  private constructor(id: string, manners: Manners) {
    this.id = id;
    this.manners = manners;
    this.#server.addService(definition, {
      hello: (_call: unknown, callback: grpc.sendUnaryData<Buffer>) => {
        this.calls++;
        const { fail, load } = this.manners;
        if (fail !== undefined) callback({ code: fail, details: `refused by ${id}` });
        else callback(null, Buffer.from(id), load && reportLoad(new grpc.Metadata(), load));
      },
      chat: (stream: grpc.ServerDuplexStream<Buffer, Buffer>) => {
        stream.on('data', () => void stream.write(Buffer.from(id))).on('end', () => stream.end());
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

/** Mimics a generated client. */
export class GreeterClient extends grpc.Client {
  constructor(
    target: string,
    options: grpc.ClientOptions = {},
    credentials: grpc.ChannelCredentials = grpc.credentials.createInsecure(),
  ) {
    super(target, credentials, options);
    cleanUp(() => this.close());
  }

  /** The id of the server. Rejects with the ServiceError. */
  hello(metadata: grpc.Metadata = new grpc.Metadata(), timeoutMs: number = 20_000): Promise<string> {
    const { path } = definition.hello;
    const deadline = Date.now() + timeoutMs;
    return new Promise((resolve, reject) => {
      this.makeUnaryRequest(path, same, same, Buffer.alloc(0), metadata, { deadline }, (error, response) =>
        error === null ? resolve(String(response)) : reject(error),
      );
    });
  }

  chat(): grpc.ClientDuplexStream<Buffer, Buffer> {
    return this.makeBidiStreamRequest(definition.chat.path, same, same);
  }
}
