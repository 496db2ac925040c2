/*
 * The InstanceCondition of rollcall/v1/instance.proto: an instance's check failure and drain. It is stored with the
 * instance, but only if one of the two is present.
 */
import { assert } from '../../../base/assert.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';

/** Selects the instances to drain. The value is the id, version, zone or host as registered. */
export type DrainSelector =
  | { readonly kind: 'id' | 'version' | 'zone' | 'host'; readonly value: string }
  | { readonly kind: 'all'; readonly value: '' };

/** A drain requested by an operator. Times are Unix ms on the leader's clock, for display only. */
export interface Drain {
  readonly selector: DrainSelector;
  /** Only in responses, and never stored: see `withExemptions`. */
  readonly exemptServices?: readonly string[];
  readonly reason: string;
  readonly identity: string;
  readonly timeMs: number;
  /** 0: never. */
  readonly expiresMs: number;
  /** It covers all services on its host; from feature level 10 on. */
  readonly allServices?: true;
}

/** The check result. `failure` is a rollcall.v1.CheckFailure value, or 0 if the check is not failing. */
export interface Health {
  readonly failure: number;
  readonly failingSinceMs: number;
}

export interface InstanceCondition extends Health {
  readonly drain: Drain | undefined;
}

/** An InstanceCondition whose drain is still encoded. */
export interface StoredCondition extends Health {
  readonly drain: Uint8Array | undefined;
}

export const working: Health = { failure: 0, failingSinceMs: 0 };

/** In the order of the fields of rollcall.v1.DrainSelector. The index is stored on disk: append only. */
export const selectorKinds = [
  'id',
  'version',
  'zone',
  'all',
  'host',
] as const satisfies readonly DrainSelector['kind'][];
const writer = new WireWriter();

/** Writes the condition to `field`, unless it is empty. */
export function writeCondition(to: WireWriter, field: number, condition: StoredCondition): void {
  const { drain, failingSinceMs, failure } = condition;
  if (failure === 0 && drain === undefined) return;
  to.beginMessage(field).uint(1, failure).uint(2, failingSinceMs);
  if (drain !== undefined) to.bytesPresent(3, drain);
  to.endMessage();
}

/** Reads what `writeCondition` wrote. */
export function readCondition(reader: WireReader): StoredCondition {
  let [failure, failingSinceMs] = [0, 0];
  let drain: Uint8Array | undefined;
  while (reader.next()) {
    if (reader.field === 1) failure = reader.uint();
    else if (reader.field === 2) failingSinceMs = reader.uint();
    else {
      assert(reader.field === 3, () => `instance condition: unknown field ${reader.field}`);
      drain = reader.bytes();
    }
  }
  return { failure, failingSinceMs, drain };
}

/** Throws InvariantError unless `writeCondition` gives these bytes. */
export function checkCondition(bytes: Uint8Array): void {
  const condition = readCondition(new WireReader(bytes));
  const { drain, failingSinceMs, failure } = condition;
  assert(
    failure > 0 || (drain !== undefined && failingSinceMs === 0),
    'instance condition: neither failing nor drained',
  );
  const isSame = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;
  if (drain !== undefined) assert(isSame(encodeDrain(decodeDrain(drain)), drain), 'drain: non-canonical encoding');
  writer.reset();
  writeCondition(writer, 1, condition);
  const reader = new WireReader(writer.finish());
  reader.next();
  assert(isSame(reader.bytes(), bytes), 'instance condition: non-canonical encoding');
}

/** As rollcall.v1.Drain. */
export function encodeDrain({
  selector,
  reason,
  identity,
  timeMs,
  expiresMs,
  allServices,
  exemptServices,
}: Drain): Uint8Array {
  writer.reset();
  writer.beginMessage(1);
  if (selector.kind === 'all') writer.boolPresent(4, true);
  else writer.stringPresent(selectorKinds.indexOf(selector.kind) + 1, selector.value);
  writer.endMessage().string(2, reason).string(3, identity).uint(4, timeMs).uint(5, expiresMs);
  writer.bool(6, allServices === true);
  for (const each of exemptServices ?? []) writer.string(7, each);
  return writer.finish();
}

export function decodeDrain(bytes: Uint8Array): Drain {
  const reader = new WireReader(bytes);
  let selector: DrainSelector | undefined;
  let [reason, identity, timeMs, expiresMs, allServices] = ['', '', 0, 0, false];
  while (reader.next()) {
    if (reader.field === 1) selector = readSelector(reader.message());
    else if (reader.field === 2) reason = reader.string();
    else if (reader.field === 3) identity = reader.string();
    else if (reader.field === 4) timeMs = reader.uint();
    else if (reader.field === 6) allServices = reader.bool();
    else {
      assert(reader.field === 5, () => `drain: unknown field ${reader.field}`);
      expiresMs = reader.uint();
    }
  }
  assert(selector !== undefined, 'drain without a selector');
  return { selector, reason, identity, timeMs, expiresMs, ...(allServices && { allServices }) };
}

function readSelector(reader: WireReader): DrainSelector {
  assert(reader.next(), 'empty drain selector');
  const kind = selectorKinds[reader.field - 1];
  assert(kind !== undefined, () => `selector: unknown field ${reader.field}`);
  if (kind !== 'all') return { kind, value: reader.string() };
  assert(reader.bool(), 'empty drain selector');
  return { kind, value: '' };
}
