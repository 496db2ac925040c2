/*
 * The InstanceView of rollcall/v1/instance.proto, assembled from the client's bytes and the server's. Fields 1 (spec)
 * and 2 (meta) always come first, then field 3 (condition) if the instance is failing or drained, field 4 (route) if
 * its service has a route, and field 6 during its warm-up. The same bytes are stored, hashed, returned to clients and
 * sent to watchers.
 */
import { statusUp } from '../../../domain/instance-status.ts';
import { assert } from '../../../base/assert.ts';
import { bool, type ProtoMessage, protoMessage, uint } from '../../../base/encoding/proto-message.ts';
import type { RouteMark } from '../../../domain/routing/route-parts.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import {
  checkCondition,
  decodeDrain,
  type InstanceCondition,
  readCondition,
  type StoredCondition,
  writeCondition,
} from './condition-codec.ts';

/** InstanceMeta of the proto file; createRevision <= incarnation <= modifyRevision. */
export interface InstanceMeta {
  readonly incarnation: number;
  readonly createRevision: number;
  readonly modifyRevision: number;
  readonly createTimeMs: number;
  readonly modifyTimeMs: number;
  /** 0: persistent. */
  readonly leaseId: number;
  /** Revision of the last spec change. 0 means `modifyRevision`. */
  readonly specRevision: number;
}

/** WarmUpMark of the proto file. */
export interface WarmUpMark {
  readonly percent: number;
  /** Replicated time; 0: it is not callable. */
  readonly startMs: number;
}

const specField = 1;
const metaField = 2;
const conditionField = 3;
const routeField = 4;
const warmUpField = 6;
/** Field numbers within the spec. */
const endpointsField = 4;
const versionField = 5;
const localityField = 9;
const weightField = 6;
const statusField = 10;
const zoneField = 2;
const routeMark = protoMessage<RouteMark>({ percent: uint(1), named: bool(2) });
const warmUpMark = protoMessage<WarmUpMark>({ percent: uint(1), startMs: uint(2) });
const specWriter = new WireWriter();
const viewWriter = new WireWriter();

/** Writes the view of an instance; the writer must be empty. */
export function writeView(
  writer: WireWriter,
  spec: Uint8Array,
  meta: InstanceMeta,
  condition?: StoredCondition,
  route?: Uint8Array,
  warmUp?: WarmUpMark,
): void {
  assertRevisions(meta);
  writer
    .bytesPresent(specField, spec)
    .beginMessage(metaField)
    .uint(1, meta.incarnation)
    .uint(2, meta.createRevision)
    .uint(3, meta.modifyRevision)
    .uint(4, meta.createTimeMs)
    .uint(5, meta.modifyTimeMs)
    .uint(6, meta.leaseId)
    .uint(7, meta.specRevision)
    .endMessage();
  if (condition !== undefined) writeCondition(writer, conditionField, condition);
  if (route !== undefined) writer.bytesPresent(routeField, route);
  if (warmUp !== undefined) warmUpMark.write(writer.beginMessage(warmUpField), warmUp).endMessage();
}

/** The client's bytes in a view. Shares its memory. */
export function specOf(view: Uint8Array): Uint8Array {
  const reader = new WireReader(view);
  reader.next();
  return reader.bytes();
}

/** Returns the status that the instance reports. The default is up. */
export function statusOf(spec: Uint8Array): number {
  return numberIn(new WireReader(spec), statusField) || statusUp;
}

/** Undefined if the spec leaves the weight to its default. */
export function weightIn(spec: Uint8Array): number | undefined {
  return numberIn(new WireReader(spec), weightField);
}

function numberIn(reader: WireReader, field: number): number | undefined {
  while (reader.next()) {
    if (reader.field === field) return reader.uint();
    reader.skip();
  }
  return undefined;
}

