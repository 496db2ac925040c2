import { assert } from '../../base/assert.ts';
import type { RollcallError } from '../../domain/errors.ts';
import { encodeRpcStatus, shortened } from '../../domain/rpc-status.ts';
import { type Uint64, WireWriter } from '../../base/encoding/wire-writer.ts';
import type { ChangeEvent, InstanceName, RemovalCause } from '../state-machine/types.ts';
import type { EventKind } from './classify-event.ts';
import { incarnationOf } from './view-reader.ts';

// Encodes WatchResponse and WatchEvent of proto/rollcall/v1/registry.proto field by field. An event is encoded once for
// all watches; only the first few bytes of a response differ between them.

export type BatchKind = 'snapshot' | 'delta' | 'reset' | 'progress' | 'ended';

const kindNumbers: Readonly<Record<BatchKind, number>> = { snapshot: 1, delta: 2, reset: 3, progress: 4, ended: 5 };
const kindNumbersOfEvents: Readonly<Record<EventKind, number>> = { put: 1, delete: 2, leaves: 3 };
export const causeNumbers: Readonly<Record<RemovalCause, number>> = {
  deregistered: 1,
  'lease-expired': 2,
  'lease-revoked': 3,
};

/** The field of WatchResponse with the events, and the field of WatchEvent with the instance. */
export const eventsField = 5;
export const eventInstanceField = 3;

/** The most that a response needs besides its events: three numbers, the header and a member id. */
export const envelopeBytesMax = 512;

/** The longest head: a number of up to 2^64, one of up to 2^53, and the kind. */
export const headBytesMax = 22;

const errorMessageLengthMax = 1_024;
const writer = new WireWriter();

/** The sender of a batch, and the age of its data. */
export interface BatchHeader {
  readonly member: string;
  readonly clusterId: string;
  readonly linearizable: boolean;
  readonly ageMs: number;
  /** Some service has a fallback. Default: none has. */
  readonly hasFallbacks?: boolean;
}

/** Appends an event to a WatchResponse for watches that see it as this kind. */
export function writeEvent(out: WireWriter, event: ChangeEvent, kind: EventKind): void {
  if (event.kind === 'put' && kind === 'put') {
    writePut(out, event.revision, event.view);
    return;
  }
  beginGone(out, kind, event.revision, event.name);
  if (event.kind === 'put') out.uint(5, incarnationOf(event.view));
  else out.uint(5, event.incarnation).uint(6, causeNumbers[event.cause]).string(7, event.reason);
  out.endMessage();
}

/** Appends an instance. `revision` is that of its last change. */
export function writePut(out: WireWriter, revision: number, view: Uint8Array): void {
  out.beginMessage(eventsField).uint(1, kindNumbersOfEvents.put).uint(2, revision);
  out.bytesPresent(eventInstanceField, view).endMessage();
}

/** Appends an instance of a coalesced batch that is gone or no longer matches at `revision`. */
export function writeGone(out: WireWriter, kind: EventKind, revision: number, name: InstanceName): void {
  beginGone(out, kind, revision, name);
  out.endMessage();
}

function beginGone(out: WireWriter, kind: EventKind, revision: number, name: InstanceName): void {
  assert(kind !== 'put', 'put encoded as a removal');
  out.beginMessage(eventsField).uint(1, kindNumbersOfEvents[kind]).uint(2, revision).beginMessage(4);
  out.string(1, name.namespace).string(2, name.service).string(3, name.id).endMessage();
}

/** The first bytes of a response. They belong to one watch. */
export function encodeHead(watchId: Uint64, kind: BatchKind, from: number): Uint8Array {
  return writer.reset().uint64(1, watchId).uint(2, kindNumbers[kind]).uint(3, from).finish();
}

export interface BodyFlags {
  /** The next response continues the batch. */
  readonly more: boolean;
  readonly coalesced?: boolean;
}

/** The rest of a response. All watches that get it share it. */
export function encodeBody(to: number, segment: Uint8Array, flags: BodyFlags, header: BatchHeader): Uint8Array {
  writer.reset().uint(4, to).raw(segment).bool(6, flags.more).beginMessage(7);
  writer.uint(1, to).string(2, header.member);
  // CONSISTENCY_LINEARIZABLE is 0 and so is its age: both are omitted.
  if (!header.linearizable) writer.uint(3, 1).uint(4, wholeMs(header.ageMs));
  return writer
    .string(5, header.clusterId)
    .endMessage()
    .bool(10, flags.coalesced ?? false)
    .bool(12, header.hasFallbacks ?? false)
    .finish();
}

/** @param error Undefined: the watch ended normally. */
export function encodeEnded(watchId: Uint64, error: RollcallError | undefined): Uint8Array {
  writer.reset().uint64(1, watchId).uint(2, kindNumbers.ended);
  if (error !== undefined) {
    const message = shortened(error.message, errorMessageLengthMax);
    writer.string(8, error.reason).string(9, message).bytes(11, encodeRpcStatus(error, message));
  }
  return writer.finish();
}

export function joined(head: Uint8Array, body: Uint8Array): Uint8Array {
  // A Buffer, since a sink would otherwise make one for each watch that shares the response.
  return Buffer.concat([head, body]);
}

function wholeMs(ageMs: number): number {
  assert(ageMs >= 0, () => `age of ${ageMs} ms`);
  return Math.min(Math.ceil(ageMs), Number.MAX_SAFE_INTEGER);
}
