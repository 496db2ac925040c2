import { type ServiceError, status } from '@grpc/grpc-js';
import { WireReader } from '../../../src/base/encoding/wire-reader.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { GrpcCalls } from '../../../test/kit/processes/grpc-calls.ts';
import type { Added, Attempt, LoadKey, LoadStore } from '../../../test/kit/load/load-store.ts';

const readTimeoutMs = 10_000;
/** About the size of an instance, so that both stores write similar amounts. */
const value = 'x'.repeat(100);

/** Writes etcd keys. etcd does not deduplicate retries, so an abandoned attempt may still be applied later. */
export class EtcdStore implements LoadStore {
  readonly repeatsOnce = false;
  readonly #calls = new GrpcCalls();

  async add({ service, id }: LoadKey, { address, timeoutMs }: Attempt): Promise<Added> {
    const put = new WireWriter().string(1, `${service}/${id}`).string(2, value).finish();
    await this.#call(address, '/etcdserverpb.KV/Put', put, timeoutMs);
    return { incarnation: 0, replaced: false };
  }

  async remove({ service, id }: LoadKey, { address, timeoutMs, isRepeat }: Attempt): Promise<boolean> {
    const range = new WireWriter().string(1, `${service}/${id}`).finish();
    const response = await this.#call(address, '/etcdserverpb.KV/DeleteRange', range, timeoutMs);
    const reader = new WireReader(response);
    let deleted = 0;
    while (reader.next()) {
      if (reader.field === 2) deleted = reader.uint();
      else reader.skip();
    }
    // An earlier attempt may have removed it.
    return deleted > 0 || isRepeat;
  }

  async readAll(address: string, consistency: 'linearizable' | 'stale'): Promise<Map<string, number>> {
    // In etcd, a range whose start and end are both a zero byte selects all keys.
    const range = new WireWriter().bytes(1, new Uint8Array(1)).bytes(2, new Uint8Array(1));
    if (consistency === 'stale') range.uint(7, 1);
    const response = await this.#call(address, '/etcdserverpb.KV/Range', range.finish(), readTimeoutMs);
    const reader = new WireReader(response);
    const found = new Map<string, number>();
    while (reader.next()) {
      if (reader.field !== 2) {
        reader.skip();
        continue;
      }
      const pair = reader.message();
      while (pair.next()) {
        if (pair.field === 1) found.set(pair.string(), 0);
        else pair.skip();
      }
    }
    return found;
  }

  connect(address: string): void {
    this.#calls.connect(address);
  }

  close(): void {
    this.#calls.close();
  }

  /** etcd reports its own request timeout as UNKNOWN. This converts it to a retryable error. */
  async #call(address: string, path: string, request: Uint8Array, timeoutMs: number): Promise<Buffer> {
    try {
      return await this.#calls.call(address, path, request, timeoutMs);
    } catch (error) {
      const { code, details } = error as ServiceError;
      if (code !== status.UNKNOWN || details !== 'context deadline exceeded') throw error;
      throw Object.assign(new Error(details, { cause: error }), { code: status.DEADLINE_EXCEEDED, details });
    }
  }
}
