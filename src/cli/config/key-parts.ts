import type { FileProblem } from '../../base/text/file-text.ts';
import { flagsMax } from '../../base/key-flags.ts';
import type { Uint64 } from '../../base/encoding/wire-writer.ts';

/** A key as a file declares it. */
export interface FileKey {
  readonly key: string;
  readonly value: Uint8Array;
  /** Undefined: the file does not say it. */
  readonly secret?: boolean | undefined;
  readonly flags?: Uint64 | undefined;
}

/** The same with its place, which is looked up only for a problem. */
export interface PlacedKey extends FileKey {
  readonly problem: (text: string) => FileProblem;
}

export function isGroup(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Base64, without a character that does not belong there. */
export function bytesOf(value: unknown): Uint8Array | undefined {
  if (typeof value !== 'string') return undefined;
  const bytes = Buffer.from(value, 'base64');
  return bytes.toString('base64') === value ? bytes : undefined;
}

/** A number as it is written; undefined: it would change. */
export function flagsOf(value: unknown): Uint64 | undefined {
  if (typeof value !== 'string' || !/^\d{1,20}$/.test(value) || BigInt(value) > flagsMax) return undefined;
  return Number.isSafeInteger(Number(value)) ? Number(value) : BigInt(value);
}
