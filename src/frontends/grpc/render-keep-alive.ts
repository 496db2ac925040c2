import type { RenewResponse } from '../../registry/api/types.ts';
import { unreachable } from '../../base/assert.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';

const writer = new WireWriter();

/** Encodes the KeepAliveResponse for one request, whose results are `results[from, to)`. */
export function renderKeepAlive(results: readonly RenewResponse[], from: number, to: number): Uint8Array {
  writer.reset();
  for (const result of results.slice(from, to)) {
    writer.beginMessage(1);
    writer.uint(1, result.leaseId).uint(2, renewStatusNumber(result.status)).uint(3, result.ttlMs);
    writer.endMessage();
  }
  return writer.finishPooled();
}

/** A switch is faster than a table, and this runs for every renewal. */
function renewStatusNumber(status: RenewResponse['status']): number {
  switch (status) {
    case 'renewed':
      return 1;
    case 'unknown':
      return 2;
    case 'unavailable':
      return 3;
    default:
      return unreachable(status);
  }
}
