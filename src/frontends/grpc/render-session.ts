import type { SessionResponse, SessionResult } from '../../registry/api/types.ts';
import { unreachable } from '../../base/assert.ts';
import { encodeRpcStatus, statusFactsOf } from '../../base/encoding/rpc-status.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { writeResponseHeader } from '../../gen/responses.ts';
import type { LostInstance } from '../../core/state-machine/types.ts';

// Encodes session stream responses. Field numbers are from proto/rollcall/v1/registry.proto.
const writer = new WireWriter();
const lostCauses: Readonly<Record<LostInstance['cause'], number>> = { superseded: 1, deregistered: 2 };

/** One rollcall.v1.SessionResponse. */
export function renderSessionResponse(answer: SessionResponse): Uint8Array {
  // A message that failed half-way in an earlier call must not be sent with this one.
  writer.reset();
  switch (answer.kind) {
    case 'opened':
      writer.beginMessage(1);
      writeResponseHeader(writer.beginMessage(1), answer.header);
      writer.endMessage();
      writer.uint(2, answer.sessionId).uint(3, answer.ttlMs).uint(4, answer.lastSequence);
      writer.uint(5, answer.instances).bool(6, answer.moreLost);
      break;
    case 'written':
      writer.beginMessage(2);
      writeResponseHeader(writer.beginMessage(1), answer.header);
      writer.endMessage();
      writer.uint(2, answer.sequence);
      for (const result of answer.results) writeResult(result);
      break;
    case 'pong':
      writer.beginMessage(3).uint64(1, answer.pingId).bool(2, answer.renewed);
      break;
    case 'lost':
      writer.beginMessage(4);
      writeLost(answer.lost);
      break;
    case 'going':
      writer.beginMessage(5);
      break;
    default:
      unreachable(answer);
  }
  writer.endMessage();
  return writer.finishPooled();
}

function writeResult({
  status,
  incarnation,
  reason,
  message,
  instance,
  unacknowledgedWatchers = 0,
}: SessionResult): void {
  writer.beginMessage(3);
  writer.uint(1, resultStatusNumber(status)).uint(2, incarnation).string(3, reason).string(4, message);
  if (reason !== '') writer.bytes(5, encodeRpcStatus(statusFactsOf(reason), message));
  if (instance !== undefined) writer.bytes(6, instance);
  writer.uint(7, unacknowledgedWatchers);
  writer.endMessage();
}

function writeLost({ name, cause, incarnation }: LostInstance): void {
  writer.beginMessage(1).string(1, name.namespace).string(2, name.service).string(3, name.id).endMessage();
  writer.uint(2, lostCauses[cause]).uint(3, incarnation);
}

/** A switch is faster than a table, and each write of a session passes here. */
function resultStatusNumber(status: SessionResult['status']): number {
  switch (status) {
    case 'registered':
      return 1;
    case 'replaced':
      return 2;
    case 'updated':
      return 3;
    case 'unchanged':
      return 4;
    case 'deregistered':
      return 5;
    case 'absent':
      return 6;
    case 'refused':
      return 7;
    default:
      return unreachable(status);
  }
}
