import { createRequire } from 'node:module';
import * as grpc from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { serveGrpc } from '../../kit/fixtures/serve-grpc.ts';

const common = `syntax = "proto3";
package shop.common;
message Money { int64 units = 1; string currency_code = 2; }
enum Colour { COLOUR_NONE = 0; COLOUR_RED = 1; }`;

const shop = `syntax = "proto3";
package shop.v1;
import "common.proto";
import "google/protobuf/timestamp.proto";
message Order {
  message Line { string item_name = 1; uint32 count = 2; }
  int64 order_id = 1;
  repeated Line lines = 2;
  map<string, Line> by_name = 3;
  shop.common.Money total = 4;
  common.Colour colour = 5;
  google.protobuf.Timestamp due_time = 6;
  bytes raw_data = 7;
  oneof payment { string card_number = 8; bool cash = 9; }
}
message Count { uint32 to = 1; }
service Orders {
  rpc Echo(Order) returns (Order);
  rpc Fail(Count) returns (Order);
  rpc List(Count) returns (stream Order.Line);
  rpc Send(stream Order) returns (Count);
  rpc Hang(Count) returns (Order);
  rpc Fill(Count) returns (Order);
}`;

interface Line {
  readonly item_name: string;
}

/** A typical grpc-js service, with proto files and server reflection. */
export class ShopService {
  readonly #server = new grpc.Server();
  port = 0;
  /** Calls of the reflection service. */
  reflected = 0;
  last = new grpc.Metadata();

  /** @param reflection Versions of server reflection. */
  static async start(reflection: readonly string[] = ['v1', 'v1alpha']): Promise<ShopService> {
    const service = new ShopService(reflection);
    service.port = await serveGrpc(service.#server);
    return service;
  }

  private constructor(reflection: readonly string[]) {
    const definition = loadProto();
    this.#server.addService(definition['shop.v1.Orders'] as grpc.ServiceDefinition, {
      echo: ({ metadata, request }: grpc.ServerUnaryCall<object, object>, respond: grpc.sendUnaryData<object>) => {
        this.last = metadata;
        respond(null, request);
      },
      fail: (_call: unknown, respond: grpc.sendUnaryData<object>) => {
        const metadata = new grpc.Metadata();
        metadata.set('grpc-status-details-bin', statusWithDetails);
        respond({ code: grpc.status.FAILED_PRECONDITION, details: 'zu früh', metadata });
      },
      list: (call: grpc.ServerWritableStream<{ readonly to: number }, Line>) => {
        for (let i = 0; i < call.request.to; i++) call.write({ item_name: `${i}` });
        if (call.request.to === 3) call.emit('error', { code: grpc.status.DATA_LOSS, details: 'no more' });
        else call.end();
      },
      send: () => undefined,
      hang: () => undefined,
      fill: (call: grpc.ServerUnaryCall<{ readonly to: number }, object>, respond: grpc.sendUnaryData<object>) => {
        respond(null, { raw_data: Buffer.alloc(call.request.to) });
      },
    });
    new ReflectionService(definition as never).addToServer({
      addService: (service, handlers) => {
        const path = Object.values(service)[0]?.path ?? '';
        if (!reflection.some((version) => path.startsWith(`/grpc.reflection.${version}.`))) return;
        const name = 'ServerReflectionInfo';
        const counted = (call: unknown): void => {
          this.reflected++;
          (handlers[name] as unknown as (given: unknown) => void)(call);
        };
        this.#server.addService(service, { [name]: counted } as grpc.UntypedServiceImplementation);
      },
    });
  }

  kill(): void {
    this.#server.forceShutdown();
  }
}

/** A google.rpc.Status. The server does not know the types of the first two details and of the last one. */
const statusWithDetails = Buffer.concat([
  Buffer.from([0x08, 9]),
  any('type.googleapis.com/google.rpc.ErrorInfo', Buffer.from('\x0a\x04LATE\x1a\x06\x0a\x01a\x12\x01b')),
  any('type.googleapis.com/google.rpc.RetryInfo', Buffer.from([0x0a, 2, 0x08, 3])),
  any('type.googleapis.com/shop.common.Money', Buffer.from([0x08, 5])),
  any('type.googleapis.com/other.Type', Buffer.from([1, 2, 3])),
]);

function any(type: string, value: Buffer): Buffer {
  const inner = Buffer.concat([
    Buffer.from([0x0a, type.length]),
    Buffer.from(type),
    Buffer.from([0x12, value.length]),
    value,
  ]);
  return Buffer.concat([Buffer.from([0x1a, inner.length]), inner]);
}

/** Writes the proto files into a new folder, and returns that. */
export function writeProto(): string {
  const folder = new Scratch();
  folder.write('common.proto', common);
  folder.write('shop.proto', shop);
  return folder.path;
}

function loadProto(): Readonly<Record<string, unknown>> {
  const folder = writeProto();
  // A dependency of the reflection package, in the version that it uses.
  const load = createRequire(createRequire(import.meta.url).resolve('@grpc/reflection'));
  const loader = load('@grpc/proto-loader') as {
    readonly loadSync: (file: string, options: object) => Readonly<Record<string, unknown>>;
  };
  return loader.loadSync('shop.proto', { includeDirs: [folder], longs: String, keepCase: true });
}
