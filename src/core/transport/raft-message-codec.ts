// RaftMessage and LogEntry of proto/rollcall/raft/v1/peer.proto.
import { assert } from '../../base/assert.ts';
import {
  bool,
  bytes,
  list,
  trueFlag,
  type ProtoMessage,
  protoMessage,
  string,
  uint,
} from '../../base/encoding/proto-message.ts';
import type { ProtoField } from '../../base/encoding/proto-message.ts';
import { WireError, type WireReader } from '../../base/encoding/wire-reader.ts';
import { varintLength, WireWriter } from '../../base/encoding/wire-writer.ts';
import type { AppendRequest, Entry, MemberId, Message, ReadContext, SnapshotMessage } from '../raft/types.ts';
import { idLengthMax } from './transport-limits.ts';

/** Encoded bytes in several pieces. Large ones are copied only once, into the final batch. */
export interface Encoded {
  readonly parts: readonly Uint8Array[];
  readonly bytes: number;
}

/** The sender and receiver, which the messages of a batch do not repeat. */
export interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly fromBoot: number;
}

/** The fields common to all messages; `from` and `to` are in the envelope. */
type Head = Pick<Message, 'from' | 'to' | 'fromBoot' | 'toBoot' | 'term'>;
/** The messages that are sent in batches. */
type SentMessage = Exclude<Message, SnapshotMessage>;
type Kind = SentMessage['kind'];
type Body<K extends Kind> = Omit<Extract<Message, { readonly kind: K }>, keyof Head | 'kind'>;

const readContext = protoMessage<ReadContext>(
  { member: id(1), boot: uint(2), counter: uint(3), piggybacked: trueFlag(4) },
  ({ boot, member }, { offset }) => {
    // Rejects empty elements: a few bytes on the wire would become many objects in memory.
    if (member === '' || boot === 0) throw new WireError('read context without member or boot', offset);
  },
);
const entry = protoMessage<Entry>(
  { index: uint(1), term: uint(2), hash: string(3, readHash), data: bytes(4, (reader) => kept(reader.bytes())) },
  ({ hash, index }, { offset }) => {
    if (index === 0 || hash === '') throw new WireError('entry without index or prefix hash', offset);
  },
);

/** The members of the oneof `kind`. */
const bodies: { readonly [K in Kind]: ProtoMessage<Body<K>> } = {
  'vote-request': protoMessage<Body<'vote-request'>>({
    preVote: bool(1),
    lastIndex: uint(2),
    lastTerm: uint(3),
    transfer: trueFlag(4),
  }),
  'vote-reply': protoMessage({ preVote: bool(1), granted: bool(2) }),
  append: protoMessage<Body<'append'>>(
    { prevIndex: uint(1), prevTerm: uint(2), prevHash: string(3, readHash), entries: list(4, entry), commit: uint(5) },
    ({ prevHash }, { offset }) => {
      if (prevHash === '') throw new WireError('append without prefix hash', offset);
    },
  ),
  'append-reply': protoMessage({
    accepted: bool(1),
    matchIndex: uint(2),
    rejectedIndex: uint(3),
    hintIndex: uint(4),
    hintTerm: uint(5),
  }),
  heartbeat: protoMessage({ commit: uint(1), round: uint(2) }),
  'heartbeat-reply': protoMessage({ round: uint(1) }),
  'read-index': protoMessage({ contexts: list(1, readContext) }),
  'read-index-reply': protoMessage({ contexts: list(1, readContext), index: uint(2) }),
  'timeout-now': protoMessage({ index: uint(1) }),
};

/** The field number of each kind. */
const kinds: Readonly<Record<Kind, number>> = {
  'vote-request': 2,
  'vote-reply': 3,
  append: 4,
  'append-reply': 5,
  heartbeat: 6,
  'heartbeat-reply': 7,
  'read-index': 8,
  'read-index-reply': 9,
  'timeout-now': 12,
};
const kindOfNumber = new Map(Object.entries(kinds).map(([kind, number]) => [number, kind as Kind]));

/** Shared: call `finish` before the next encoding begins. */
const writer = new WireWriter();

/** Smaller entry data is copied into one piece with its neighbours. */
const ownPartBytesMin = 4096;
const hashPattern = /^[0-9a-f]{16}$/;

/**
 * Encodes one message as element `field` of a repeated field. Does not copy the data of large entries: do not change it
 * afterwards.
 */
