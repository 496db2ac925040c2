import { type ChannelCredentials, Client, credentials, status } from '@grpc/grpc-js';

const same = (value: Buffer): Buffer => value;
/** A member that was killed is back within a moment: the default backoff of up to two minutes would miss it. */
const channel = {
  'grpc.enable_http_proxy': 0,
  // grpc-js would send the address as the server's name, which Node.js forbids.
  'grpc.ssl_target_name_override': 'localhost',
  'grpc.initial_reconnect_backoff_ms': 20,
  'grpc.max_reconnect_backoff_ms': 100,
  'grpc.use_local_subchannel_pool': 1,
} as const;

export const retryable: ReadonlySet<number> = new Set([
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.RESOURCE_EXHAUSTED,
  status.CANCELLED,
]);

/** Makes raw unary calls over one persistent connection per address. Close it when done. */
export class GrpcCalls {
  readonly #clients = new Map<string, Client>();
  readonly #credentials: ChannelCredentials;

  constructor(given: ChannelCredentials = credentials.createInsecure()) {
    this.#credentials = given;
  }

  /** Rejects with the ServiceError of grpc-js. */
  call(address: string, path: string, bytes: Uint8Array, timeoutMs: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const deadline = Date.now() + timeoutMs;
      this.#client(address).makeUnaryRequest(path, same, same, Buffer.from(bytes), { deadline }, (error, response) =>
        error === null && response !== undefined ? resolve(response) : reject(error ?? new Error('no answer')),
      );
    });
  }

  /** Starts connecting early, so that a later call need not wait. */
  connect(address: string): void {
    this.#client(address).getChannel().getConnectivityState(true);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #client(address: string): Client {
    const known = this.#clients.get(address);
    if (known !== undefined) return known;
    const client = new Client(address, this.#credentials, channel);
    this.#clients.set(address, client);
    return client;
  }
}
