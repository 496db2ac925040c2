import { unreachable } from '../../base/assert.ts';
import type { Timer } from '../../base/clock.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { rollcall } from '../../gen/rollcall.js';
import { ClientError } from '../client-error.ts';
import { toSpec } from '../convert.ts';
import { checkInstanceId, checkNamespace, checkService, withWholeNumbers } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import type { Header, InstanceInput, InstanceKey, SessionInstance, WholeKey } from '../types.ts';

const restoreMode = rollcall.v1.SessionRegisterMode.SESSION_REGISTER_MODE_RESTORE;
const reasonBytesMax = 256;

export type OperationKind = 'register' | 'update' | 'deregister' | 'restore' | 'verify';

/** The member's response to an operation. */
export interface OperationResponse {
  readonly result: OperationResult;
  readonly header: Header;
}

/** How an operation ended: the member's response, or why there is none. */
export type Outcome = OperationResponse | ClientError;

export interface OperationResult {
  readonly status: 'registered' | 'replaced' | 'updated' | 'unchanged' | 'deregistered' | 'absent' | 'refused';
  readonly incarnation: number;
  readonly errorReason: string;
  readonly errorMessage: string;
  readonly unacknowledgedWatchers?: number;
}

/**
 * One operation from its call to its response. The session itself creates `restore`, to register an instance again, and
 * `verify`, an update without changes that shows whether an instance is still registered.
 */
export interface Operation {
  readonly kind: OperationKind;
  readonly key: string;
  readonly name: WholeKey;
  /** The encoded InstanceSpec; empty for `deregister`. */
  readonly spec: Uint8Array;
  /** The encoded SessionOperation. */
  bytes: Uint8Array;
  /** `restore` and `verify`: the incarnation that is meant; 0 otherwise. */
  readonly incarnation: number;
  /** Makes a `deregister` a `retire` with this timeout. */
  readonly drainMs?: number | undefined;
  /** Called once by `settle`; undefined for internal operations. */
  readonly onOutcome: ((outcome: Outcome) => void) | undefined;
  /** The caller's timeout. */
  timer: Timer | undefined;
  settled: boolean;
  /** It was sent: a member may have applied it, even without a response. */
  sent: boolean;
  /** It was sent in an earlier session, which ended before there was a response. */
  repeated: boolean;
}

/** Created by the session itself: no caller waits for it, and a new session creates its own. */
export function isInternal({ kind }: Operation): boolean {
  return kind === 'restore' || kind === 'verify';
}

/** A unique key: none of its parts has a slash. */
export function keyOf({ namespace, service, id }: WholeKey): string {
  return `${namespace}/${service}/${id}`;
}

/** The name with its default namespace. @throws ClientError INVALID_FIELD */
export function checkedName({ namespace = '', service, id }: InstanceKey): WholeKey {
  checkNamespace('namespace', namespace);
  if (service === '') throw ClientError.invalidField('service', 'is empty; write its name');
  checkService('service', service);
  checkInstanceId('id', id);
  return { namespace: namespace === '' ? 'default' : namespace, service, id };
}

/** @throws ClientError INVALID_FIELD if the instance is too large to send. */
export function encodedSpec(instance: InstanceInput): Uint8Array {
  const bytes = rollcall.v1.InstanceSpec.encode(withWholeNumbers(toSpec(instance))).finish();
  const max = clientLimits.specBytesMax;
  if (bytes.length > max) {
    throw ClientError.invalidField('instance', `has ${bytes.length} bytes, at most ${max} are allowed`);
  }
  // Copy, because this is retained and the encoder may return a slice of a larger buffer.
  return Uint8Array.from(bytes);
}

export function checkReason(reason: string): void {
  if (/\p{Surrogate}/u.test(reason)) throw ClientError.invalidField('reason', 'is not valid Unicode text');
  const bytes = Buffer.byteLength(reason, 'utf8');
  if (bytes <= reasonBytesMax) return;
  throw ClientError.invalidField('reason', `has ${bytes} bytes, at most ${reasonBytesMax} are allowed`);
}

export interface OperationParts {
  readonly kind: OperationKind;
  readonly name: WholeKey;
  readonly spec?: Uint8Array;
  /** For `restore`, this session's last incarnation, or 0. For `verify`, the expected incarnation. */
  readonly incarnation?: number;
  readonly reason?: string;
  readonly drainMs?: number;
  readonly onOutcome?: ((outcome: Outcome) => void) | undefined;
}

