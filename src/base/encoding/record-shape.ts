import { assert } from '../assert.ts';
import { readChoice, readFlag } from './strict-decode.ts';
import type { WireReader } from './wire-reader.ts';
import { WireWriter } from './wire-writer.ts';

/** Codec for a value in an internal record: writes, reads and validates it. */
export interface Shape<T> {
  /** Throws InvariantError if the value cannot be encoded. */
  write(writer: WireWriter, value: T): void;
  /** Throws InvariantError or WireError for anything that `write` does not write. */
  read(reader: WireReader): T;
}

const writer = new WireWriter();

/** Encodes the value into a new array. Not reentrant: all calls share one writer, so shapes must not call it. */
export function encoded<T>(shape: Pick<Shape<T>, 'write'>, value: T): Uint8Array {
  writer.reset();
  shape.write(writer, value);
  return writer.finish();
}

export const varint: Shape<number> = {
  write: (writer, value) => void writer.varint(value),
  read: (reader) => reader.varint(),
};

export const byte: Shape<number> = {
  write: (writer, value) => void writer.byte(value),
  read: (reader) => reader.byte(),
};

export const flag: Shape<boolean> = {
  write: (writer, value) => void writer.byte(value ? 1 : 0),
  read: readFlag,
};

/** A length-prefixed string. */
export const text: Shape<string> = {
  write: (writer, value) => void writer.sizedString(value),
  read: (reader) => reader.sizedString(),
};

/** Length-prefixed bytes. The result of `read` shares memory with the input. */
export const bytes: Shape<Uint8Array> = {
  write: (writer, value) => void writer.sized(value),
  read: (reader) => reader.sized(),
};

/** An enum, stored as its index in `words`, so that list is append-only. */
export function word<const Word extends string>(words: readonly Word[], what: string): Shape<Word> {
  return {
    write: (writer, value) => void writer.byte(words.indexOf(value)),
    read: (reader) => readChoice(reader, words, what),
  };
}

/** @param check Throws for an invalid value. Runs on both write and read. */
export function checked<T>(shape: Shape<T>, check: (value: T) => void): Shape<T> {
  return {
    write: (writer, value) => {
      check(value);
      shape.write(writer, value);
    },
    read: (reader) => {
      const value = shape.read(reader);
      check(value);
      return value;
    },
  };
}

/** Consecutive fields in declaration order, which is part of the disk format. */
export function fields<T extends object>(shapes: { readonly [Name in keyof T]-?: Shape<T[Name]> }): Shape<T> {
  const entries = Object.entries(shapes) as [keyof T, Shape<T[keyof T]>][];
  return {
    write: (writer, value) => {
      for (const [name, shape] of entries) shape.write(writer, value[name]);
    },
    read: (reader) => {
      const value: Partial<T> = {};
      for (const [name, shape] of entries) value[name] = shape.read(reader);
      return value as T;
    },
  };
}

/** A list, prefixed by its length. */
export function listOf<T>(shape: Shape<T>, countMax: number): Shape<readonly T[]> {
  const check = (count: number): void => assert(count <= countMax, () => `a list of ${count}, at most ${countMax}`);
  return {
    write: (writer, items) => {
      check(items.length);
      writer.varint(items.length);
      for (const item of items) shape.write(writer, item);
    },
    read: (reader) => {
      const count = reader.varint();
      check(count);
      const items: T[] = [];
      for (let i = 0; i < count; i += 1) items.push(shape.read(reader));
      return items;
    },
  };
}

type FieldsOf<T extends { readonly kind: string }, Kind> = Omit<Extract<T, { readonly kind: Kind }>, 'kind'>;

/** A tagged union: the kind's index in `shapes` (which is append-only), followed by its fields. */
export function variant<T extends { readonly kind: string }>(
  what: string,
  shapes: { readonly [Kind in T['kind']]: Shape<FieldsOf<T, Kind>> },
): Shape<T> {
  const kinds = Object.keys(shapes) as T['kind'][];
  const shapeOf = (kind: T['kind']): Shape<object> => shapes[kind] as unknown as Shape<object>;
  return {
    write: (writer, value) => {
      writer.byte(kinds.indexOf(value.kind));
      shapeOf(value.kind).write(writer, value);
    },
    read: (reader) => {
      const kind = readChoice(reader, kinds, what);
      return { kind, ...shapeOf(kind).read(reader) } as unknown as T;
    },
  };
}
