import { quoted } from '../../../domain/limits/field-checks.ts';
import { assert, unreachable } from '../../../base/assert.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { WireError, WireReader } from '../../../base/encoding/wire-reader.ts';
import type { Uint64, WireType } from '../../../base/encoding/wire-writer.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import type { Decoded, FieldShape, MessageTable } from './message-table.ts';

const wireNames: Readonly<Record<WireType, string>> = {
  0: 'a varint',
  1: '8 bytes',
  2: 'bytes with a length',
  5: '4 bytes',
};
const varintWire = 0;
const bytesWire = 2;

interface Slot {
  readonly name: string;
  readonly shape: FieldShape;
  /** A unique bit for a singular field, to detect duplicates; 0 for repeated fields. */
  readonly onceBit: number;
}

/** The fields of a table, by number. */
type Slots = readonly (Slot | undefined)[];

type Values = Record<string, unknown>;

/**
 * Where a message is in the request. The path is only built for an error: a thousand valid instances need none.
 */
interface Place {
  readonly outer: Place | undefined;
  /** The field name within `outer`; at the root, the path that the caller passed. */
  readonly name: string;
  /** -1: not a list element. */
  readonly index: number;
}

/** Made once per table, as the tables are constants. */
const slotsOfTable = new WeakMap<MessageTable, Slots>();

/**
 * Decodes one message strictly. Rejects what protobuf tolerates but readers may understand differently: a singular
 * field twice, a map key twice, text that is not UTF-8, varints longer than needed, numbers beyond their type (64-bit
 * ones beyond 2^53 - 1, except ids that are returned unchanged), enum values without a name, a field in another wire
 * type. Skips and counts fields that the table does not have.
 *
 * @param path Where the message is in the request; '' for the request itself.
 * @throws RollcallError INVALID_FIELD with the field's path, or MALFORMED_MESSAGE if the bytes are not protobuf.
 */
export function decodeByTable<T extends MessageTable>(table: T, bytes: Uint8Array, path = ''): Decoded<T> {
  const place = { outer: undefined, name: path, index: -1 };
  return decodeMessage(table, bytes, new WireReader(bytes), place) as Decoded<T>;
}

/** Like `decodeByTable`, but first checks the size of the request. */
export function decodeRequest<T extends MessageTable>(table: T, bytes: Uint8Array): Decoded<T> {
  const { requestBytesMax } = apiLimits;
  if (bytes.length <= requestBytesMax) return decodeByTable(table, bytes);
  throw invalidField('request', `has ${bytes.length} bytes, at most ${requestBytesMax} are allowed`);
}

