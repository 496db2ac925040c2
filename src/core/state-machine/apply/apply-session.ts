import { assert, unreachable } from '../../../base/assert.ts';
import { endLease } from './apply-lease.ts';
import { startInstance } from './apply-register.ts';
import type { ApplyTurn } from './apply-turn.ts';
import { decodeResult } from '../codecs/result-codec.ts';
import type { SessionRecord } from '../leases/session-table.ts';
import type {
  CommandBody,
  CommandResult,
  CommandRejection,
  RejectionReason,
  SessionOperation,
  SessionOutcome,
} from '../types.ts';
import { type InstanceMeta, metaOf, specOf } from '../codecs/view-codec.ts';

type Write = Extract<CommandBody, { kind: 'write-session' }>;
type Attach = Extract<CommandBody, { kind: 'attach-session' }>;
type Close = Extract<CommandBody, { kind: 'close-session' }>;
type Operation<Kind extends SessionOperation['kind']> = Extract<SessionOperation, { kind: Kind }>;

/** The field of a stream's requests that names the session. */
const sessionField = 'open.session_id';

export const sessionCommands = {
  'open-session': applyOpenSession,
  'attach-session': applyAttachSession,
  'write-session': applyWriteSession,
  'close-session': applyCloseSession,
} as const;

/** Opens a session: a lease plus a record of its owner's writes. */
function applyOpenSession(turn: ApplyTurn, { ttlMs }: Extract<CommandBody, { kind: 'open-session' }>): CommandResult {
  const sessionId = turn.grantLease(ttlMs, false);
  turn.sessions.open(sessionId);
  return { kind: 'session-opened', revision: turn.revision, sessionId, ttlMs, attachment: 1, lastSequence: 0 };
}

/**
 * Resumes the session on a new stream, which fences earlier streams and restarts the TTL. The client numbers its
 * streams, so the current number is a retry and a lower one is stale.
 */
function applyAttachSession(turn: ApplyTurn, body: Attach): CommandResult {
  const { sessionId, attachment } = body;
  const record = turn.sessions.get(sessionId);
  const lease = turn.leases.info(sessionId);
  if (record === undefined || lease === undefined) return unknownSession(turn);
  if (attachment < record.attachment) return taken(turn, record);
  if (attachment > record.attachment) {
    turn.sessions.attach(sessionId, attachment);
    turn.restartLease(sessionId);
    turn.sessionChanged({ kind: 'attached', sessionId, attachment });
  }
  const { lastSequence } = record;
  return { kind: 'session-opened', revision: turn.revision, sessionId, ttlMs: lease.ttlMs, attachment, lastSequence };
}

/**
 * Applies a session's next write in one revision. A rejected operation does not affect the others. A retry of the last
 * write returns the stored result, so a write whose response was lost is applied only once.
 */
function applyWriteSession(turn: ApplyTurn, body: Write): CommandResult {
  const { sessionId, sequence } = body;
  const record = turn.sessions.get(sessionId);
  if (record === undefined) return unknownSession(turn);
  if (record.attachment !== body.attachment) return taken(turn, record);
  const { lastSequence } = record;
  if (sequence === lastSequence) return repeated(turn, body, record);
  if (sequence < lastSequence) return turn.reject('SUPERSEDED', 'write.sequence', 'write-applied', lastSequence);
  if (sequence > lastSequence + 1) return turn.reject('INVALID_FIELD', 'write.sequence', 'write-missing', lastSequence);
  const outcomes = body.operations.map((operation) => applyOperation(turn, sessionId, operation));
  const result = { kind: 'session-written', revision: turn.revision, sequence, outcomes } as const;
  turn.sessions.written(sessionId, result);
  return result;
}

/** Returns the stored result for a retry. Rejects a write with a different number of operations. */
function repeated(turn: ApplyTurn, { operations }: Write, record: SessionRecord): CommandResult {
  const result = decodeResult(record.result);
  assert(result.kind === 'session-written', 'the stored result of a session is of the wrong kind');
  if (result.outcomes.length === operations.length) return result;
  return turn.reject('REQUEST_ID_REUSED', 'write.sequence', 'write-differs', result.outcomes.length);
}

/** Closes the session at its owner's request and removes its instances. */
function applyCloseSession(turn: ApplyTurn, body: Close, reason: string): CommandResult {
  const record = turn.sessions.get(body.sessionId);
  if (record === undefined) return unknownSession(turn);
  if (record.attachment !== body.attachment) return taken(turn, record);
  return endLease(turn, body.sessionId, 'closed', reason);
}

