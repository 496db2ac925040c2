// Encodes and decodes the messages of proto/rollcall/raft/v1/peer.proto. Decoders throw WireError for invalid bytes and
// skip unknown fields.
import { assert } from '../../base/assert.ts';
import { firstLevel, type LevelRange } from '../../domain/feature-levels.ts';
import { bool, bytes, list, type ProtoField, protoMessage, uint } from '../../base/encoding/proto-message.ts';
import { WireError, WireReader } from '../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import type { LogBase, MemberId, Message } from '../raft/types.ts';
import { addressLengthMax, batchItemsMax, formMembersMax } from './transport-limits.ts';
import { decodeMessage, type Encoded, encodeMessage, id, kept, readHash } from './raft-message-codec.ts';
import type { FormMember, FormState, Forwarded, LocalIdentity } from './types.ts';

/** The sender and the receiver of a batch. */
export interface PeerIdentity extends LocalIdentity {
  /** The receiver's boot as the sender last heard it; 0 before. */
  readonly toBoot: number;
  /** The receiver's start id for that boot; 0 before. */
  readonly toStartId: number;
  readonly toMemberId: MemberId;
}

export interface BatchItems {
  readonly messages: readonly Message[];
  readonly forwarded: readonly Forwarded[];
}

/** The first chunk of a snapshot. */
export interface SnapshotHead {
  readonly identity: PeerIdentity;
  readonly term: number;
  readonly snapshot: LogBase;
}

/** Shared: call `finish` before the next encoding begins. */
const writer = new WireWriter();

const batchFields = { identity: 1, messages: 2, forwarded: 3 } as const;

/** On the wire, the level range is flattened into the message. */
type Flat<T> = Omit<T, 'levels'> & { readonly min: number; readonly max: number };

const identityMessage = protoMessage<Flat<PeerIdentity>>(
  {
    clusterId: id(1),
    memberId: id(2),
    directoryId: id(3),
    boot: uint(4),
    toBoot: uint(5),
    clientAddress: id(6, addressLengthMax),
    toMemberId: id(7),
    startIndex: uint(8),
    startId: uint(9),
    toStartId: uint(10),
    peerAddress: id(11, addressLengthMax),
    min: uint(12, firstLevel),
    max: uint(13, firstLevel),
  },
  ({ boot, clusterId, directoryId, memberId, startId, toBoot, toMemberId, toStartId }, { offset }) => {
    if (clusterId === '' || memberId === '' || directoryId === '' || toMemberId === '' || boot === 0 || startId === 0) {
      throw new WireError('identity without cluster, member, directory, addressee, boot or start id', offset);
    }
    if ((toBoot === 0) !== (toStartId === 0)) throw new WireError('boot without start id, or the reverse', offset);
  },
);

const forwardedMessage = protoMessage<Forwarded>({
  id: uint(1),
  isResponse: bool(2),
  body: bytes(3, (reader) => kept(reader.bytes())),
});

export function encodeIdentity(identity: PeerIdentity): Uint8Array {
  return writeIdentity(writer, identity).finish();
}

/** Encodes a batch that has only an identity. The result of encodeItems may follow it. */
export function encodeBatchHead(identity: PeerIdentity): Uint8Array {
  return writeIdentity(writer.beginMessage(batchFields.identity), identity).endMessage().finish();
}

function writeIdentity(out: WireWriter, { levels, ...identity }: PeerIdentity): WireWriter {
  return identityMessage.write(out, { ...identity, ...levels });
}

/** Encodes each item of a batch, in order. Do not change entry data and bodies afterwards. */
export function encodeItems(messages: readonly Message[], forwarded: readonly Forwarded[]): Encoded[] {
  const items = messages.map((message) => encodeMessage(batchFields.messages, message));
  for (const call of forwarded) {
    writer.uint(1, call.id).bool(2, call.isResponse);
    if (call.body.length > 0) writer.tag(3, 2).varint(call.body.length);
    const headBytes = writer.finishPooled();
    const size = headBytes.length + call.body.length;
    const frame = writer.tag(batchFields.forwarded, 2).varint(size).raw(headBytes).finishPooled();
    items.push({ parts: [frame, call.body], bytes: frame.length + call.body.length });
  }
  return items;
}

/**
 * Decodes everything but the identity, which the gate has already checked. Do not change `bytes` afterwards: large
 * entry data shares its memory.
 */
