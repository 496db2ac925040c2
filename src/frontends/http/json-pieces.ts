import {
  type DescMessage,
  fromBinary,
  type JsonObject,
  type JsonWriteOptions,
  toJson,
  toJsonString,
} from '@bufbuild/protobuf';
import type { TimeSlices } from '../../base/time-slices.ts';
import { WireReader } from '../../base/encoding/wire-reader.ts';

type Options = Partial<JsonWriteOptions>;

/** Converted in one step, which takes a few milliseconds. */
const stepBytesMax = 16 * 1024;

/** The JSON of an encoded message. Its lists are converted in time slices: a whole page would take about a second. */
export async function* jsonPieces(
  type: DescMessage,
  bytes: Uint8Array,
  options: Options,
  slices: TimeSlices,
): AsyncGenerator<string> {
  const { lists, rest } = await slices.run(() => splitLists(type, bytes));
  const others = toJson(type, fromBinary(type, rest), options) as JsonObject;
  let text = '{';
  let separator = '';
  for (const { jsonName, message, number } of type.fields.toSorted((a, b) => a.number - b.number)) {
    const items = lists.get(number);
    if (items === undefined && others[jsonName] === undefined) continue;
    text += `${separator}"${jsonName}":`;
    separator = ',';
    if (items === undefined || message === undefined) {
      text += JSON.stringify(others[jsonName]);
      continue;
    }
    const convert = (item: Uint8Array): string => toJsonString(message, fromBinary(message, item), options);
    text += '[';
    for (const step of stepsOf(items)) {
      yield text + (await slices.run(() => step.map(convert).join()));
      text = ',';
    }
    text = ']';
  }
  yield `${text}}`;
}

/** Like `jsonPieces`, but returns one string. A small message is converted immediately. */
export async function jsonText(
  type: DescMessage,
  bytes: Uint8Array,
  options: Options,
  slices: TimeSlices,
): Promise<string> {
  if (bytes.length <= stepBytesMax) return toJsonString(type, fromBinary(type, bytes), options);
  let text = '';
  for await (const piece of jsonPieces(type, bytes, options, slices)) text += piece;
  return text;
}

/** Separates the items of repeated message fields, by field number, from the rest of an encoded message. */
export function splitLists(
  type: DescMessage,
  bytes: Uint8Array,
): { readonly lists: ReadonlyMap<number, readonly Uint8Array[]>; readonly rest: Uint8Array } {
  const fields = type.fields.filter((field) => field.fieldKind === 'list' && field.listKind === 'message');
  const numbers = new Set(fields.map(({ number }) => number));
  const lists = new Map<number, Uint8Array[]>();
  const rest: Uint8Array[] = [];
  const reader = new WireReader(bytes);
  for (let start = 0; reader.next(); start = reader.offset) {
    if (numbers.has(reader.field)) {
      const items = lists.get(reader.field) ?? [];
      lists.set(reader.field, items);
      items.push(reader.bytes());
    } else {
      reader.skip();
      rest.push(bytes.subarray(start, reader.offset));
    }
  }
  return { lists, rest: Buffer.concat(rest) };
}

function* stepsOf(items: readonly Uint8Array[]): Generator<readonly Uint8Array[]> {
  let start = 0;
  let bytes = 0;
  for (const [i, item] of items.entries()) {
    bytes += item.length;
    if (bytes < stepBytesMax && i + 1 < items.length) continue;
    yield items.slice(start, i + 1);
    start = i + 1;
    bytes = 0;
  }
}