function applyOperation(turn: ApplyTurn, sessionId: number, operation: SessionOperation): SessionOutcome {
  const view = turn.catalog.view(operation.name);
  switch (operation.kind) {
    case 'register':
      return operation.restore
        ? restore(turn, sessionId, operation, view)
        : start(turn, sessionId, operation, view === undefined ? undefined : metaOf(view));
    case 'update':
      return update(turn, sessionId, operation, view);
    case 'deregister':
      return deregister(turn, sessionId, operation, view);
    default:
      return unreachable(operation);
  }
}

/** Creates a new incarnation, replacing any existing instance. */
function start(
  turn: ApplyTurn,
  sessionId: number,
  { name, restore: isRestored, spec }: Operation<'register'>,
  current: InstanceMeta | undefined,
): SessionOutcome {
  turn.sessions.clearLost(sessionId, name);
  const incarnation = turn.obtainRevision();
  const arrival = isRestored ? 'restored' : current?.leaseId === sessionId ? undefined : 'started';
  startInstance(turn, name, spec, current, sessionId, undefined, arrival);
  return { status: current === undefined ? 'registered' : 'replaced', incarnation, reason: '' };
}

/**
 * Handles a client's automatic re-registration after its previous session ended. It never displaces another owner: an
 * instance that this session lost stays lost until it is explicitly registered.
 */
function restore(
  turn: ApplyTurn,
  sessionId: number,
  operation: Operation<'register'>,
  view: Uint8Array | undefined,
): SessionOutcome {
  const { name, spec, ownIncarnation } = operation;
  const current = view === undefined ? undefined : metaOf(view);
  const isLost = turn.sessions.hasLost(sessionId, name);
  if (view === undefined || current === undefined) {
    // If the list of lost instances overflowed, this instance may be missing from it.
    const mayBeLost = isLost || turn.sessions.get(sessionId)?.moreLost === true;
    return mayBeLost ? rejected('SUPERSEDED', undefined) : start(turn, sessionId, operation, undefined);
  }
  // The client had replaced this instance before a restored backup brought it back.
  const isOutdated = current.incarnation < ownIncarnation && current.incarnation <= turn.restoredAt && !isLost;
  if (isOutdated && turn.allows('restore-over-backup')) return start(turn, sessionId, operation, current);
  if (current.leaseId === sessionId && Buffer.compare(specOf(view), spec) === 0) return unchanged(current);
  const isOwn = ownIncarnation > 0 && ownIncarnation === current.incarnation && !isLost;
  return isOwn ? start(turn, sessionId, operation, current) : rejected('SUPERSEDED', current);
}

function update(
  turn: ApplyTurn,
  sessionId: number,
  { name, spec, incarnation }: Operation<'update'>,
  view: Uint8Array | undefined,
): SessionOutcome {
  if (view === undefined) return rejected('UNKNOWN_INSTANCE', undefined);
  const current = metaOf(view);
  if (!isHeld(sessionId, current, incarnation)) return rejected('SUPERSEDED', current);
  if (Buffer.compare(specOf(view), spec) === 0) return unchanged(current);
  turn.obtainRevision();
  turn.replaceSpec(name, spec, view);
  return { status: 'updated', incarnation: current.incarnation, reason: '' };
}

function deregister(
  turn: ApplyTurn,
  sessionId: number,
  { name, incarnation, reason }: Operation<'deregister'>,
  view: Uint8Array | undefined,
): SessionOutcome {
  if (view === undefined) return { status: 'absent', incarnation: 0, reason: '' };
  const current = metaOf(view);
  if (!isHeld(sessionId, current, incarnation)) return rejected('SUPERSEDED', current);
  turn.obtainRevision();
  assert(!turn.removeInstance(name, 'deregistered', reason), 'removing an instance deleted the lease of its session');
  return { status: 'deregistered', incarnation: 0, reason: '' };
}

/** @param incarnation 0: whichever the session holds. */
function isHeld(sessionId: number, current: InstanceMeta, incarnation: number): boolean {
  return current.leaseId === sessionId && (incarnation === 0 || incarnation === current.incarnation);
}

function unchanged({ incarnation }: InstanceMeta): SessionOutcome {
  return { status: 'unchanged', incarnation, reason: '' };
}

function rejected(reason: RejectionReason, current: InstanceMeta | undefined): SessionOutcome {
  return { status: 'refused', incarnation: current?.incarnation ?? 0, reason };
}

function unknownSession(turn: ApplyTurn): CommandRejection {
  return turn.reject('UNKNOWN_SESSION', sessionField, 'session-absent');
}

function taken(turn: ApplyTurn, { attachment }: SessionRecord): CommandRejection {
  return turn.reject('SESSION_TAKEN', sessionField, 'session-taken', attachment);
}
