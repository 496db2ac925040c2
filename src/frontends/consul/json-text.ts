import { BadRequest } from './parameters.ts';

// JSON with integers above 2^53, which Consul's clients use.

/** A string, or a number. */
const scalar = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;

/** Integers of 16 or more digits become strings. */
export function parseJson(body: Buffer): unknown {
  const text = body.toString();
  try {
    const value = JSON.parse(text) as unknown;
    if (!/\d{16}/.test(text)) return value;
    // The first parse has proven that every string is terminated.
    return JSON.parse(text.replace(scalar, (each) => (/^\d{16,}$/.test(each) ? `"${each}"` : each))) as unknown;
  } catch (error) {
    if (error instanceof SyntaxError) throw new BadRequest(`Request decode failed: ${error.message}`);
    throw error;
  }
}

/** Each bigint becomes its digits. No string of the value may begin with a NUL. */
export function wideJson(value: unknown, indent: number | undefined): string {
  const marked = (_: string, each: unknown): unknown => (typeof each === 'bigint' ? `\0${each}` : each);
  return JSON.stringify(value, marked, indent).replaceAll(/"\\u0000(\d+)"/g, '$1');
}