/** `instance.id` for ('instance', 'id'). */
export function joinPath(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`;
}

/** @param all All bytes from the caller; `reader` is at the start of the message. */
function decodeMessage(table: MessageTable, all: Uint8Array, reader: WireReader, place: Place): Decoded<MessageTable> {
  const slots = slotsOf(table);
  const values = table.blank();
  const start = reader.offset;
  const end = start + reader.left;
  let seen = 0;
  let unknownFields = 0;
  while (nextTag(reader, place)) {
    const slot = slots[reader.field];
    if (slot === undefined) {
      skipUnknown(reader, place);
      unknownFields++;
      continue;
    }
    if ((seen & slot.onceBit) !== 0) throw invalidField(pathOf(place, slot.name), 'appears twice, send it once');
    seen |= slot.onceBit;
    unknownFields += decodeField(slot, all, reader, values, place);
  }
  return new DecodedMessage(values, unknownFields, all, start, end);
}

/** Creates `bytes` lazily: few messages need it, and a view costs more than decoding a small message. */
class DecodedMessage implements Decoded<MessageTable> {
  readonly values: Decoded<MessageTable>['values'];
  readonly unknownFields: number;
  readonly #all: Uint8Array;
  readonly #start: number;
  readonly #end: number;

  constructor(values: Values, unknownFields: number, all: Uint8Array, start: number, end: number) {
    this.values = values as Decoded<MessageTable>['values'];
    this.unknownFields = unknownFields;
    this.#all = all;
    this.#start = start;
    this.#end = end;
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#all.buffer, this.#all.byteOffset + this.#start, this.#end - this.#start);
  }
}

function nextTag(reader: WireReader, place: Place): boolean {
  try {
    return reader.next();
  } catch (error) {
    throw malformed(place, error);
  }
}

function skipUnknown(reader: WireReader, place: Place): void {
  try {
    reader.skip();
  } catch (error) {
    throw malformed(place, error);
  }
}

function slotsOf(table: MessageTable): Slots {
  const known = slotsOfTable.get(table);
  if (known !== undefined) return known;
  const fields = Object.entries(table.fields);
  const slots: (Slot | undefined)[] = [];
  let once = 0;
  for (const [name, shape] of fields) {
    slots[shape.number] = { name, shape, onceBit: isRepeated(shape) ? 0 : 1 << once++ };
  }
  assert(once <= 31, () => `${table.name} has ${once} singular fields, more than bits`);
  slotsOfTable.set(table, slots);
  return slots;
}

function isRepeated(shape: FieldShape): boolean {
  return 'countMax' in shape;
}

/** Decodes one occurrence of a field into `values`; returns the number of unknown fields inside it. */
function decodeField(slot: Slot, all: Uint8Array, reader: WireReader, values: Values, place: Place): number {
  const { name, shape } = slot;
  switch (shape.type) {
    case 'string':
      values[name] = readText(reader, place, name, -1);
      return 0;
    case 'bool':
      values[name] = readNumber(reader, place, name, -1, 1) === 1;
      return 0;
    case 'bytes':
      values[name] = readBytes(reader, place, name);
      return 0;
    case 'uint32':
      values[name] = readNumber(reader, place, name, -1, 2 ** 32 - 1);
      return 0;
    case 'uint64':
      if (shape.isOpaque === true) values[name] = readOpaque(reader, place, name);
      else values[name] = readNumber(reader, place, name, -1, Number.MAX_SAFE_INTEGER);
      return 0;
    case 'enum':
      values[name] = readEnum(reader, place, name, shape.names);
      return 0;
    case 'message': {
      const inner = { outer: place, name, index: -1 };
      const message = decodeMessage(shape.table, all, readerOf(reader, inner), inner);
      values[name] = message;
      return message.unknownFields;
    }
    case 'strings': {
      const list = values[name] as string[];
      checkCapacity(list.length, shape.countMax, place, name);
      list.push(readText(reader, place, name, list.length));
      return 0;
    }
    case 'uint64s':
      readNumbers(values[name] as number[], reader, place, name, shape.countMax);
      return 0;
    case 'uint32s': {
      const list = values[name] as number[];
      readNumbers(list, reader, place, name, shape.countMax);
      const at = list.findIndex((value) => value >= 2 ** 32);
      if (at !== -1) throw invalidField(pathOf(place, name, at), `is ${list[at]}, must be 0 to ${2 ** 32 - 1}`);
      return 0;
    }
    case 'enums': {
      const list = values[name] as number[];
      const before = list.length;
      readNumbers(list, reader, place, name, shape.countMax);
      for (let i = before; i < list.length; i++) checkEnum(list[i] as number, place, name, i, shape.names);
      return 0;
    }
    case 'messages': {
      const list = values[name] as Decoded<MessageTable>[];
      checkCapacity(list.length, shape.countMax, place, name);
      const inner = { outer: place, name, index: list.length };
      const message = decodeMessage(shape.table, all, readerOf(reader, inner), inner);
      list.push(message);
      return message.unknownFields;
    }
    case 'string-map': {
      const pairs = values[name] as Map<string, string>;
      checkCapacity(pairs.size, shape.countMax, place, name);
      return decodePair(pairs, all, reader, { outer: place, name, index: pairs.size });
    }
    default:
      return unreachable(shape);
  }
}

const pairTable = {
  name: 'map entry',
  blank: () => ({ key: '', value: '' }),
  fields: { key: { number: 1, type: 'string' }, value: { number: 2, type: 'string' } },
} as const satisfies MessageTable;

function decodePair(pairs: Map<string, string>, all: Uint8Array, reader: WireReader, place: Place): number {
  const pair = decodeMessage(pairTable, all, readerOf(reader, place), place) as Decoded<typeof pairTable>;
  const { key, value } = pair.values;
  if (pairs.has(key)) {
    throw invalidField(pathOf(place, 'key'), `${quoted(key)} appears twice, keys must be unique`);
  }
  pairs.set(key, value);
  return pair.unknownFields;
}

/** A reader for the sub-message at `inner`. */
function readerOf(reader: WireReader, inner: Place): WireReader {
  if (reader.wireType !== bytesWire) throw wrongWire(reader, bytesWire, placePath(inner));
  try {
    return reader.message();
  } catch (error) {
    throw rejectedValue(error, placePath(inner), 'a whole message');
  }
}

function readText(reader: WireReader, place: Place, name: string, index: number): string {
  if (reader.wireType !== bytesWire) {
    throw wrongWire(reader, bytesWire, pathOf(place, name, index));
  }
  try {
    return reader.string();
  } catch (error) {
    throw rejectedValue(error, pathOf(place, name, index), 'text in UTF-8');
  }
}

function readBytes(reader: WireReader, place: Place, name: string): Uint8Array {
  if (reader.wireType !== bytesWire) throw wrongWire(reader, bytesWire, pathOf(place, name));
  try {
    return reader.bytes();
  } catch (error) {
    throw rejectedValue(error, pathOf(place, name), 'bytes within the message');
  }
}

function readNumber(reader: WireReader, place: Place, name: string, index: number, max: number): number {
  if (reader.wireType !== varintWire) throw wrongWire(reader, varintWire, pathOf(place, name, index));
  let value: number;
  try {
    value = reader.uint();
  } catch (error) {
    throw rejectedValue(error, pathOf(place, name, index), `0 to ${max} as the shortest varint`);
  }
  if (value > max) throw invalidField(pathOf(place, name, index), `is ${value}, must be 0 to ${max}`);
  return value;
}

function readOpaque(reader: WireReader, place: Place, name: string): Uint64 {
  if (reader.wireType !== varintWire) throw wrongWire(reader, varintWire, pathOf(place, name));
  try {
    return reader.uint64();
  } catch (error) {
    throw rejectedValue(error, pathOf(place, name), '0 to 2^64 - 1 as the shortest varint');
  }
}

/** Accepts both packed and unpacked encodings, as protobuf requires. */
function readNumbers(list: number[], reader: WireReader, place: Place, name: string, countMax: number): void {
  if (reader.wireType !== bytesWire) {
    checkCapacity(list.length, countMax, place, name);
    list.push(readNumber(reader, place, name, list.length, Number.MAX_SAFE_INTEGER));
    return;
  }
  const packed = packedOf(reader, place, name);
  while (packed.left > 0) {
    checkCapacity(list.length, countMax, place, name);
    try {
      list.push(packed.varint());
    } catch (error) {
      throw rejectedValue(error, pathOf(place, name, list.length), 'a varint');
    }
  }
}

function packedOf(reader: WireReader, place: Place, name: string): WireReader {
  try {
    return reader.message();
  } catch (error) {
    throw rejectedValue(error, pathOf(place, name), 'packed numbers');
  }
}

/** Rejects a further element if there are already `countMax`. */
function checkCapacity(count: number, countMax: number, place: Place, name: string): void {
  if (count < countMax) return;
  throw invalidField(pathOf(place, name), `has more than ${countMax} elements, at most ${countMax} are allowed`);
}

function readEnum(reader: WireReader, place: Place, name: string, names: readonly string[]): number {
  if (reader.wireType !== varintWire) throw wrongWire(reader, varintWire, pathOf(place, name));
  let value: number;
  try {
    value = reader.uint();
  } catch (error) {
    throw rejectedValue(error, pathOf(place, name), namesText(names));
  }
  checkEnum(value, place, name, -1, names);
  return value;
}

function checkEnum(value: number, place: Place, name: string, index: number, names: readonly string[]): void {
  if (value >= names.length) {
    throw invalidField(pathOf(place, name, index), `is ${value}, must be ${namesText(names)}`);
  }
}

function namesText(names: readonly string[]): string {
  return names.map((name, value) => `${value} (${name})`).join(', ');
}

function pathOf(place: Place, name: string, index = -1): string {
  const path = joinPath(placePath(place), name);
  return index === -1 ? path : `${path}[${index}]`;
}

function placePath({ outer, name, index }: Place): string {
  return outer === undefined ? name : pathOf(outer, name, index);
}

function wrongWire(reader: WireReader, expected: WireType, field: string): RollcallError {
  return invalidField(field, `is sent as ${wireNames[reader.wireType]}, expected ${wireNames[expected]}`);
}

/** The value of a known field is wrong: the error names that field. */
function rejectedValue(error: unknown, field: string, allowed: string): unknown {
  return error instanceof WireError ? invalidField(field, `${error.message}, must be ${allowed}`) : error;
}

/** The bytes between the known fields cannot be read. */
function malformed(place: Place, error: unknown): unknown {
  if (!(error instanceof WireError)) return error;
  const path = placePath(place);
  const where = path === '' ? 'the request' : path;
  const message = `${where} is not valid protobuf: ${error.message}; use the proto files of this server`;
  return new RollcallError('MALFORMED_MESSAGE', message, path === '' ? {} : { field: path });
}
