/*
 * Results as stored for retries and forwarded from the leader to the member that was called. Positional like the
 * commands: format kind revision, then the fields of the kind in the order below.
 *
 *   batch-registered = leaseId ttlMs count {status incarnation}
 *   session-opened   = sessionId ttlMs attachment lastSequence
 *   session-written  = sequence count {status [reason, where refused] incarnation}
 *   refused          = reason message field                 (below the feature level `refusal-facts`)
 *   refused-by-facts = reason field problem found item
 *   registered-chosen = as registered, then spec
 *   lease-ids-raised = leaseId
 *   table-changed    = result
 *   judged           = changed
 *   drain-marked     = changed lastId
 *
 * An incarnation in a list is written as 0 for none, otherwise as its distance below the revision, plus 1: it is never
 * above, and mostly the revision itself.
 */
import { assert, unreachable } from '../../../base/assert.ts';
import type { WireReader } from '../../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { decodeStrictly, expectFormat, readChoice, readFlag } from '../../../base/encoding/strict-decode.ts';
import { stateMachineLimits } from '../types.ts';
import type {
  BatchOutcome,
  CommandResult,
  CommandRejection,
  RejectionProblem,
  RejectionReason,
  SessionOutcome,
} from '../types.ts';

const resultFormat = 1;
/** List indexes are stored on disk: append only. */
const kinds = [
  'registered',
  'updated',
  'deregistered',
  'lease-granted',
  'lease-ended',
  'refused',
  'batch-registered',
  'session-opened',
  'session-written',
  'refused-by-facts',
  'registered-chosen',
  'lease-ids-raised',
  'table-changed',
  'judged',
  'drain-marked',
] as const satisfies readonly (CommandResult['kind'] | 'refused-by-facts')[];
const reasons = [
  'ALREADY_REGISTERED',
  'SUPERSEDED',
  'UNKNOWN_INSTANCE',
  'UNKNOWN_LEASE',
  'REQUEST_ID_REUSED',
  'OVERLOADED',
  'UNKNOWN_SESSION',
  'SESSION_TAKEN',
  'INVALID_FIELD',
  'CHANGED_MEANWHILE',
  'RIGHTS_CHANGED',
] as const satisfies readonly RejectionReason[];
const problems = [
  'instance-absent',
  'instance-there',
  'instance-ending',
  'lease-absent',
  'lease-of-session',
  'lease-not-ended',
  'expiry-of-other-term',
  'expiry-of-other-epoch',
  'session-absent',
  'session-taken',
  'write-applied',
  'write-missing',
  'write-differs',
  'request-id-reused',
  'request-ids-full',
  'instance-changed',
  'right-withdrawn',
  'change-too-large',
] as const satisfies readonly RejectionProblem[];
const batchStatuses = ['registered', 'replaced', 'kept'] as const satisfies readonly BatchOutcome['status'][];
const sessionStatuses = [
  'registered',
  'replaced',
  'updated',
  'unchanged',
  'deregistered',
  'absent',
  'refused',
] as const satisfies readonly SessionOutcome['status'][];

// Reset before each use: a broken invariant may have left half a message in it.
const writer = new WireWriter();

/** Throws InvariantError if a number is out of range. */
export function encodeResult(result: CommandResult): Uint8Array {
  writer.reset();
  const kind = 'problem' in result ? 'refused-by-facts' : result.kind;
  writer.byte(resultFormat).byte(kinds.indexOf(kind)).varint(result.revision);
  switch (result.kind) {
    case 'registered':
    case 'registered-chosen':
      writer
        .varint(result.incarnation)
        .varint(result.leaseId)
        .varint(result.ttlMs)
        .byte(result.replaced ? 1 : 0);
      if (result.kind === 'registered-chosen') writer.sized(result.spec);
      break;
    case 'updated':
      writer.byte(result.changed ? 1 : 0);
      break;
    case 'deregistered':
      writer.byte(result.existed ? 1 : 0);
      break;
    case 'lease-granted':
      writer.varint(result.leaseId).varint(result.ttlMs);
      break;
    case 'lease-ids-raised':
      writer.varint(result.leaseId);
      break;
    case 'table-changed':
      writer.sized(result.result);
      break;
    case 'judged':
      writer.varint(result.changed);
      break;
    case 'drain-marked':
      writer.varint(result.changed).sizedString(result.lastId);
      break;
    case 'lease-ended':
      writer
        .byte(result.existed ? 1 : 0)
        .varint(result.instances)
        .varint(result.remaining);
      break;
    case 'refused':
      writer.byte(reasons.indexOf(result.reason));
      if ('message' in result) writer.sizedString(result.message).sizedString(result.field);
      else {
        const { field, problem, found, item } = result;
        writer.sizedString(field).byte(problems.indexOf(problem)).varint(found).varint(item);
      }
      break;
    case 'batch-registered':
      writer.varint(result.leaseId).varint(result.ttlMs).varint(result.items.length);
      for (const { status, incarnation } of result.items) {
        writer.byte(batchStatuses.indexOf(status));
        writeIncarnation(incarnation, result.revision);
      }
      break;
    case 'session-opened':
      writer.varint(result.sessionId).varint(result.ttlMs).varint(result.attachment).varint(result.lastSequence);
      break;
    case 'session-written':
      writer.varint(result.sequence).varint(result.outcomes.length);
      for (const outcome of result.outcomes) writeOutcome(outcome, result.revision);
      break;
    default:
      unreachable(result);
  }
  return writer.finish();
}

