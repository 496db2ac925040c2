import { assert } from '../../../base/assert.ts';
import { checked, encoded, fields, flag, text, variant, varint, word } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { numberedId } from './numbered-ids.ts';
import { recordsWith, type Table, type TableReader, type TableRecord, type TableTurn } from './table.ts';

/** Part of the format: a member halts at a command beyond these limits. */
export const lockTableLimits = { nameBytesMax: 512 } as const;

export interface LockName {
  readonly namespace: string;
  readonly name: string;
}

/** A lock's holder or waiter. */
export interface LockOwner {
  readonly leaseId: number;
  readonly identity: string;
  readonly origin: string;
  readonly reason: string;
  /** When it acquired the lock or joined the queue. Unix ms, for display only. */
  readonly timeMs: number;
}

export interface HeldLock extends LockName {
  /** The fencing token: the revision at which the lock was acquired. */
  readonly fence: number;
  readonly holder: LockOwner;
}

export type LockCommand =
  | ({
      readonly kind: 'lock';
      /** Distinguishes calls on the same lease. The latest call owns the queue position. */
      readonly call: number;
      /** If false, fails instead of waiting for a held lock. */
      readonly waits: boolean;
    } & Omit<LockOwner, 'timeMs'> &
      LockName)
  /** Releases a lock or leaves its queue. A non-zero `call` must match, or the command is ignored. */
  | ({ readonly kind: 'unlock'; readonly leaseId: number; readonly call: number } & LockName)
  /** Releases the locks and queue positions of an ended lease. Ignored in another term. */
  | { readonly kind: 'release'; readonly leaseId: number; readonly term: number };

/** A lease's claim on a lock. */
export interface LockClaim {
  /** The latest call that requested the lock. */
  readonly call: number;
  /** False while waiting. */
  readonly isHeld: boolean;
}

export interface LockResult {
  readonly outcome: 'held' | 'waiting' | 'taken' | 'released' | 'absent' | 'lease-absent';
  /** The fencing token if the lock is now held, otherwise 0. */
  readonly fence: number;
}

export const lockTableName = 'locks';
const heldScope = 'held';
const queueScope = 'queue';
const leaseScopeStart = 'lease:';

const owner = { leaseId: varint, identity: text, origin: text, reason: text };
const name = checked(text, (value) => {
  assert(/^[!-~]+$/.test(value) && value.length <= lockTableLimits.nameBytesMax, 'invalid lock name');
});
const lock = { namespace: text, name };
const commandShape = variant<LockCommand>('change of a lock', {
  lock: fields({ ...lock, ...owner, call: varint, waits: flag }),
  unlock: fields({ ...lock, leaseId: varint, call: varint }),
  release: fields({ leaseId: varint, term: varint }),
});
const outcomes = ['held', 'waiting', 'taken', 'released', 'absent', 'lease-absent'] as const;
const resultShape = fields<LockResult>({ outcome: word(outcomes, 'outcome'), fence: varint });
const ownerShape = fields<LockOwner>({ ...owner, timeMs: varint });
const shareShape = fields<LockClaim>({ call: varint, isHeld: flag });

/**
 * Locks, and who waits for them. Records, by scope:
 *
 *   held      by lock: its holder. The revision of its last change is the fencing token.
 *   queue     by lock and number: who waits, in the order of their calls
 *   lease:ID  by lock: what a lease holds or waits for. Whoever waits follows this scope.
 */
export const lockTable: Table<LockCommand, LockResult> = {
  name: lockTableName,
  commands: commandShape,
  results: resultShape,
  changesMax: 1_000,
  isFollowed: (scope) => scope !== heldScope && scope !== queueScope,
  isNumbered: (scope) => scope === queueScope,
  apply: (turn, command) => {
    if (command.kind === 'lock') return take(turn, command);
    if (command.kind === 'release') return release(turn, command);
    const share = claimIn(turn, command.leaseId, command);
    if (share === undefined || (command.call !== 0 && command.call !== share.call))
      return { outcome: 'absent', fence: 0 };
    giveUp(turn, command.leaseId, idOf(command));
    return { outcome: share.isHeld ? 'released' : 'absent', fence: 0 };
  },
};

