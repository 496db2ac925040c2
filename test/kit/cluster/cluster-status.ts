import type { ChannelCredentials } from '@grpc/grpc-js';
import { rollcall } from '../../../src/gen/rollcall.js';
import { GrpcCalls } from '../processes/grpc-calls.ts';

export type Status = rollcall.v1.StatusResponse;

const { StatusRequest, StatusResponse } = rollcall.v1;
const request = StatusRequest.encode(new StatusRequest()).finish();

/** Whether all members have applied their whole logs and have the same index and state hash. */
export function isConverged(statuses: readonly Status[]): boolean {
  const isWhole = statuses.every(({ appliedIndex, lastIndex }) => Number(appliedIndex) === Number(lastIndex));
  return isWhole && new Set(statuses.map((each) => `${each.appliedIndex}/${each.stateHash}`)).size === 1;
}

/** Asks members for `Cluster.Status`, each over one kept connection. Close it when done. */
export class StatusClient {
  readonly #calls: GrpcCalls;

  constructor(credentials?: ChannelCredentials) {
    this.#calls = new GrpcCalls(credentials);
  }

  /** Returns undefined if the member does not respond in time. */
  async ask(address: string, timeoutMs: number = 1_000): Promise<Status | undefined> {
    try {
      return StatusResponse.decode(await this.#calls.call(address, '/rollcall.v1.Cluster/Status', request, timeoutMs));
    } catch {
      return undefined;
    }
  }

  close(): void {
    this.#calls.close();
  }
}
