import { encoded, fields, flag, text, varint } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { commandLimits } from '../codecs/command-shapes.ts';
import {
  configKeyIn,
  deletedKey,
  heldScope,
  heldScopeStart,
  namespaceShape,
  withLeaseOfHold,
  writeKey,
} from './config-table.ts';
import type { TableHistory, TableSize } from '../interfaces.ts';
import type { TableReader, TableRecord, TableTurn } from './table.ts';

/** A Consul session: a lease that can lock keys. */
export interface KeySession {
  readonly leaseId: number;
  readonly namespace: string;
  /** The lease's TTL is twice this. With 0, the leader renews the lease until the session is destroyed. */
  readonly ttlMs: number;
  /** How long its keys cannot be acquired after the session ends. */
  readonly lockDelayMs: number;
  /** Whether its keys are deleted, instead of released, when the session ends. */
  readonly deletesKeys: boolean;
  /** The remaining client-supplied fields, as JSON. */
  readonly about: string;
}

export interface OpenedKeySession extends KeySession {
  readonly createRevision: number;
}

/** Releases as many keys of an ended session as fit into one revision. Ignored in another term. */
export interface EndSessionCommand {
  readonly kind: 'end-session';
  readonly leaseId: number;
  readonly term: number;
}

export type OpenSessionCommand = { readonly kind: 'open-session' } & KeySession;

const sessionsScope = 'sessions';
const delaysScope = 'delays';
const delayEndsScope = 'delayends';
/** Lease TTL for a session without a TTL. The leader renews it. */
const endlessLeaseMs = 60_000;
const numberDigits = 16;
const nothing = new Uint8Array(0);

const facts = { namespace: namespaceShape, ttlMs: varint, lockDelayMs: varint, deletesKeys: flag, about: text };
const sessionShape = fields<Omit<KeySession, 'leaseId'>>(facts);
export const openSessionShape = fields<KeySession>({ leaseId: varint, ...facts });
export const endSessionShape = fields<Omit<EndSessionCommand, 'kind'>>({ leaseId: varint, term: varint });

/** The scope of the feed for all sessions. */
export const keySessionsScope = sessionsScope;

/** The size of the table, with sessions excluded from the record count. */
export function sizeOfKeys(table: Pick<TableHistory, 'count' | 'size'>): TableSize {
  const { bytes, followed } = table.size;
  return { bytes, followed: followed - table.count(sessionsScope) };
}

/** Also finds a session whose lease has ended, until its keys are released. */
export function keySessionIn(table: TableReader, leaseId: number): OpenedKeySession | undefined {
  const record = table.get(sessionsScope, idOf(leaseId));
  return record && { leaseId, createRevision: record.createRevision, ...sessionOf(record.value) };
}

/** Yields the sessions after `afterLeaseId` by lease id. Do not modify the table while iterating. */
export function* keySessionsIn(table: TableReader, afterLeaseId = 0): Generator<OpenedKeySession, void, undefined> {
  for (const { createRevision, id, value } of table.records(sessionsScope, idOf(afterLeaseId))) {
    yield { leaseId: Number(id), createRevision, ...sessionOf(value) };
  }
}

/** Returns false if the lease is not live. */
export function openSession(turn: TableTurn, { leaseId, ...session }: OpenSessionCommand): boolean {
  if (!turn.isLeaseLive(leaseId)) return false;
  turn.put(sessionsScope, idOf(leaseId), encoded(sessionShape, session), '');
  return true;
}

export function endSession(turn: TableTurn, { leaseId, term }: EndSessionCommand): void {
  const session = keySessionIn(turn, leaseId);
  if (session === undefined || term !== turn.term || turn.isLeaseLive(leaseId)) return;
  const ids = keysToFree(turn, leaseId);
  forgetDelays(turn, 2 * ids.length + 1);
  for (const id of ids) {
    const at = id.indexOf('/');
    const [namespace, key] = [id.slice(0, at), id.slice(at + 1)];
    const present = configKeyIn(turn, namespace, key);
    if (present === undefined) continue;
    const hold = { leaseId: 0, lockIndex: present.hold?.lockIndex ?? 0 };
    writeKey(turn, namespace, key, session.deletesKeys ? deletedKey : { ...present, hold });
    if (session.lockDelayMs > 0) delay(turn, id, turn.replicatedMs + session.lockDelayMs);
  }
  if (turn.count(heldScope(leaseId)) === 0) turn.remove(sessionsScope, idOf(leaseId), '');
}

