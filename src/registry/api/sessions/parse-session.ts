import { must } from '../../../base/assert.ts';
import { invalidField } from '../../../domain/errors.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkNotEmpty,
  checkNotZero,
  checkClusterId,
  checkOneOf,
  checkRange,
  checkReason,
  checkRequestId,
  checkTtl,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { retireLimits } from '../../../domain/limits/retire-limits.ts';
import { chosenSpec } from '../registry/choose-spec.ts';
import { checkedName, checkedSpec, checkSpec } from '../registry/parse-spec.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import type { CheckedOperation, SessionMessage, SessionOpenRequest } from '../types.ts';
import { UniqueNames } from '../registry/unique-names.ts';

type RequestValues = Decoded<typeof tables.SessionRequest>['values'];
type OpenMessage = Exclude<RequestValues['open'], undefined>;
type WriteMessage = Exclude<RequestValues['write'], undefined>;
type OperationMessage = WriteMessage['values']['operations'][number];
type RegisterMessage = Exclude<OperationMessage['values']['register'], undefined>;

/** Defaults must not make a command larger than a request could. */
const completedBytesMax = 1_000_000;

/** One message of a session's stream. The front end checks that `open` is the first one, and only the first. */
export type SessionCommand =
  | { readonly kind: 'open'; readonly request: SessionOpenRequest }
  /** The stream ends, but not the session. */
  | { readonly kind: 'leave' }
  | SessionMessage;

/**
 * Throws RollcallError INVALID_FIELD or MALFORMED_MESSAGE and nothing else, whatever the bytes are.
 *
 * @param address The default address of endpoints, if the member can see it.
 */
export function parseSession(bytes: Uint8Array, address?: string): SessionCommand {
  const { open, write, ping, leave, end_wait: endWait } = decodeRequest(tables.SessionRequest, bytes).values;
  checkOneOf('request', { open, write, ping, leave, end_wait: endWait });
  if (open !== undefined) return { kind: 'open', request: checkedOpen(open.values) };
  if (write !== undefined) return checkedWrite(write.values, address);
  if (endWait !== undefined) return { kind: 'end-wait' };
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

function checkedWrite(values: WriteMessage['values'], address: string | undefined): SessionMessage {
  checkNotZero('write.sequence', values.sequence);
  checkNotEmpty('write.operations', values.operations.length, apiLimits.sessionOperationsMax);
  const names = new UniqueNames();
  const operations = values.operations.map((operation, i) => {
    const path = `write.operations[${i}]`;
    const checked = checkedOperation(operation, path, address);
    names.add(path, checked.kind === 'deregister' ? checked.name : checked.spec.name);
    return checked;
  });
  checkCombination(operations);
  return { kind: 'write', sequence: values.sequence, operations };
}

function checkCombination(operations: readonly CheckedOperation[]): void {
  let retired = 0;
  let bytes = 0;
  let hasDefaults = false;
  for (const operation of operations) {
    if (operation.kind !== 'deregister') bytes += operation.spec.bytes.length;
    else if (operation.drainMs !== undefined) retired++;
    hasDefaults ||= operation.kind === 'register' && operation.hasDefaults === true;
  }
  const reject = (problem: string): never => {
    throw invalidField('write.operations', `${problem}; send several writes`);
  };
  const { operationsMax } = retireLimits;
  if (retired > 0 && retired < operations.length) reject('mixes retire with other operations');
  if (retired > operationsMax) reject(`retires ${retired} instances, at most ${operationsMax} are allowed`);
  if (hasDefaults && bytes > completedBytesMax) {
    reject(`has ${bytes} bytes with the defaults, at most ${completedBytesMax} are allowed`);
  }
}

function checkedOperation(operation: OperationMessage, path: string, address: string | undefined): CheckedOperation {
  const { register, update, deregister, retire } = operation.values;
  checkOneOf(`${path}.operation`, { register, update, deregister, retire });
  if (register !== undefined) return checkedRegister(register, `${path}.register`, address);
  if (update !== undefined) {
    const { instance, incarnation } = update.values;
    return { kind: 'update', spec: checkedSpec(instance, `${path}.update.instance`), incarnation };
  }
  const { key, incarnation, reason } = must(deregister ?? retire, 'one of the kinds').values;
  const field = `${path}.${retire === undefined ? 'deregister' : 'retire'}`;
  if (key === undefined) throw invalidField(`${field}.key`, 'is required');
  const name = checkedName(key.values, `${field}.key`);
  checkReason(`${field}.reason`, reason);
  if (retire === undefined) return { kind: 'deregister', name, incarnation, reason };
  const { timeout_ms: timeoutMs } = retire.values;
  checkRange(`${field}.timeout_ms`, timeoutMs, 0, retireLimits.timeoutMsMax);
  return { kind: 'deregister', name, incarnation, reason, drainMs: timeoutMs || retireLimits.timeoutMsDefault };
}

function checkedRegister({ values }: RegisterMessage, path: string, address: string | undefined): CheckedOperation {
  const { instance, mode, own_incarnation: ownIncarnation } = values;
  const field = `${path}.instance`;
  const chosen = instance && chosenSpec(instance, address, field);
  const spec = chosen === undefined ? checkedSpec(instance, field) : checkSpec(chosen, field);
  const restore = mode === 1;
  // An explicit start has no condition: a caller that gives an incarnation expects one.
  if (!restore && ownIncarnation !== 0) {
    throw invalidField(`${path}.own_incarnation`, `is ${ownIncarnation}, must be 0 except with the mode RESTORE`);
  }
  const operation = { kind: 'register', spec, restore, ownIncarnation } as const;
  return chosen === undefined ? operation : { hasDefaults: true, ...operation };
}
