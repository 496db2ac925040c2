import { isUtf8 } from 'node:buffer';
import { withoutCredentials } from './secret-text.ts';

/** An error in a user's file, and how to fix it. */
export interface FileProblem {
  readonly file: string;
  /** 0: the file as a whole. */
  readonly line: number;
  /** `initialMembers[1].peer`; empty: no specific field. */
  readonly field: string;
  readonly text: string;
}

/** All problems in a file. The message has one line for each: `file:line: field: problem; what to write`. */
export class FileError extends Error {
  override readonly name = 'FileError';
  readonly problems: readonly FileProblem[];

  constructor(found: readonly FileProblem[]) {
    const problems = found.map((each) => ({
      ...each,
      field: withoutCredentials(each.field),
      text: withoutCredentials(each.text),
    }));
    super(problems.map(formatFileProblem).join('\n'));
    this.problems = problems;
  }
}

export function formatFileProblem({ file, line, field, text }: FileProblem): string {
  const place = line === 0 ? file : `${file}:${line}`;
  return field === '' ? `${place}: ${text}` : `${place}: ${field}: ${text}`;
}

const newline = 0x0a;
const byteOrderMarks = [
  ['UTF-8', [0xef, 0xbb, 0xbf]],
  // Must precede UTF-16, whose byte-order mark is a prefix of this one.
  ['UTF-32', [0xff, 0xfe, 0, 0]],
  ['UTF-32', [0, 0, 0xfe, 0xff]],
  ['UTF-16LE', [0xff, 0xfe]],
  ['UTF-16BE', [0xfe, 0xff]],
] as const;

/**
 * The text of a file in UTF-8, or in UTF-16 with a byte-order mark, with `\n` at the end of each line.
 *
 * @throws FileError for any other encoding, with the first line that shows it.
 */
export function textOf(bytes: Uint8Array, file: string): string {
  const [encoding] = byteOrderMarks.find(([, mark]) => mark.every((byte, i) => bytes[i] === byte)) ?? ['UTF-8'];
  const reject = (line: number, text: string): never => {
    throw new FileError([{ file, line, field: '', text: `${text}; save the file as UTF-8` }]);
  };
  if (encoding === 'UTF-32') return reject(1, 'is in UTF-32');
  if (encoding === 'UTF-8') {
    const zero = bytes.indexOf(0);
    if (zero >= 0) reject(linesIn(bytes.subarray(0, zero)), 'is not text, or is UTF-16 without a byte-order mark');
    if (!isUtf8(bytes)) {
      const { line, byte } = firstForeign(bytes);
      const code = `0x${byte.toString(16).toUpperCase()}`;
      reject(line, `is not in UTF-8, but probably in Windows-1252 or ISO 8859-1 (byte ${code})`);
    }
  }
  const text = decoded(bytes, encoding) ?? reject(1, `starts like ${encoding} but is not valid ${encoding}`);
  return text.replace(/\r\n?/g, '\n');
}

function decoded(bytes: Uint8Array, encoding: string): string | undefined {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

function linesIn(bytes: Uint8Array): number {
  return bytes.reduce((lines, byte) => (byte === newline ? lines + 1 : lines), 1);
}

/** The first line that is not UTF-8, and its first byte beyond ASCII that begins no character. */
function firstForeign(bytes: Uint8Array): { readonly line: number; readonly byte: number } {
  let start = 0;
  for (let line = 1; ; line++) {
    const at = bytes.indexOf(newline, start);
    const end = at < 0 ? bytes.length : at;
    const content = bytes.subarray(start, end);
    if (!isUtf8(content) || at < 0) return { line, byte: foreignByte(content) };
    start = end + 1;
  }
}

function foreignByte(line: Uint8Array): number {
  const shown = Buffer.from(line).toString('utf8');
  const valid = shown.slice(0, shown.indexOf('\ufffd'));
  return line[Buffer.byteLength(valid)] ?? 0;
}
