import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';

/** Files are zero-padded, so runs of at least this many zeros are written as a count in brackets. */
const zerosMin = 16;

function hexOf(bytes: Uint8Array): string {
  let hex = '';
  for (let at = 0; at < bytes.length;) {
    let end = at;
    while (bytes[end] === 0) end += 1;
    const isRun = end - at >= zerosMin;
    if (!isRun) end = at + 1;
    hex += isRun ? `(${end - at})` : Buffer.from(bytes.subarray(at, end)).toString('hex');
    at = end;
  }
  return hex;
}

function bytesOf(hex: string): Uint8Array {
  const parts = hex.split(/[()]/).map((part, at) => (at % 2 === 0 ? Buffer.from(part, 'hex') : Buffer.alloc(+part)));
  return Uint8Array.from(Buffer.concat(parts));
}

/**
 * Compares the output with test/golden/`file`, and returns the file's contents. A difference is a format change that
 * breaks compatibility between versions. `REWRITE=1` regenerates the file.
 */
export function golden(file: string, produced: ReadonlyMap<string, Uint8Array>): Map<string, Uint8Array> {
  const url = new URL(`../../golden/${file}`, import.meta.url);
  const lines = [...produced].map(([name, bytes]) => `${name} ${hexOf(bytes)}\n`);
  if (process.env['REWRITE'] === '1') writeFileSync(url, lines.join(''));
  const text = readFileSync(url, 'utf8');
  expect(lines.join('')).toBe(text);
  return new Map(
    text
      .trimEnd()
      .split('\n')
      .map((line) => {
        const [name = '', hex = ''] = line.split(/ (?=\S*$)/);
        return [name, bytesOf(hex)];
      }),
  );
}