function writeOutcome({ status, incarnation, reason }: SessionOutcome, revision: number): void {
  assert((status === 'refused') === (reason !== ''), 'result: rejected operations, and no others, must have a reason');
  writer.byte(sessionStatuses.indexOf(status));
  if (reason !== '') writer.byte(reasons.indexOf(reason));
  writeIncarnation(incarnation, revision);
}

function writeIncarnation(incarnation: number, revision: number): void {
  assert(incarnation <= revision, 'result: incarnation above the revision');
  writer.varint(incarnation === 0 ? 0 : revision - incarnation + 1);
}

/** Throws InvariantError unless the bytes are exactly what this version writes. */
export function decodeResult(bytes: Uint8Array): CommandResult {
  return decodeStrictly('result', bytes, (reader) => {
    expectFormat(reader, resultFormat);
    const kind = readChoice(reader, kinds, 'result kind');
    return readFields(reader, kind, reader.varint());
  });
}

function readFields(reader: WireReader, kind: (typeof kinds)[number], revision: number): CommandResult {
  switch (kind) {
    case 'registered':
      return { kind, revision, ...readRegistered(reader) };
    case 'registered-chosen':
      return { kind, revision, ...readRegistered(reader), spec: reader.sized() };
    case 'updated':
      return { kind, revision, changed: readFlag(reader) };
    case 'deregistered':
      return { kind, revision, existed: readFlag(reader) };
    case 'lease-granted':
      return { kind, revision, leaseId: reader.varint(), ttlMs: reader.varint() };
    case 'lease-ids-raised':
      return { kind, revision, leaseId: reader.varint() };
    case 'table-changed':
      return { kind, revision, result: reader.sized() };
    case 'judged':
      return { kind, revision, changed: reader.varint() };
    case 'drain-marked':
      return { kind, revision, changed: reader.varint(), lastId: reader.sizedString() };
    case 'lease-ended':
      return {
        kind,
        revision,
        existed: readFlag(reader),
        instances: reader.varint(),
        remaining: reader.varint(),
      };
    case 'refused':
    case 'refused-by-facts':
      return readRejection(reader, kind, revision);
    case 'batch-registered':
      return {
        kind,
        revision,
        leaseId: reader.varint(),
        ttlMs: reader.varint(),
        items: readList(reader, () => ({
          status: readChoice(reader, batchStatuses, 'status'),
          incarnation: readIncarnation(reader, revision),
        })),
      };
    case 'session-opened':
      return {
        kind,
        revision,
        sessionId: reader.varint(),
        ttlMs: reader.varint(),
        attachment: reader.varint(),
        lastSequence: reader.varint(),
      };
    case 'session-written':
      return {
        kind,
        revision,
        sequence: reader.varint(),
        outcomes: readList(reader, () => readOutcome(reader, revision)),
      };
    default:
      return unreachable(kind);
  }
}

function readRegistered(reader: WireReader) {
  return {
    incarnation: reader.varint(),
    leaseId: reader.varint(),
    ttlMs: reader.varint(),
    replaced: readFlag(reader),
  };
}

function readRejection(reader: WireReader, form: 'refused' | 'refused-by-facts', revision: number): CommandRejection {
  const head = { kind: 'refused', revision, reason: readChoice(reader, reasons, 'refusal') } as const;
  if (form === 'refused') return { ...head, message: reader.sizedString(), field: reader.sizedString() };
  return {
    ...head,
    field: reader.sizedString(),
    problem: readChoice(reader, problems, 'problem'),
    found: reader.varint(),
    item: reader.varint(),
  };
}

function readList<T>(reader: WireReader, read: () => T): T[] {
  const count = reader.varint();
  assert(count <= stateMachineLimits.eventsPerRevisionMax, () => `result: ${count} items`);
  const items: T[] = [];
  for (let i = 0; i < count; i += 1) items.push(read());
  return items;
}

function readOutcome(reader: WireReader, revision: number): SessionOutcome {
  const status = readChoice(reader, sessionStatuses, 'status');
  const reason = status === 'refused' ? readChoice(reader, reasons, 'refusal') : '';
  return { status, incarnation: readIncarnation(reader, revision), reason };
}

function readIncarnation(reader: WireReader, revision: number): number {
  const distance = reader.varint();
  assert(distance <= revision, 'result: incarnation below 1');
  return distance === 0 ? 0 : revision - distance + 1;
}