/** Version and zone of an instance, as drains name them. */
export function versionAndZoneOf(spec: Uint8Array): { readonly version: string; readonly zone: string } {
  const reader = new WireReader(spec);
  let [version, zone] = ['', ''];
  while (reader.next()) {
    if (reader.field === versionField) version = reader.string();
    else if (reader.field === localityField) zone = zoneOf(reader.message());
    else reader.skip();
  }
  return { version, zone };
}

/** The address and port of each endpoint that has a port. */
export function socketsOf(spec: Uint8Array): { readonly address: string; readonly port: number }[] {
  const sockets = [];
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field === endpointsField) sockets.push(socketOf(reader.message()));
    else reader.skip();
  }
  return sockets.filter(({ port }) => port !== 0);
}

function socketOf(endpoint: WireReader): { readonly address: string; readonly port: number } {
  let [address, port] = ['', 0];
  while (endpoint.next()) {
    if (endpoint.field === 3) address = endpoint.string();
    else if (endpoint.field === 4) port = endpoint.uint();
    else endpoint.skip();
  }
  return { address, port };
}

function zoneOf(locality: WireReader): string {
  let zone = '';
  while (locality.next()) {
    if (locality.field === zoneField) zone = locality.string();
    else locality.skip();
  }
  return zone;
}

/** The spec with another status, and every other byte as it is. */
export function withStatus(spec: Uint8Array, status: number): Uint8Array {
  const reader = new WireReader(spec);
  let [start, end] = [spec.length, spec.length];
  for (let at = 0; reader.next(); at = reader.offset) {
    reader.skip();
    if (reader.field === statusField) [start, end] = [at, reader.offset];
    // If the field is absent, insert it in field order, as a client would.
    else if (reader.field > statusField && end === spec.length) start = end = at;
  }
  return specWriter.raw(spec.subarray(0, start)).uint(statusField, status).raw(spec.subarray(end)).finish();
}

/** Remaps the view's lease id for a restored cluster. */
export function withLease(view: Uint8Array, leaseIdOf: (former: number) => number): Uint8Array {
  const meta = metaOf(view);
  if (meta.leaseId === 0) return view;
  const moved = { ...meta, leaseId: leaseIdOf(meta.leaseId) };
  writeView(viewWriter, specOf(view), moved, storedConditionOf(view), storedRouteOf(view), warmUpMarkOf(view));
  return viewWriter.finish();
}

/** The server's fields of a view that this member has written or checked. */
export function metaOf(view: Uint8Array): InstanceMeta {
  const reader = new WireReader(view);
  reader.next();
  reader.skip();
  reader.next();
  return readMeta(reader.message(), false);
}

/** The revision of the last spec change. */
export function specRevisionOf({ specRevision, modifyRevision }: InstanceMeta): number {
  return specRevision === 0 ? modifyRevision : specRevision;
}

/** Returns undefined if the instance is neither failing nor drained, whatever its status. */
export function storedConditionOf(view: Uint8Array): StoredCondition | undefined {
  const reader = readerAt(view, conditionField);
  return reader && readCondition(reader.message());
}

/** The encoded rollcall.v1.RouteMark; undefined: its service has no route. */
export function storedRouteOf(view: Uint8Array): Uint8Array | undefined {
  return readerAt(view, routeField)?.bytes();
}

export function routeMarkOf(view: Uint8Array): RouteMark | undefined {
  const reader = readerAt(view, routeField);
  return reader && routeMark.read(reader.message());
}

export function warmUpMarkOf(view: Uint8Array): WarmUpMark | undefined {
  const reader = readerAt(view, warmUpField);
  return reader && warmUpMark.read(reader.message());
}

function readerAt(view: Uint8Array, field: number): WireReader | undefined {
  const reader = new WireReader(view);
  while (reader.next()) {
    if (reader.field === field) return reader;
    reader.skip();
  }
  return undefined;
}

/** Like `storedConditionOf`, but decodes the drain. */
export function conditionOf(view: Uint8Array): InstanceCondition | undefined {
  const stored = storedConditionOf(view);
  return stored && { ...stored, drain: stored.drain && decodeDrain(stored.drain) };
}

