import type { ServiceError } from '@grpc/grpc-js';
import { toSpec } from '../../../src/client/convert.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { GrpcCalls, retryable } from '../processes/grpc-calls.ts';
import type { Added, Attempt, LoadKey, LoadStore } from './load-store.ts';
import { sleep } from '../fixtures/waiting.ts';

const {
  Consistency,
  DeregisterRequest,
  DeregisterResponse,
  DiscoverRequest,
  DiscoverResponse,
  ListServicesRequest,
  ListServicesResponse,
  RegisterRequest,
  RegisterResponse,
} = rollcall.v1;

/** The timeout for a read, including retries. */
const readTimeoutMs = 10_000;
/** The delay between attempts. */
const retryMs = 50;

/** What a load client registers. */
export function instanceOf(namespace: string, { service, id }: LoadKey): InstanceInput {
  return {
    namespace,
    service,
    id,
    endpoints: [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 8080 }],
    tags: ['load'],
    metadata: { made: 'by a load client' },
  };
}

/** Persistent instances in one namespace of our own registry, over the wire. */
export class RegistryStore implements LoadStore {
  readonly repeatsOnce = true;
  readonly #namespace: string;
  readonly #calls = new GrpcCalls();

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  async add(key: LoadKey, attempt: Attempt): Promise<Added> {
    const instance = instanceOf(this.#namespace, key);
    const request = RegisterRequest.create({ instance: toSpec(instance), persistent: true, requestId: `r-${key.id}` });
    const response = await this.#call(attempt, 'Register', RegisterRequest.encode(request).finish());
    const { incarnation, replaced } = RegisterResponse.decode(response);
    return { incarnation: Number(incarnation), replaced };
  }

  async remove({ service, id }: LoadKey, attempt: Attempt): Promise<boolean> {
    const key = { namespace: this.#namespace, service, id };
    const request = DeregisterRequest.create({ key, requestId: `d-${id}` });
    const response = await this.#call(attempt, 'Deregister', DeregisterRequest.encode(request).finish());
    return DeregisterResponse.decode(response).existed;
  }

  async readAll(address: string, consistency: 'linearizable' | 'stale'): Promise<Map<string, number>> {
    const how = consistency === 'stale' ? Consistency.CONSISTENCY_STALE : Consistency.CONSISTENCY_LINEARIZABLE;
    const namespace = this.#namespace;
    const found = new Map<string, number>();
    for (const service of await this.#services(address, how)) {
      let pageToken = '';
      do {
        const request = DiscoverRequest.create({ namespace, service, consistency: how, pageToken });
        const page = DiscoverResponse.decode(
          await this.#read(address, 'Discover', DiscoverRequest.encode(request).finish()),
        );
        for (const { spec, meta } of page.instances) {
          found.set(`${service}/${spec?.id ?? ''}`, Number(meta?.incarnation ?? 0));
        }
        pageToken = page.nextPageToken;
      } while (pageToken !== '');
    }
    return found;
  }

  connect(address: string): void {
    this.#calls.connect(address);
  }

  close(): void {
    this.#calls.close();
  }

  async #services(address: string, consistency: number): Promise<string[]> {
    const names: string[] = [];
    let pageToken = '';
    do {
      const request = ListServicesRequest.create({ namespace: this.#namespace, consistency, pageToken });
      const bytes = await this.#read(address, 'ListServices', ListServicesRequest.encode(request).finish());
      const page = ListServicesResponse.decode(bytes);
      names.push(...page.services.map(({ service }) => service ?? ''));
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
    return names;
  }

  async #read(address: string, method: string, bytes: Uint8Array): Promise<Buffer> {
    const deadlineMs = performance.now() + readTimeoutMs;
    for (;;) {
      const timeoutMs = deadlineMs - performance.now();
      try {
        return await this.#call({ address, timeoutMs }, method, bytes);
      } catch (error) {
        const isLate = performance.now() + retryMs > deadlineMs;
        if (isLate || !retryable.has((error as ServiceError).code)) throw error;
        await sleep(retryMs);
      }
    }
  }

  #call({ address, timeoutMs }: Omit<Attempt, 'isRepeat'>, method: string, bytes: Uint8Array): Promise<Buffer> {
    return this.#calls.call(address, `/rollcall.v1.Registry/${method}`, bytes, timeoutMs);
  }
}