export function encodeLockCommand(command: LockCommand): Uint8Array {
  return encoded(commandShape, command);
}

export function decodeLockResult(result: Uint8Array): LockResult {
  return decodeStrictly('result of a change of a lock', result, (reader) => resultShape.read(reader));
}

/** The scope of the feed for what a lease holds and waits for. */
export function leaseScope(leaseId: number): string {
  return `${leaseScopeStart}${leaseId}`;
}

/**
 * Remaps a record's lease ids for a restored cluster. Returns undefined for waiters, whose calls have ended.
 *
 * @param leaseIdOf Maps an old lease id to the new one.
 */
export function restoredLock(
  { id, scope, value }: Pick<TableRecord, 'scope' | 'id' | 'value'>,
  leaseIdOf: (former: number) => number,
): Pick<TableRecord, 'scope' | 'id' | 'value'> | undefined {
  if (scope === queueScope) return undefined;
  if (scope === heldScope) {
    const holder = ownerOf(value);
    return { scope, id, value: encoded(ownerShape, { ...holder, leaseId: leaseIdOf(holder.leaseId) }) };
  }
  return shareOf(value).isHeld
    ? { scope: leaseScope(leaseIdOf(Number(scope.slice(leaseScopeStart.length)))), id, value }
    : undefined;
}

/** Undefined: the lease neither holds the lock nor waits for it. */
export function claimIn(table: TableReader, leaseId: number, of: LockName): LockClaim | undefined {
  const record = table.get(leaseScope(leaseId), idOf(of));
  return record && shareOf(record.value);
}

export function lockIn(table: TableReader, of: LockName): HeldLock | undefined {
  const record = table.get(heldScope, idOf(of));
  return record && { ...of, fence: record.modifyRevision, holder: ownerOf(record.value) };
}

/** Yields a namespace's locks with a prefix, in byte order. Do not modify the table while iterating. */
export function* locksIn(
  table: TableReader,
  namespace: string,
  prefix: string,
  afterName: string,
): Generator<HeldLock, void, undefined> {
  const start = idOf({ namespace, name: prefix });
  const afterId = idOf({ namespace, name: afterName });
  for (const { id, modifyRevision: fence, value } of recordsWith(table, heldScope, start, afterId)) {
    yield { namespace, name: id.slice(namespace.length + 1), fence, holder: ownerOf(value) };
  }
}

/** The namespaces with held locks. */
export function lockNamespaces(table: TableReader): string[] {
  const namespaces = new Set<string>();
  for (const { id } of table.records(heldScope, '')) namespaces.add(id.slice(0, id.indexOf('/')));
  return [...namespaces];
}

/** Yields a lock's waiters in queue order. */
export function* waitersIn(table: TableReader, of: LockName): Generator<LockOwner, void, undefined> {
  for (const { waiter } of queueOf(table, idOf(of))) yield waiter;
}

/** The waiters of all locks. */
export function* allWaiters(table: TableReader): Generator<LockOwner, void, undefined> {
  for (const { value } of table.records(queueScope, '')) yield ownerOf(value);
}

export function countLocks(table: { count(scope: string): number }): {
  readonly held: number;
  readonly waiting: number;
} {
  return { held: table.count(heldScope), waiting: table.count(queueScope) };
}

/** Counts the held locks of a namespace, but stops at `countMax`. */
export function countLocksIn(table: TableReader, namespace: string, countMax: number): number {
  let count = 0;
  for (const _ of recordsWith(table, heldScope, `${namespace}/`)) if (++count >= countMax) break;
  return count;
}

/** A cursor over all holders and waiters. */
export interface LockCursor {
  readonly scope: string;
  readonly id: string;
}

/** The initial cursor. */
export const initialLockCursor: LockCursor = { scope: heldScope, id: '' };

/** Returns a page of the lease ids of holders and waiters, and the next cursor (undefined at the end). */
export function leasesWithLocks(
  table: TableReader,
  { id: afterId, scope }: LockCursor,
  countMax: number,
): { readonly leaseIds: readonly number[]; readonly next: LockCursor | undefined } {
  const leaseIds: number[] = [];
  for (const { id, value } of table.records(scope, afterId)) {
    leaseIds.push(ownerOf(value).leaseId);
    if (leaseIds.length === countMax) return { leaseIds, next: { scope, id } };
  }
  return { leaseIds, next: scope === heldScope ? { scope: queueScope, id: '' } : undefined };
}

