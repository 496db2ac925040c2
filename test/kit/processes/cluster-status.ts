import { rollcall } from '../../../src/gen/rollcall.js';
import { GrpcCalls } from './grpc-calls.ts';

export type Status = rollcall.v1.StatusResponse;

const { StatusRequest, StatusResponse } = rollcall.v1;
const request = StatusRequest.encode(new StatusRequest()).finish();

/** All have applied the same index with the same state hash, and their whole logs. */
export function isConverged(statuses: readonly Status[]): boolean {
  const isWhole = statuses.every(({ appliedIndex, lastIndex }) => Number(appliedIndex) === Number(lastIndex));
  return isWhole && new Set(statuses.map((each) => `${each.appliedIndex}/${each.stateHash}`)).size === 1;
}

/** Asks members for `Cluster.Status`, each over one kept connection. Close it when done. */
export class StatusClient {
  readonly #calls = new GrpcCalls();

  /** undefined where the member does not answer in time. */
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