export function decodeBatchItems(bytes: Uint8Array, identity: PeerIdentity): BatchItems {
  const envelope = { from: identity.memberId, to: identity.toMemberId, fromBoot: identity.boot };
  const messages: Message[] = [];
  const forwarded: Forwarded[] = [];
  const reader = new WireReader(bytes);
  let identities = 0;
  while (reader.next()) {
    if (reader.field === batchFields.messages) messages.push(decodeMessage(reader.message(), envelope));
    else if (reader.field === batchFields.forwarded) forwarded.push(forwardedMessage.read(reader.message()));
    else {
      if (reader.field === batchFields.identity) identities += 1;
      reader.skip();
    }
    if (identities > 1) throw new WireError('second identity in one batch', reader.offset);
    if (messages.length > batchItemsMax || forwarded.length > batchItemsMax) {
      throw new WireError(`batch of more than ${batchItemsMax} messages or calls`, reader.offset);
    }
  }
  return { messages, forwarded };
}

/** Decodes only the identity of a batch. The rest is decoded once the identity is checked. */
export function decodeBatchIdentity(bytes: Uint8Array): PeerIdentity {
  const reader = new WireReader(bytes);
  let identity: PeerIdentity | undefined;
  while (reader.next()) {
    if (reader.field !== batchFields.identity) {
      reader.skip();
      continue;
    }
    if (identity !== undefined) throw new WireError('second identity in one batch', reader.offset);
    identity = readIdentity(reader.message());
  }
  if (identity === undefined) throw new WireError('batch without identity', 0);
  return identity;
}

/**
 * Reads the identities of one stream's batches. They usually begin with the same bytes, which are decoded only once.
 * Returns the same object for the same bytes.
 */
export class BatchIdentities {
  #head: Uint8Array | undefined;
  #identity: PeerIdentity | undefined;

