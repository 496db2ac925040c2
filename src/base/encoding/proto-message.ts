import type { WireReader } from './wire-reader.ts';
import type { WireWriter } from './wire-writer.ts';

/** Codec for one field of an internal protobuf message. */
export interface ProtoField<T> {
  readonly number: number;
  /** The default value. Undefined: the property is left out, or is a list. */
  readonly absent: T | undefined;
  /** The default value is a fresh empty list. */
  readonly isList?: true;
  write(writer: WireWriter, value: T): void;
  /** @param before The value read so far: a list is appended to; otherwise the last value wins. */
  read(reader: WireReader, before: T): T;
}

/** A message whose fields are written in the order in which they are named here. */
export interface ProtoMessage<T> {
  write(writer: WireWriter, value: T): WireWriter;
  /** Skips unknown fields. Throws WireError. */
  read(reader: WireReader): T;
}

/** @param check Throws WireError for an invalid message; the reader is at its end. */
export function protoMessage<T extends object>(
  fields: { readonly [Name in keyof T]-?: ProtoField<T[Name]> },
  check?: (value: T, reader: WireReader) => void,
): ProtoMessage<T> {
  const entries = Object.entries(fields) as [keyof T, ProtoField<T[keyof T]>][];
  const byNumber: (readonly [keyof T, ProtoField<T[keyof T]>])[] = [];
  for (const entry of entries) byNumber[entry[1].number] = entry;
  const lists = entries.filter(([, { isList }]) => isList === true).map(([name]) => name);
  const singles = entries.filter(([, { absent }]) => absent !== undefined);
  const empty = Object.fromEntries(singles.map(([name, { absent }]) => [name, absent]));
  return {
    write: (writer, value) => {
      for (const [name, field] of entries) field.write(writer, value[name]);
      return writer;
    },
    read: (reader) => {
      const value = { ...empty } as T;
      for (const name of lists) value[name] = [] as T[keyof T];
      while (reader.next()) {
        const entry = byNumber[reader.field];
        if (entry === undefined) reader.skip();
        else value[entry[0]] = entry[1].read(reader, value[entry[0]]);
      }
      check?.(value, reader);
      return value;
    },
  };
}

/** @param absent The default value. */
export function uint(number: number, absent = 0): ProtoField<number> {
  return {
    number,
    absent,
    write: (writer, value) => void writer.uint(number, value),
    read: (reader) => reader.uint(),
  };
}

export function bool(number: number): ProtoField<boolean> {
  return {
    number,
    absent: false,
    write: (writer, value) => void writer.bool(number, value),
    read: (reader) => reader.bool(),
  };
}

/** A property that is there only if it is true. */
export function trueFlag(number: number): ProtoField<true | undefined> {
  return {
    number,
    absent: undefined,
    write: (writer, value) => void writer.bool(number, value === true),
    read: (reader) => reader.bool() || undefined,
  };
}

/** @param read May also validate the string. */
export function string(number: number, read = (reader: WireReader): string => reader.string()): ProtoField<string> {
  return { number, absent: '', write: (writer, value) => void writer.string(number, value), read };
}

const noBytes = new Uint8Array(0);

/** @param read Copies the bytes if they are to be kept. */
export function bytes(number: number, read: (reader: WireReader) => Uint8Array): ProtoField<Uint8Array> {
  return { number, absent: noBytes, write: (writer, value) => void writer.bytes(number, value), read };
}

/** @param check Throws WireError for a list that is too long; the reader is past its last element. */
export function list<T>(
  number: number,
  message: ProtoMessage<T>,
  check?: (count: number, reader: WireReader) => void,
): ProtoField<readonly T[]> {
  return {
    number,
    absent: undefined,
    isList: true,
    write: (writer, items) => {
      for (const item of items) message.write(writer.beginMessage(number), item).endMessage();
    },
    read: (reader, items) => {
      (items as T[]).push(message.read(reader.message()));
      check?.(items.length, reader);
      return items;
    },
  };
}