/** Whether the instance is up, not failing its check, and not drained. */
export function isCallable(view: Uint8Array): boolean {
  // Scans call this for every instance, so it reads the view once, and slices nothing.
  const reader = new WireReader(view);
  reader.next();
  const spec = reader.message();
  reader.next();
  reader.skip();
  if (reader.next() && reader.field === conditionField) return false;
  return (numberIn(spec, statusField) || statusUp) === statusUp;
}

/** Like `isCallable`, but ignores the health check. */
export function isOffered(view: Uint8Array): boolean {
  return storedConditionOf(view)?.drain === undefined && statusOf(specOf(view)) === statusUp;
}

/**
 * Like `metaOf`, for a view from outside the process. Throws InvariantError unless `writeView` could have produced it.
 * Startup validates every current and historical view, so this avoids re-encoding: it suffices that varints are minimal
 * and that fields are in order, unique and non-zero.
 */
export function checkedMetaOf(view: Uint8Array): InstanceMeta {
  const meta = decodeStrictly('instance view', view, (reader) => {
    assert(nextField(reader) === specField && reader.wireType === 2, 'instance view: spec expected');
    reader.skip();
    assert(nextField(reader) === metaField, 'instance view: meta expected');
    const found = readMeta(reader.message(), true);
    let field = nextField(reader);
    if (field === conditionField) {
      checkCondition(reader.bytes());
      field = nextField(reader);
    }
    if (field === routeField) {
      checkMark(routeMark, reader.bytes());
      field = nextField(reader);
    }
    if (field === 0) return found;
    assert(field === warmUpField, 'instance view: condition, route or warm-up expected');
    checkMark(warmUpMark, reader.bytes());
    return found;
  });
  assertRevisions(meta);
  return meta;
}

function checkMark<Mark extends object>(message: ProtoMessage<Mark>, bytes: Uint8Array): void {
  const written = message.write(viewWriter.reset(), message.read(new WireReader(bytes))).finish();
  assert(Buffer.compare(written, bytes) === 0, 'mark of an instance: non-canonical encoding');
}

function assertRevisions({ createRevision, incarnation, modifyRevision, specRevision }: InstanceMeta): void {
  assert(
    createRevision <= incarnation && incarnation <= modifyRevision,
    () => `instance created at ${createRevision}, incarnation ${incarnation}, at ${modifyRevision}`,
  );
  assert(
    specRevision === 0 || (incarnation <= specRevision && specRevision < modifyRevision),
    () => `spec of ${specRevision} in an instance of ${incarnation}, changed at ${modifyRevision}`,
  );
}

/** 0 at the end. */
function nextField(reader: WireReader): number {
  return reader.next() ? reader.field : 0;
}

/** @param isChecked Whether anything that `writeView` would not write is a broken invariant. */
function readMeta(reader: WireReader, isChecked: boolean): InstanceMeta {
  let last = 0;
  let incarnation = 0;
  let createRevision = 0;
  let modifyRevision = 0;
  let createTimeMs = 0;
  let modifyTimeMs = 0;
  let leaseId = 0;
  let specRevision = 0;
  while (reader.next()) {
    const value = reader.uint();
    assert(!isChecked || (value > 0 && reader.field > last), 'instance meta: non-canonical encoding');
    last = reader.field;
    if (reader.field === 1) incarnation = value;
    else if (reader.field === 2) createRevision = value;
    else if (reader.field === 3) modifyRevision = value;
    else if (reader.field === 4) createTimeMs = value;
    else if (reader.field === 5) modifyTimeMs = value;
    else if (reader.field === 6) leaseId = value;
    else {
      assert(reader.field === 7, () => `instance meta: unknown field ${reader.field}`);
      specRevision = value;
    }
  }
  return { incarnation, createRevision, modifyRevision, createTimeMs, modifyTimeMs, leaseId, specRevision };
}
