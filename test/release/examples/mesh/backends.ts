import { Server, ServerCredentials, type ServerUnaryCall } from '@grpc/grpc-js';
import { bytesService } from '../../../../src/frontends/grpc/method-table.ts';

/** How the `user-agent` of each caller begins. Envoy passes on that of the test. */
const agents = { envoy: 'envoy', go: 'grpc-go', java: 'grpc-java', python: 'grpc-python', node: 'grpc-node' } as const;
export type CallerName = keyof typeof agents;

/** gRPC servers that answer health checks, and count who has called them. */
export class Backends {
  readonly #servers = new Map<string, Server>();
  #calls: { readonly caller: string | undefined; readonly backend: string }[] = [];

  /** Resolves with its port. */
  start(backend: string, credentials = ServerCredentials.createInsecure()): Promise<number> {
    const server = new Server();
    this.#servers.set(backend, server);
    server.addService(bytesService('grpc.health.v1.Health', { Check: 'unary' }), {
      Check: ({ metadata }: ServerUnaryCall<Buffer, Buffer>, respond: (error: null, bytes: Buffer) => void) => {
        const agent = String(metadata.get('user-agent')[0]);
        this.#calls.push({ backend, caller: Object.entries(agents).find(([, text]) => agent.startsWith(text))?.[0] });
        respond(null, Buffer.of(0x08, 0x01));
      },
    });
    return new Promise((resolve, reject) => {
      server.bindAsync('127.0.0.1:0', credentials, (error, port) => (error ? reject(error) : resolve(port)));
    });
  }

  /** The backend of each call since `forget`. */
  callsOf(caller: CallerName): string[] {
    return this.#calls.filter((call) => call.caller === caller).map(({ backend }) => backend);
  }

  forget(): void {
    this.#calls = [];
  }

  stop(): void {
    for (const server of this.#servers.values()) server.forceShutdown();
  }
}
