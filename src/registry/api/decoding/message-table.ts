import type { Uint64 } from '../../../base/encoding/wire-writer.ts';

/**
 * A field of a message. `present: 'explicit'` marks fields whose absence matters: members of a oneof, and `optional`
 * ones.
 */
export type FieldShape =
  | {
      readonly number: number;
      readonly type: 'string' | 'bool' | 'uint32' | 'uint64';
      readonly present?: 'explicit';
      /** A uint64 that the client chooses and gets back unchanged: it may exceed 2^53-1. */
      readonly isOpaque?: true;
    }
  | { readonly number: number; readonly type: 'bytes' }
  | { readonly number: number; readonly type: 'enum'; readonly names: readonly string[] }
  | { readonly number: number; readonly type: 'enums'; readonly names: readonly string[]; readonly countMax: number }
  | { readonly number: number; readonly type: 'message'; readonly table: MessageTable }
  | {
      readonly number: number;
      readonly type: 'strings' | 'uint32s' | 'uint64s' | 'string-map';
      readonly countMax: number;
    }
  | { readonly number: number; readonly type: 'messages'; readonly table: MessageTable; readonly countMax: number };

/** The wire format of a message. */
export interface MessageTable {
  readonly name: string;
  readonly fields: Readonly<Record<string, FieldShape>>;
  /** Returns new default values. Each message has its own literal, which V8 creates without generic lookups. */
  readonly blank: () => Record<string, unknown>;
}

/** A decoded message: its values by proto field name, and its raw bytes. */
export interface Decoded<T extends MessageTable> {
  readonly values: { readonly [Name in keyof T['fields']]: Value<T['fields'][Name]> };
  /** The message as it was sent; a part of the request's bytes, not a copy. */
  readonly bytes: Uint8Array;
  /** Fields that this version does not know, in this message and in those inside it. */
  readonly unknownFields: number;
}

type Scalar<Type> = Type extends 'string'
  ? string
  : Type extends 'bool'
    ? boolean
    : Type extends 'bytes'
      ? Uint8Array
      : number;

type Value<F> = F extends { readonly type: 'message'; readonly table: infer T extends MessageTable }
  ? Decoded<T> | undefined
  : F extends { readonly type: 'messages'; readonly table: infer T extends MessageTable }
    ? readonly Decoded<T>[]
    : F extends { readonly type: 'strings' }
      ? readonly string[]
      : F extends { readonly type: 'uint32s' | 'uint64s' | 'enums' }
        ? readonly number[]
        : F extends { readonly type: 'string-map' }
          ? ReadonlyMap<string, string>
          : F extends { readonly isOpaque: true }
            ? Uint64
            : F extends { readonly type: infer Type; readonly present: 'explicit' }
              ? Scalar<Type> | undefined
              : F extends { readonly type: infer Type }
                ? Scalar<Type>
                : never;
