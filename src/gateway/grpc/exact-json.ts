// JSON.parse rounds numbers of more than 15 digits, such as the ids of some databases. Here they are kept as they were
// written, in texts with a mark that no sensible text begins with.

const mark = '\0number:';
const textsAndLongNumbers = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]{15,}/g;
const markedNumbers = /"\\u0000number:(-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)"/g;

/** @throws SyntaxError */
export function parseExactly(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (!/\d[\d.]{15}/.test(text)) return value;
  return JSON.parse(text.replace(textsAndLongNumbers, (part) => (part.startsWith('"') ? part : markedText(part))));
}

/** The number that `parseExactly` has kept in this text; undefined: it is a text. */
export function writtenNumber(text: string): string | undefined {
  return text.startsWith(mark) ? text.slice(mark.length) : undefined;
}

function markedText(number: string): string {
  return JSON.stringify(mark + number);
}

/** Writes what `parseExactly` has read, or any other value. */
export function writeExactly(value: unknown): string {
  return JSON.stringify(value).replace(markedNumbers, '$1');
}
