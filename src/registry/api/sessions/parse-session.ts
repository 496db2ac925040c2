import { must } from '../../../base/assert.ts';
import { invalidField } from '../../../base/errors.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import {
  checkNotEmpty,
  checkNotZero,
  checkClusterId,
  checkOneOf,
  checkReason,
  checkRequestId,
  checkTtl,
} from '../../../base/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { checkedName, checkedSpec } from '../registry/parse-spec.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import type { CheckedOperation, SessionMessage, SessionOpenRequest } from '../types.ts';
import { UniqueNames } from '../registry/unique-names.ts';

type RequestValues = Decoded<typeof tables.SessionRequest>['values'];
type OpenMessage = Exclude<RequestValues['open'], undefined>;
type WriteMessage = Exclude<RequestValues['write'], undefined>;
type OperationMessage = WriteMessage['values']['operations'][number];
type RegisterMessage = Exclude<OperationMessage['values']['register'], undefined>;

/** One message of a session's stream. The front end checks that `open` is the first one, and only the first. */
export type SessionCommand =
  | { readonly kind: 'open'; readonly request: SessionOpenRequest }
  /** The stream ends, but not the session. */
  | { readonly kind: 'leave' }
  | SessionMessage;

/** Throws RollcallError INVALID_FIELD or MALFORMED_MESSAGE and nothing else, whatever the bytes are. */
export function parseSession(bytes: Uint8Array): SessionCommand {
  const { open, write, ping, leave } = decodeRequest(tables.SessionRequest, bytes).values;
  checkOneOf('request', { open, write, ping, leave });
  if (open !== undefined) return { kind: 'open', request: checkedOpen(open.values) };
  if (write !== undefined) return checkedWrite(write.values);
  if (leave !== undefined) return { kind: 'leave' };
  return { kind: 'ping', pingId: must(ping, 'one of the kinds').values.ping_id };
}

function checkedOpen(values: OpenMessage['values']): SessionOpenRequest {
  const { session_id: sessionId, ttl_ms: ttlMs, request_id: requestId, attachment, cluster_id: clusterId } = values;
  if (sessionId === 0) {
    checkTtl('open.ttl_ms', ttlMs);
    if (attachment !== 0) throw invalidField('open.attachment', `is ${attachment}, must be 0 without a session_id`);
  } else {
    if (ttlMs !== 0) throw invalidField('open.ttl_ms', `is ${ttlMs}, must be 0 with a session_id: it keeps its own`);
    if (requestId !== '') throw invalidField('open.request_id', 'is set with a session_id, set only one of them');
    // The stream that opened the session was its first.
    if (attachment < 2) throw invalidField('open.attachment', `is ${attachment}, must be 2 or more with a session_id`);
  }
  checkRequestId('open.request_id', requestId);
  checkClusterId('open.cluster_id', clusterId);
  return { sessionId, ttlMs, requestId, attachment, clusterId };
}

function checkedWrite(values: WriteMessage['values']): SessionMessage {
  checkNotZero('write.sequence', values.sequence);
  checkNotEmpty('write.operations', values.operations.length, apiLimits.sessionOperationsMax);
  const names = new UniqueNames();
  const operations = values.operations.map((operation, i) => {
    const path = `write.operations[${i}]`;
    const checked = checkedOperation(operation, path);
    names.add(path, checked.kind === 'deregister' ? checked.name : checked.spec.name);
    return checked;
  });
  return { kind: 'write', sequence: values.sequence, operations };
}

function checkedOperation(operation: OperationMessage, path: string): CheckedOperation {
  const { register, update, deregister } = operation.values;
  checkOneOf(`${path}.operation`, { register, update, deregister });
  if (register !== undefined) return checkedRegister(register, `${path}.register`);
  if (update !== undefined) {
    const { instance, incarnation } = update.values;
    return { kind: 'update', spec: checkedSpec(instance, `${path}.update.instance`), incarnation };
  }
  const { key, incarnation, reason } = must(deregister, 'one of the kinds').values;
  if (key === undefined) throw invalidField(`${path}.deregister.key`, 'is required');
  const name = checkedName(key.values, `${path}.deregister.key`);
  checkReason(`${path}.deregister.reason`, reason);
  return { kind: 'deregister', name, incarnation, reason };
}

function checkedRegister({ values }: RegisterMessage, path: string): CheckedOperation {
  const { instance, mode, own_incarnation: ownIncarnation } = values;
  const spec = checkedSpec(instance, `${path}.instance`);
  const restore = mode === 1;
  // An explicit start has no condition: a caller that gives an incarnation expects one.
  if (!restore && ownIncarnation !== 0) {
    throw invalidField(`${path}.own_incarnation`, `is ${ownIncarnation}, must be 0 except with the mode RESTORE`);
  }
  return { kind: 'register', spec, restore, ownIncarnation };
}