function take(turn: TableTurn, command: Extract<LockCommand, { kind: 'lock' }>): LockResult {
  const { call, leaseId, waits } = command;
  if (!turn.isLeaseLive(leaseId)) return { outcome: 'lease-absent', fence: 0 };
  const id = idOf(command);
  const former = lockIn(turn, command);
  if (former !== undefined && !turn.isLeaseLive(former.holder.leaseId)) giveUp(turn, former.holder.leaseId, id);
  const isFree = lockIn(turn, command) === undefined;
  const share = claimIn(turn, leaseId, command);
  if (share?.isHeld !== true && !isFree && !waits) {
    if (share !== undefined) giveUp(turn, leaseId, id);
    return { outcome: 'taken', fence: 0 };
  }
  const isHeld = isFree || share?.isHeld === true;
  const revision = turn.put(leaseScope(leaseId), id, encoded(shareShape, { call, isHeld }), '');
  const { identity, origin, reason } = command;
  const value = encoded(ownerShape, { leaseId, identity, origin, reason, timeMs: turn.wallMs });
  if (isFree) turn.put(heldScope, id, value, '');
  else if (share === undefined) turn.put(queueScope, numberedId(id, revision), value, '');
  return isHeld ? { outcome: 'held', fence: lockIn(turn, command)?.fence ?? 0 } : { outcome: 'waiting', fence: 0 };
}

function release(turn: TableTurn, { leaseId, term }: Extract<LockCommand, { kind: 'release' }>): LockResult {
  if (term !== turn.term || turn.isLeaseLive(leaseId)) return { outcome: 'absent', fence: 0 };
  const ids: string[] = [];
  for (const { id } of turn.records(leaseScope(leaseId))) {
    ids.push(id);
    if (ids.length === turn.limits.locksReleasedMax) break;
  }
  for (const id of ids) giveUp(turn, leaseId, id);
  return { outcome: ids.length > 0 ? 'released' : 'absent', fence: 0 };
}

/** Removes a lease's claim on a lock. If it held the lock, the next waiter with a live lease gets it. */
function giveUp(turn: TableTurn, leaseId: number, id: string): void {
  const share = turn.get(leaseScope(leaseId), id);
  assert(share !== undefined, 'lease neither holds nor awaits the lock');
  turn.remove(leaseScope(leaseId), id, '');
  if (!shareOf(share.value).isHeld) {
    turn.remove(queueScope, numberedId(id, share.createRevision), '');
    return;
  }
  for (const { place, waiter } of queueOf(turn, id)) {
    // A separate `release` command removes the waiters of ended leases.
    if (!turn.isLeaseLive(waiter.leaseId)) continue;
    const next = turn.get(leaseScope(waiter.leaseId), id);
    assert(next !== undefined, 'a waiter without its lease');
    turn.remove(queueScope, place, '');
    turn.put(leaseScope(waiter.leaseId), id, encoded(shareShape, { ...shareOf(next.value), isHeld: true }), '');
    turn.put(heldScope, id, encoded(ownerShape, { ...waiter, timeMs: turn.wallMs }), '');
    return;
  }
  turn.remove(heldScope, id, '');
}

function* queueOf(
  table: TableReader,
  id: string,
): Generator<{ readonly place: string; readonly waiter: LockOwner }, void, undefined> {
  for (const { id: place, value } of table.numbers(queueScope, id)) yield { place, waiter: ownerOf(value) };
}

function idOf({ name: ofLock, namespace }: LockName): string {
  return `${namespace}/${ofLock}`;
}

function shareOf(value: Uint8Array): LockClaim {
  return decodeStrictly('lock of a lease', value, (reader) => shareShape.read(reader));
}

function ownerOf(value: Uint8Array): LockOwner {
  return decodeStrictly('holder of a lock', value, (reader) => ownerShape.read(reader));
}
