import type { SessionResponse, SessionResult } from '../../registry/api/types.ts';
import { encodeRpcStatus, statusFactsOf } from '../../domain/rpc-status.ts';
import * as wire from '../../gen/responses.ts';
import { encode } from '../../registry/api/methods/encode.ts';

const noBytes = new Uint8Array(0);

/** One rollcall.v1.SessionResponse. */
export function renderSessionResponse(response: SessionResponse): Uint8Array {
  return encode(wire.writeSessionResponse, toWireResponse(response));
}

function toWireResponse(response: SessionResponse): wire.SessionResponse {
  if (response.kind === 'written') return { ...response, results: response.results.map(toWireResult) };
  if (response.kind !== 'lost') return response;
  const { name, cause, incarnation } = response.lost;
  return { kind: 'lost', key: name, cause, incarnation };
}

function toWireResult(result: SessionResult): wire.SessionResult {
  const { status, incarnation, reason, message, instance, unacknowledgedWatchers = 0 } = result;
  const errorStatus = reason === '' ? noBytes : encodeRpcStatus(statusFactsOf(reason), message);
  return {
    status,
    incarnation,
    errorReason: reason,
    errorMessage: message,
    errorStatus,
    instance,
    unacknowledgedWatchers,
  };
}