const nothing = new Uint8Array(0);

export function operationOf(parts: OperationParts): Operation {
  const { kind, name, spec = nothing, incarnation = 0, drainMs, onOutcome } = parts;
  const bytes = encodedOperation(parts, spec);
  const start = { timer: undefined, settled: false, sent: false, repeated: false };
  return { kind, key: keyOf(name), name, spec, bytes, incarnation, drainMs, onOutcome, ...start };
}

/**
 * Prepares an unacknowledged operation for a retry in a new session. A retried registration must not take over the id:
 * the first attempt may have succeeded, and another process may have registered the id since.
 */
export function prepareRepeat(operation: Operation, ownIncarnation: number): void {
  const { kind, name, spec } = operation;
  operation.repeated = true;
  if (kind !== 'register') return;
  operation.bytes = encodedOperation({ kind: 'restore', name, incarnation: ownIncarnation }, spec);
}

/** Safe to share, because encoding is synchronous and leaves it empty. */
const writer = new WireWriter();

function encodedOperation(
  { kind, name, incarnation = 0, reason = '', drainMs = 0 }: OperationParts,
  spec: Uint8Array,
): Uint8Array {
  switch (kind) {
    case 'register':
      return writer.beginMessage(1).bytesPresent(1, spec).endMessage().finish();
    case 'restore':
      writer.beginMessage(1).bytesPresent(1, spec).uint(2, restoreMode).uint(3, incarnation);
      return writer.endMessage().finish();
    case 'update':
    case 'verify':
      return writer.beginMessage(2).bytesPresent(1, spec).uint(2, incarnation).endMessage().finish();
    case 'deregister': {
      const { namespace, service, id } = name;
      writer.beginMessage(drainMs === 0 ? 3 : 4);
      writer.beginMessage(1).string(1, namespace).string(2, service).string(3, id).endMessage();
      return writer.uint(2, incarnation).string(3, reason).uint(4, drainMs).endMessage().finish();
    }
    default:
      return unreachable(kind);
  }
}

/** The encoded SessionRequest of one write. */
export function encodedWrite(sequence: number, operations: readonly Operation[]): Uint8Array {
  writer.beginMessage(2).uint(1, sequence);
  for (const { bytes } of operations) writer.bytesPresent(2, bytes);
  return writer.endMessage().finish();
}

/** In the order of the enum rollcall.v1.SessionResultStatus, starting at 1. */
const statuses: readonly OperationResult['status'][] = [
  'registered',
  'replaced',
  'updated',
  'unchanged',
  'deregistered',
  'absent',
  'refused',
];

const registering = new Set(['registered', 'replaced', 'unchanged', 'refused']);
const updating = new Set(['updated', 'unchanged', 'refused']);
const deregistering = new Set(['deregistered', 'absent', 'refused']);
/** The valid result statuses for each kind of operation. */
const possible = {
  register: registering,
  restore: registering,
  update: updating,
  verify: updating,
  deregister: deregistering,
} as const satisfies Record<OperationKind, ReadonlySet<string>>;

/** Returns undefined if the status is not valid for the operation. */
export function resultOf(
  { kind }: Operation,
  message: rollcall.v1.SessionResult.$Properties,
): OperationResult | undefined {
  const status = statuses[(message.status ?? 0) - 1];
  if (status === undefined || !possible[kind].has(status)) return undefined;
  const { incarnation, errorReason, errorMessage } = message;
  return {
    status,
    incarnation: incarnation ?? 0,
    errorReason: errorReason ?? '',
    errorMessage: errorMessage ?? '',
    unacknowledgedWatchers: message.unacknowledgedWatchers ?? 0,
  };
}

/** Gives the outcome to the caller, only once. */
export function settle(operation: Operation, outcome: Outcome): void {
  if (operation.settled) return;
  operation.settled = true;
  operation.timer?.cancel();
  operation.onOutcome?.(outcome);
}

/** Encodes an instance, with the endpoint defaults that members apply in `register`. */
export function sessionSpec(instance: SessionInstance): Uint8Array {
  const endpoints = instance.endpoints.map(({ name = 'main', protocol = 'tcp', ...place }) => ({
    name,
    protocol,
    ...place,
  }));
  return encodedSpec({ ...instance, endpoints });
}
