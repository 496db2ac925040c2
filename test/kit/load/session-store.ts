import { type ServiceError, status } from '@grpc/grpc-js';
import { ClientError } from '../../../src/client/client-error.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import type { Session } from '../../../src/client/session/session-types.ts';
import type { Added, LoadKey, LoadStore } from './load-store.ts';
import { instanceOf, RegistryStore } from './registry-store.ts';

/** How long the client library retries across members before it reports a failure. */
const writeTimeoutMs = 15_000;
/** Longer than any member outage during a load test. */
const ttlMs = 30_000;

/**
 * Writes instances through a client library session, as a self-registering service does. The library handles failover,
 * so an attempt's `address` and `timeoutMs` are ignored.
 */
export class SessionStore implements LoadStore {
  readonly repeatsOnce = true;
  readonly #namespace: string;
  readonly #client: RollcallClient;
  /** Reads all instances from a specific member. */
  readonly #reads: RegistryStore;
  #session: Session | undefined;

  constructor(namespace: string, servers: readonly string[]) {
    this.#namespace = namespace;
    this.#client = new RollcallClient({ servers });
    this.#reads = new RegistryStore(namespace);
  }

  async add(key: LoadKey): Promise<Added> {
    const instance = instanceOf(this.#namespace, key);
    const { incarnation, replaced } = await asCall(this.#open().register(instance, { timeoutMs: writeTimeoutMs }));
    return { incarnation, replaced };
  }

  async remove({ service, id }: LoadKey): Promise<boolean> {
    const key = { namespace: this.#namespace, service, id };
    const { existed } = await asCall(this.#open().deregister(key, { timeoutMs: writeTimeoutMs }));
    return existed;
  }

  readAll(address: string, consistency: 'linearizable' | 'stale'): Promise<Map<string, number>> {
    return this.#reads.readAll(address, consistency);
  }

  connect(): void {
    this.#open();
  }

  close(): void {
    this.#client.close();
    this.#reads.close();
  }

  /** Automatic restore is off, so that the load notices a lost session. */
  #open(): Session {
    this.#session ??= this.#client.openSession({ ttlMs, restore: false });
    return this.#session;
  }
}

/** Converts errors to the gRPC form that LoadStore requires. */
async function asCall<T>(write: Promise<T>): Promise<T> {
  try {
    return await write;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const told: Partial<ServiceError> = { code: status[error.code], details: error.message };
    throw Object.assign(new Error(error.message, { cause: error }), told);
  }
}
