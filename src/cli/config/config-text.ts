import { isUtf8 } from 'node:buffer';
import { printable } from '../../base/text/printable.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { releasedKeyOf } from '../../client/config/next-key.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { formatBytes } from '../../base/text/quantities.ts';

// Formats key values, which may be secret, long or binary.

export const revealText = 'show secret values';
const shownCharsMax = 60;

/** Whether the value is valid UTF-8 without NUL bytes. */
export function isText(value: Uint8Array): boolean {
  return isUtf8(value) && !value.includes(0);
}

export function isHidden({ secret }: Pick<ConfigEntry, 'secret'>, reveal: boolean | undefined): boolean {
  return secret && reveal !== true;
}

/** Tabs are harmless, and part of many files. */
export function printableLine(line: string): string {
  return line.split('\t').map(printable).join('\t');
}

/** A one-line summary of a value, for tables. */
export function valueText(
  entry: Pick<ConfigEntry, 'value' | 'text' | 'secret' | 'deleted'>,
  reveal: boolean | undefined,
  isWide = false,
): string {
  if (entry.deleted) return '(deleted)';
  if (isHidden(entry, reveal)) return '(secret)';
  if (!isText(entry.value)) return `(binary, ${formatBytes(entry.value.length)})`;
  if (entry.text === '') return '(empty)';
  const lines = entry.text.replace(/\n$/, '').split('\n');
  const [first = ''] = lines;
  const isLong = first.length > shownCharsMax && !isWide;
  const shown = isLong ? `${first.slice(0, shownCharsMax - 3)}...` : first;
  return lines.length === 1 ? shown : `${shown} (and ${lines.length - 1} more)`;
}

/** The release share of a `.next` key; '' for any other key. */
export function shareText({ deleted, flags, key }: ConfigEntry): string {
  return deleted || releasedKeyOf(key) === undefined ? '' : `  (for ${flags} % of the instances)`;
}

/** The JSON output fields of one key version. */
export function entryFields(
  entry: ConfigEntry,
  reveal: boolean | undefined,
): JsonFields<'rollcall.config-get.v1'>['entry'] {
  const { text, value, withheld: _withheld, ...facts } = entry;
  if (isHidden(entry, reveal)) return { ...facts, value: null };
  if (isText(value)) return { ...facts, value: text };
  return { ...facts, value: null, base64: Buffer.from(value).toString('base64') };
}