/**
 * Remaps a record's lease ids for a restored cluster. Clients can then no longer renew their sessions, so every session
 * ends with its lease, even one that had no TTL.
 *
 * @param leaseIdOf Maps an old lease id to the new one.
 */
export function restoredKeyRecord(
  { id, scope, value }: Pick<TableRecord, 'scope' | 'id' | 'value'>,
  leaseIdOf: (former: number) => number,
): Pick<TableRecord, 'scope' | 'id' | 'value'> {
  if (scope.startsWith('=')) return { scope, id, value: withLeaseOfHold(value, leaseIdOf) };
  if (scope.startsWith(heldScopeStart)) {
    return { scope: heldScope(leaseIdOf(Number(scope.slice(heldScopeStart.length)))), id, value };
  }
  if (scope !== sessionsScope) return { scope, id, value };
  const session = sessionOf(value);
  const ttlMs = session.ttlMs || endlessLeaseMs / 2;
  return { scope, id: idOf(leaseIdOf(Number(id))), value: encoded(sessionShape, { ...session, ttlMs }) };
}

/** How long the lease of a session lives without a renewal. */
export function leaseMsOf({ ttlMs }: Pick<KeySession, 'ttlMs'>): number {
  if (ttlMs === 0) return endlessLeaseMs;
  const { ttlMsMax } = commandLimits;
  return 2 * ttlMs < ttlMsMax ? 2 * ttlMs : ttlMsMax;
}

/** Whether the key is still in the lock delay of an ended session. */
export function isDelayed(turn: TableTurn, namespace: string, key: string): boolean {
  const record = turn.get(delaysScope, `${namespace}/${key}`);
  return record !== undefined && endOf(record.value) > turn.replicatedMs;
}

/** As many keys of a session as one revision may change. */
function keysToFree(turn: TableTurn, leaseId: number): readonly string[] {
  const ids: string[] = [];
  let bytes = 0;
  for (const { id } of turn.records(heldScope(leaseId))) {
    const at = id.indexOf('/');
    bytes += configKeyIn(turn, id.slice(0, at), id.slice(at + 1))?.value.length ?? 0;
    if (ids.length === turn.limits.locksReleasedMax) break;
    if (ids.length > 0 && bytes > turn.limits.revisionBytesMax) break;
    ids.push(id);
  }
  return ids;
}

function delay(turn: TableTurn, id: string, endMs: number): void {
  const before = turn.get(delaysScope, id);
  if (before !== undefined) turn.remove(delayEndsScope, `${idOf(endOf(before.value))}/${id}`, '');
  turn.put(delaysScope, id, encoded(varint, endMs), '');
  turn.put(delayEndsScope, `${idOf(endMs)}/${id}`, nothing, '');
}

/** Removes expired lock delays, oldest first. */
function forgetDelays(turn: TableTurn, countMax: number): void {
  const over: string[] = [];
  for (const { id } of turn.records(delayEndsScope)) {
    if (Number(id.slice(0, numberDigits)) > turn.replicatedMs || over.length === countMax) break;
    over.push(id);
  }
  for (const id of over) {
    turn.remove(delayEndsScope, id, '');
    turn.remove(delaysScope, id.slice(numberDigits + 1), '');
  }
}

function sessionOf(value: Uint8Array): Omit<KeySession, 'leaseId'> {
  return decodeStrictly('session of keys', value, (reader) => sessionShape.read(reader));
}

function endOf(value: Uint8Array): number {
  return decodeStrictly('delay of a key', value, (reader) => varint.read(reader));
}

function idOf(number: number): string {
  return `${number}`.padStart(numberDigits, '0');
}
