import { WireReader } from '../../../base/encoding/wire-reader.ts';

/** One field of an encoded message: its number, and its bytes with the tag. */
export interface WireField {
  readonly number: number;
  readonly bytes: Uint8Array;
}

/** The fields of a message that was decoded strictly, in their order. They share its memory. */
export function fieldsOf(message: Uint8Array): WireField[] {
  const fields: WireField[] = [];
  const reader = new WireReader(message);
  for (let start = 0; reader.next(); start = reader.offset) {
    reader.skip();
    fields.push({ number: reader.field, bytes: message.subarray(start, reader.offset) });
  }
  return fields;
}

/** Joins fields into a new array. A small Buffer would keep its whole shared pool alive. */
export function messageOf(fields: readonly WireField[]): Uint8Array {
  return new Uint8Array(Buffer.concat(fields.map(({ bytes }) => bytes)));
}