export function encodeMessage(field: number, message: Message): Encoded {
  writer.uint(1, message.term).uint(10, message.fromBoot).uint(11, message.toBoot);
  const headBytes = writer.finishPooled();
  const body = encodeBody(message);
  const size = headBytes.length + body.bytes;
  const frame = writer.tag(field, 2).varint(size).raw(headBytes).finishPooled();
  return { parts: [frame, ...body.parts], bytes: frame.length + body.bytes };
}

function encodeBody(message: Message): Encoded {
  if (message.kind === 'append') return encodeAppend(message);
  assert(message.kind !== 'snapshot', 'a snapshot message is not sent in a batch');
  const body = bodies[message.kind] as ProtoMessage<object>;
  const part = body.write(writer.beginMessage(kinds[message.kind]), message).endMessage().finishPooled();
  return { parts: [part], bytes: part.length };
}

/** Writes the entries last, and without copying large ones. */
function encodeAppend(message: AppendRequest): Encoded {
  writer.uint(1, message.prevIndex).uint(2, message.prevTerm).string(3, message.prevHash).uint(5, message.commit);
  const headBytes = writer.finishPooled();
  let size = headBytes.length;
  for (const entry of message.entries) {
    const entryBytes = entrySize(entry);
    size += 1 + varintLength(entryBytes) + entryBytes;
  }
  const parts: Uint8Array[] = [];
  writer.tag(kinds.append, 2).varint(size).raw(headBytes);
  const bytes = 1 + varintLength(size) + size;
  for (const entry of message.entries) {
    writer.tag(4, 2).varint(entrySize(entry));
    writer.uint(1, entry.index).uint(2, entry.term).string(3, entry.hash);
    if (entry.data.length < ownPartBytesMin) {
      writer.bytes(4, entry.data);
    } else {
      writer.tag(4, 2).varint(entry.data.length);
      parts.push(writer.finishPooled(), entry.data);
    }
  }
  if (writer.length > 0) parts.push(writer.finishPooled());
  assert(bytes === parts.reduce((sum, part) => sum + part.length, 0), 'size of an append as counted before');
  return { parts, bytes };
}

function entrySize({ index, term, hash, data }: Entry): number {
  return uintSize(index) + uintSize(term) + sizedSize(hash.length) + sizedSize(data.length);
}

function uintSize(value: number): number {
  return value === 0 ? 0 : 1 + varintLength(value);
}

function sizedSize(length: number): number {
  return length === 0 ? 0 : 1 + varintLength(length) + length;
}

/** Decodes one RaftMessage. Throws WireError for invalid bytes. The Raft core checks the content. */
export function decodeMessage(reader: WireReader, envelope: Envelope): Message {
  let term = 0;
  let fromBoot = 0;
  let toBoot = 0;
  let kind: Kind | undefined;
  let body: WireReader | undefined;
  while (reader.next()) {
    const field = reader.field;
    if (field === 1) term = reader.uint();
    else if (field === 10) fromBoot = reader.uint();
    else if (field === 11) toBoot = reader.uint();
    else if (!kindOfNumber.has(field)) reader.skip();
    else {
      if (body !== undefined) throw new WireError('second kind in one message', reader.offset);
      kind = kindOfNumber.get(field);
      body = reader.message();
    }
  }
  if (body === undefined || kind === undefined) throw new WireError('message of no known kind', reader.offset);
  // The sender made the message in its current start: messages of earlier starts are lost with them.
  if (fromBoot !== envelope.fromBoot) throw new WireError('message of another boot than its batch', reader.offset);
  const { from, to } = envelope;
  return { kind, from, to, fromBoot, toBoot, term, ...bodies[kind].read(body) } as Message;
}

/** A string field of at most `lengthMax` characters. */
export function id(number: number, lengthMax: number = idLengthMax): ProtoField<string> {
  return string(number, (reader) => {
    const text = reader.string();
    if (text.length > lengthMax) throw new WireError(`text of ${text.length}, at most ${lengthMax}`, reader.offset);
    return text;
  });
}

/** Reads a prefix hash: 16 lowercase hex digits. */
export function readHash(reader: WireReader): string {
  const hash = reader.string();
  if (!hashPattern.test(hash)) throw new WireError('prefix hash is not 16 hex digits', reader.offset);
  return hash;
}

/**
 * Copies the bytes unless they are most of their buffer. A slice would keep the whole batch in memory, and small
 * Buffers share a pool.
 */
export function kept(slice: Uint8Array): Uint8Array {
  return slice.length * 2 >= slice.buffer.byteLength ? slice : slice.slice();
}
