// JSON.parse rounds numbers of more than 15 digits, such as some database ids. This module preserves them as strings
// with a prefix that no ordinary string has.

const mark = '\0number:';
const textsAndLongNumbers = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]{15,}/g;
const markedNumbers = /"\\u0000number:(-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)"/g;

/** @throws SyntaxError */
export function parseExactly(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (!/\d[\d.]{15}/.test(text)) return value;
  return JSON.parse(text.replace(textsAndLongNumbers, (part) => (part.startsWith('"') ? part : markedText(part))));
}

/** Returns the number that `parseExactly` preserved in this string; undefined for an ordinary string. */
export function writtenNumber(text: string): string | undefined {
  return text.startsWith(mark) ? text.slice(mark.length) : undefined;
}

function markedText(number: string): string {
  return JSON.stringify(mark + number);
}

/** Serialises a value, restoring the numbers that `parseExactly` preserved. */
export function writeExactly(value: unknown): string {
  return JSON.stringify(value).replace(markedNumbers, '$1');
}
