import { assert } from '../assert.ts';
import { readChoice, readFlag } from './strict-decode.ts';
import type { WireReader } from './wire-reader.ts';
import { WireWriter } from './wire-writer.ts';

/** How a value stands in a record of ours: one description writes it, reads it and checks it. */
export interface Shape<T> {
  /** Throws InvariantError where no record can hold the value. */
  write(writer: WireWriter, value: T): void;
  /** Throws InvariantError or WireError for anything that `write` does not write. */
  read(reader: WireReader): T;
}

const writer = new WireWriter();

/** The value as bytes of its own. Not to be called by a shape: all share one writer. */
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

/** With its length before it. */
export const text: Shape<string> = {
  write: (writer, value) => void writer.sizedString(value),
  read: (reader) => reader.sizedString(),
};

/** With their length before them. What is read shares the memory of the input. */
export const bytes: Shape<Uint8Array> = {
  write: (writer, value) => void writer.sized(value),
  read: (reader) => reader.sized(),
};

/** One of these words, by its place: append only. */
export function word<const Word extends string>(words: readonly Word[], what: string): Shape<Word> {
  return {
    write: (writer, value) => void writer.byte(words.indexOf(value)),
    read: (reader) => readChoice(reader, words, what),
  };
}

/** @param check Throws for a value that cannot be. It looks at what is written and at what is read. */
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

/** Fields one after the other, in the order in which they are named here: it is on disk. */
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

/** Their number, then each. */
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

/** One of several kinds, by a number that is its place here: append only. Behind it are the fields of the kind. */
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