  /** Decodes only the identity of a batch. Keeps a copy of its bytes for comparison. */
  of(bytes: Uint8Array): PeerIdentity {
    const head = this.#head;
    if (head !== undefined && this.#identity !== undefined && startsWith(bytes, head)) return this.#identity;
    const identity = decodeBatchIdentity(bytes);
    const reader = new WireReader(bytes);
    // An identity elsewhere in the batch is also valid, but is decoded each time.
    const isFirst = reader.next() && reader.field === batchFields.identity;
    if (isFirst) reader.skip();
    this.#head = isFirst ? Uint8Array.from(bytes.subarray(0, reader.offset)) : undefined;
    this.#identity = identity;
    return identity;
  }
}

function startsWith(bytes: Uint8Array, head: Uint8Array): boolean {
  if (bytes.length < head.length) return false;
  for (let at = 0; at < head.length; at++) if (bytes[at] !== head[at]) return false;
  return true;
}

export function decodeIdentity(bytes: Uint8Array): PeerIdentity {
  return readIdentity(new WireReader(bytes));
}

function readIdentity(reader: WireReader): PeerIdentity {
  return withLevels(identityMessage.read(reader), reader);
}

/** Builds from before feature levels do not send any: they support the first. */
function withLevels<T extends object>(
  { min, max, ...rest }: T & LevelRange,
  { offset }: WireReader,
): Omit<T, keyof LevelRange> & { readonly levels: LevelRange } {
  if (min < firstLevel || max < min) throw new WireError(`feature levels ${min} to ${max}`, offset);
  return { ...rest, levels: { min, max } };
}

export function encodeSnapshotHead(head: SnapshotHead): Uint8Array {
  writeIdentity(writer.beginMessage(1), head.identity).endMessage();
  writer.uint(2, head.term).uint(3, head.identity.boot);
  writer.uint(4, head.snapshot.index).uint(5, head.snapshot.term).string(6, head.snapshot.hash);
  return writer.finish();
}

/** Encodes a chunk of the body. An empty one marks the end, since a stream may also break off. */
export function encodeSnapshotBody(body: Uint8Array): Uint8Array {
  return writer.bytes(7, body).finish();
}

export const snapshotEnd: Uint8Array = encodeSnapshotBody(new Uint8Array(0));

export function decodeSnapshotHead(bytes: Uint8Array): SnapshotHead {
  const reader = new WireReader(bytes);
  let identity: PeerIdentity | undefined;
  let term = 0;
  let fromBoot = 0;
  let index = 0;
  let snapshotTerm = 0;
  let hash = '';
  while (reader.next()) {
    if (reader.field === 1) {
      if (identity !== undefined) throw new WireError('second identity in one chunk', reader.offset);
      identity = readIdentity(reader.message());
    } else if (reader.field === 2) term = reader.uint();
    else if (reader.field === 3) fromBoot = reader.uint();
    else if (reader.field === 4) index = reader.uint();
    else if (reader.field === 5) snapshotTerm = reader.uint();
    else if (reader.field === 6) hash = readHash(reader);
    else if (reader.field === 7) throw new WireError('body in the first chunk of a snapshot', reader.offset);
    else reader.skip();
  }
  if (identity === undefined) throw new WireError('first chunk of a snapshot without identity', 0);
  if (fromBoot !== identity.boot) throw new WireError('snapshot of another boot than its sender', reader.offset);
  if (index === 0 || snapshotTerm === 0 || snapshotTerm > term || hash === '') {
    throw new WireError('snapshot without index, term or prefix hash', reader.offset);
  }
  return { identity, term, snapshot: { index, term: snapshotTerm, hash } };
}

/** Returns the body of a later chunk; undefined for the mark of the end. */
export function decodeSnapshotBody(bytes: Uint8Array): Uint8Array | undefined {
  const reader = new WireReader(bytes);
  let body: Uint8Array | undefined;
  while (reader.next()) {
    if (reader.field !== 7) throw new WireError(`field ${reader.field} in the body of a snapshot`, reader.offset);
    if (body !== undefined) throw new WireError('second body in one chunk', reader.offset);
    body = reader.bytes();
  }
  if (body?.length === 0) throw new WireError('empty body in a chunk', reader.offset);
  return body;
}

const snapshotResponse = protoMessage<{ readonly index: number }>({ index: uint(1) });

export function encodeSnapshotResponse(index: number): Uint8Array {
  return snapshotResponse.write(writer, { index }).finish();
}

export function decodeSnapshotResponse(bytes: Uint8Array): number {
  return snapshotResponse.read(new WireReader(bytes)).index;
}

const formPhases: readonly string[] = ['empty', 'forming', 'formed', 'joining'] satisfies FormState['phase'][];

function checkCount(count: number, { offset }: WireReader): void {
  if (count > formMembersMax) throw new WireError(`form of more than ${formMembersMax} members`, offset);
}

const initialMember = protoMessage<FormState['initialMembers'][number]>(
  { id: id(1), peerAddress: id(2, addressLengthMax) },
  (member, { offset }) => {
    if (member.id === '' || member.peerAddress === '') {
      throw new WireError('initial member without id or address', offset);
    }
  },
);
const formMember = protoMessage<FormMember>(
  { id: id(1), directoryId: id(2), peerAddress: id(3, addressLengthMax) },
  (member, { offset }) => {
    if (member.id === '' || member.directoryId === '' || member.peerAddress === '') {
      throw new WireError('member of a form without id, directory or address', offset);
    }
  },
);
const formMessage = protoMessage<Flat<FormState>>(
  {
    memberId: id(1),
    directoryId: id(2),
    phase: id(3) as ProtoField<FormState['phase']>,
    clusterId: id(4),
    initialMembers: list(5, initialMember, checkCount),
    members: list(6, formMember, checkCount),
    min: uint(7, firstLevel),
    max: uint(8, firstLevel),
    replaces: id(9),
  },
  ({ directoryId, memberId, phase }, { offset }) => {
    if (!formPhases.includes(phase)) throw new WireError('form of unknown phase', offset);
    if (memberId === '' || directoryId === '') throw new WireError('form without member or directory', offset);
  },
);

/** FormRequest and FormResponse both have one state as field 1. */
export function encodeForm({ levels, ...state }: FormState): Uint8Array {
  assert(state.initialMembers.length <= formMembersMax && state.members.length <= formMembersMax, 'members in a form');
  return formMessage
    .write(writer.beginMessage(1), { ...state, ...levels })
    .endMessage()
    .finish();
}

export function decodeForm(bytes: Uint8Array): FormState {
  const reader = new WireReader(bytes);
  let state: FormState | undefined;
  while (reader.next()) {
    if (reader.field !== 1) {
      reader.skip();
      continue;
    }
    if (state !== undefined) throw new WireError('second form state', reader.offset);
    const message = reader.message();
    state = withLevels(formMessage.read(message), message);
  }
  if (state === undefined) throw new WireError('form without state', 0);
  return state;
}
