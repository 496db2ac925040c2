/*
 * The log encoding of commands. Every field is always written, in this order, numbers as varints, texts and bytes
 * with a length prefix. Equal commands therefore have equal bytes, and missing or trailing bytes are detected.
 *
 *   batch    = format wallMs elapsedMs count {length command}
 *   command  = 1 requestId origin reason identity
 *            | 2 requestId origin reason namespace service id spec identity   (register-chosen)
 *            | 3 allowedAt command                                            (one of the two above)
 *   identity = actor kind body           (must be identical in a retry)
 *   register = namespace service id spec lifetime ifAbsent ifIncarnation
 *   lifetime = 0 ttlMs | 1 leaseId | 2
 *   update   = namespace service id spec incarnation; update-at = update modifyRevision
 *   set-status = namespace service id incarnation status
 *   deregister = namespace service id incarnation
 *   grant-lease = ttlMs; revoke-lease = leaseId; expire-lease = leaseId epoch term; reap-lease = leaseId
 *   batch-register = lifetime count {namespace service id spec ifAbsent ifIncarnation keepEqual}
 *   open-session = ttlMs; attach-session = sessionId attachment; close-session = sessionId attachment
 *   write-session = sessionId attachment sequence count {operation}
 *   operation = 0 namespace service id spec restore ownIncarnation   (register)
 *             | 1 namespace service id spec incarnation              (update)
 *             | 2 namespace service id incarnation reason            (deregister)
 *   raise-lease-ids = leaseId; register-chosen = asked lifetime ifAbsent ifIncarnation
 *   change-table = table command
 *   judge-instances = term count {namespace service id incarnation specRevision failure}
 *   mark-drained = namespace service afterId
 *   change-instances = count {0 expected spec | 1 expected | 2 expected | 3 expected spec failure isStatusOnly term}
 *                      (put, remove, verify, put-checked)
 *   expected = namespace service id ifRevision
 */
import { assert } from '../../../base/assert.ts';
import type { Shape } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly, expectFormat, readChoice } from '../../../base/encoding/strict-decode.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { bodyShapes, chosenShape, commandLimits, displayText, shortText } from './command-shapes.ts';
import { isRequestId } from '../names.ts';
import type { Command, CommandBody, CommandKind } from '../types.ts';

const batchFormat = 1;
const commandFormat = 1;
/** In this format, the fields chosen by the member precede the identity. */
const commandFormatOfChosen = 2;
/** In this format, the command is prefixed by the revision of the access rules that allowed it. */
const commandFormatOfAllowed = 3;
const kinds = Object.keys(bodyShapes) as CommandKind[];
const actorShape = shortText(commandLimits.actorBytesMax, 'actor');
const originShape = displayText(commandLimits.originBytesMax, 'origin');
const reasonShape = displayText(commandLimits.reasonBytesMax, 'reason');

// Reset before each use: a broken invariant may have left half a message in it.
const writer = new WireWriter();

/** The content of one log entry. */
export interface Batch {
  /** The proposer's wall time in Unix ms, for display only. */
  readonly wallMs: number;
  /** Milliseconds of the proposer's monotonic clock since its previous batch; 0 for the first of a leader. */
  readonly elapsedMs: number;
  /** Outputs of `encodeCommand`. */
  readonly commands: readonly Uint8Array[];
}

export interface DecodedCommand {
  readonly command: Command;
  /** The bytes that must be identical in a retry. Shares the input's memory. */
  readonly identity: Uint8Array;
}

export interface DecodedBatch {
  readonly wallMs: number;
  readonly elapsedMs: number;
  readonly commands: readonly DecodedCommand[];
}

/** Wraps encoded commands with the leader's clock stamps. Does not look into them. */
export function encodeBatch(batch: Batch): Uint8Array {
  writer.reset();
  writer.byte(batchFormat).varint(batch.wallMs).varint(batch.elapsedMs).varint(batch.commands.length);
  for (const command of batch.commands) writer.sized(command);
  return writer.finish();
}

/** Throws InvariantError unless the bytes are exactly what this version writes. Specs share the memory of the input. */
export function decodeBatch(bytes: Uint8Array): DecodedBatch {
  return decodeStrictly('batch', bytes, (reader) => {
    expectFormat(reader, batchFormat);
    const wallMs = reader.varint();
    const elapsedMs = reader.varint();
    const count = reader.varint();
    assert(count <= reader.left, () => `batch: ${count} commands in ${reader.left} bytes`);
    const commands: DecodedCommand[] = [];
    for (let i = 0; i < count; i += 1) commands.push(decodeWithIdentity(reader.sized()));
    return { wallMs, elapsedMs, commands };
  });
}

/** Throws InvariantError if the command violates a constraint that apply relies on. */
export function encodeCommand(command: Command): Uint8Array {
  const { actor, allowedAt, body, origin, reason, requestId } = command;
  assertRequestId(requestId);
  const isChosen = body.kind === 'register-chosen';
  writer.reset();
  if (allowedAt !== undefined) writer.byte(commandFormatOfAllowed).varint(allowedAt);
  writer.byte(isChosen ? commandFormatOfChosen : commandFormat).sizedString(requestId);
  originShape.write(writer, origin);
  reasonShape.write(writer, reason);
  if (isChosen) chosenShape.write(writer, body);
  actorShape.write(writer, actor);
  writer.byte(kinds.indexOf(body.kind));
  shapeOf(body.kind).write(writer, body);
  return writer.finishPooled();
}

/** Throws InvariantError unless the bytes are exactly what this version writes. */
export function decodeCommand(bytes: Uint8Array): Command {
  return decodeWithIdentity(bytes).command;
}

function decodeWithIdentity(bytes: Uint8Array): DecodedCommand {
  return decodeStrictly('command', bytes, (reader) => {
    const isGuarded = bytes[0] === commandFormatOfAllowed;
    if (isGuarded) expectFormat(reader, commandFormatOfAllowed);
    const allowedAt = isGuarded ? reader.varint() : undefined;
    const isChosen = bytes[reader.offset] === commandFormatOfChosen;
    expectFormat(reader, isChosen ? commandFormatOfChosen : commandFormat);
    const requestId = reader.sizedString();
    assertRequestId(requestId);
    const origin = originShape.read(reader);
    const reason = reasonShape.read(reader);
    const chosen = isChosen ? chosenShape.read(reader) : undefined;
    const identity = bytes.subarray(reader.offset);
    const actor = actorShape.read(reader);
    const kind = readChoice(reader, kinds, 'command kind');
    assert(isChosen === (kind === 'register-chosen'), () => `command: wrong format for ${kind}`);
    const body = { kind, ...chosen, ...shapeOf(kind).read(reader) } as CommandBody;
    if (allowedAt === undefined) return { command: { actor, origin, reason, requestId, body }, identity };
    return { command: { allowedAt, actor, origin, reason, requestId, body }, identity };
  });
}

function shapeOf(kind: CommandKind): Shape<object> {
  return bodyShapes[kind] as Shape<object>;
}

function assertRequestId(requestId: string): void {
  assert(requestId === '' || isRequestId(requestId), 'command: malformed request id');
}
