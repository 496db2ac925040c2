import type { FileProblem } from '../../base/text/file-text.ts';
import { flagsMax } from '../../domain/settings/key-flags.ts';
import type { Uint64 } from '../../base/encoding/wire-writer.ts';

/** A key as a file declares it. */
export interface FileKey {
  /** The key of the Spring list that it is a part of. */
  readonly list?: string;
  readonly key: string;
  readonly value: Uint8Array;
  /** Undefined: not specified in the file. */
  readonly secret?: boolean | undefined;
  readonly flags?: Uint64 | undefined;
  /** The value is written even if it violates a schema, or is an empty secret. */
  readonly unchecked?: true;
}

/** A key with its file position, which is looked up only to report a problem. */
export interface PlacedKey extends FileKey {
  readonly problem: (text: string) => FileProblem;
}

export function isGroup(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Decodes strict base64; undefined for any other input. */
export function bytesOf(value: unknown): Uint8Array | undefined {
  if (typeof value !== 'string') return undefined;
  const bytes = Buffer.from(value, 'base64');
  return bytes.toString('base64') === value ? bytes : undefined;
}

/** Parses an unsigned 64-bit decimal without loss of precision; undefined if invalid. */
export function flagsOf(value: unknown): Uint64 | undefined {
  if (typeof value !== 'string' || !/^\d{1,20}$/.test(value) || BigInt(value) > flagsMax) return undefined;
  return Number.isSafeInteger(Number(value)) ? Number(value) : BigInt(value);
}
