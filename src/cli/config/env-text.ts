import type { FileProblem } from '../../base/text/file-text.ts';
import { FileError } from '../../base/text/file-text.ts';
import { pastedMistake } from '../../base/text/pasted-text.ts';
import type { PlacedKey } from './key-parts.ts';

// `.env` files have no standard, and parsers disagree. This one accepts the syntax that all agree on, and rejects the
// rest with a portable alternative.

const assignment = /^[ \t]*(?:export[ \t]+)?([A-Za-z_][\w.-]*)[ \t]*=[ \t]*/;
const substitution = /\$[A-Za-z_{($]/;
const comment = /^[ \t]*(?:#|$)/;

/** A value and where it ends in the text, or what is wrong with it. */
type Read = { readonly value: string; readonly end: number } | { readonly mistake: string };

/** Whether the first significant line is an assignment, which is unusual in YAML. */
export function looksLikeEnv(text: string): boolean {
  const [first = ''] = /^[ \t]*[^#!\s].*/m.exec(text) ?? [];
  return /^[ \t]*(?:export[ \t]+)?[A-Za-z_][\w.[\]-]*[ \t]*=/.test(first);
}

const wrapped = 'may continue the base64 of the line before; join both lines, or put a blank line between them';

/** The padded last line of wrapped base64 looks like an assignment, and would put a part of a secret into a name. */
function continuesBase64(before: string | undefined, line: string): boolean {
  const [, start] = /^[^=]+=(?:[^=]*[:,])?([\w+/-]{40,})$/.exec(before ?? '') ?? [];
  return (
    start !== undefined &&
    /^[\w+/-]+==?$/.test(line) &&
    !/^[A-Z\d]+_[A-Z\d_]+=$/.test(line) &&
    (start.length + line.length) % 4 === 0
  );
}

/** @throws FileError with the lines that are wrong, or that programs read differently. */
export function parseEnv(text: string, file: string): PlacedKey[] {
  const problems: FileProblem[] = [];
  const keys: PlacedKey[] = [];
  let line = 0;
  let previous = '';
  for (let start = 0; start < text.length;) {
    line++;
    const at = line;
    const end = lineEnd(text, start);
    const written = text.slice(start, end);
    const [beginning = '', name = ''] = assignment.exec(written) ?? [];
    const problem = (what: string): FileProblem => ({ file, line: at, field: name, text: what });
    let next = end;
    // The next lines may be the rest of a secret.
    if (beginning === '' && !comment.test(written)) {
      throw new FileError([
        ...problems,
        problem('is not an assignment; write NAME=value, and several lines in quotes'),
      ]);
    }
    if (continuesBase64(previous, written)) throw new FileError([...problems, { ...problem(wrapped), field: '' }]);
    previous = written;
    if (beginning !== '') {
      const from = start + beginning.length;
      const isQuoted = /^["']/.test(text.slice(from, from + 1));
      const read = isQuoted ? quotedValue(text, from) : bareValue(text, from, end);
      if ('mistake' in read) {
        problems.push(problem(read.mistake));
        if (isQuoted) break;
      } else {
        keys.push({ key: name, value: Buffer.from(read.value), problem });
        next = read.end;
        line += text.slice(start, next).split('\n').length - 1;
      }
    }
    start = next + 1;
  }
  if (problems.length > 0) throw new FileError(problems);
  return keys;
}

/** A file for `docker run --env-file`: quotes are part of a value, and so is `#`. @throws FileError */
export function parseDocker(text: string, file: string): PlacedKey[] {
  return text.split(/\r?\n/).flatMap((written, i, lines) => {
    if (comment.test(written)) return [];
    const [, key = '', value] = /^\s*([^=]*)(?:=(.*))?$/.exec(written) ?? [];
    const problem = (what: string): FileProblem => ({ file, line: i + 1, field: key, text: what });
    // Such a line may be the rest of a secret.
    if (value === undefined) throw new FileError([{ ...problem('has no value; write NAME=value'), field: '' }]);
    if (continuesBase64(lines[i - 1], written)) throw new FileError([{ ...problem(wrapped), field: '' }]);
    return [{ key, value: Buffer.from(value), problem }];
  });
}

function lineEnd(text: string, from: number): number {
  const at = text.indexOf('\n', from);
  return at < 0 ? text.length : at;
}

function bareValue(text: string, from: number, end: number): Read {
  // Include the preceding character, because a comment starts after whitespace.
  const value = text
    .slice(from - 1, end)
    .replace(/[ \t]+#.*$/, '')
    .replace(/[ \t]+$/, '')
    .slice(1);
  const pasted = pastedMistake(value, true);
  if (pasted !== undefined) return { mistake: pasted };
  if (value.startsWith('`')) return { mistake: "has backticks, which some programs keep; write '...'" };
  if (value.includes('#')) return { mistake: 'has "#", where the value ends for some programs; write it in quotes' };
  return substitution.test(value) ? { mistake: notReplaced } : { value, end };
}

const notReplaced = "has $, which some programs replace by a variable; write '...', where $ is only a character";

function quotedValue(text: string, from: number): Read {
  const quote = text[from] ?? '';
  let value = '';
  let at = from + 1;
  for (;;) {
    const stop = nextOf(text, quote, at);
    if (stop < 0) return { mistake: `begins with ${quote} and has no other ${quote} at its end` };
    value += text.slice(at, stop);
    if (text[stop] === quote) {
      at = stop + 1;
      break;
    }
    // Of all escapes, only this one has the same meaning everywhere.
    const escaped = text[stop + 1] ?? '';
    if (escaped !== 'n') return { mistake: "has a backslash, which programs read differently; write it in '...'" };
    value += '\n';
    at = stop + 2;
  }
  const end = lineEnd(text, at);
  if (!comment.test(text.slice(at, end))) return { mistake: `has text after the closing ${quote}; quote it all` };
  if (quote === "'") {
    const isEscaped = text[at - 2] === '\\' && at - 2 > from;
    return isEscaped ? { mistake: `has \\', which programs read differently; write it in "..."` } : { value, end };
  }
  return substitution.test(value) ? { mistake: notReplaced } : { value, end };
}

/** The quote that ends a value, or in double quotes the next escape. */
function nextOf(text: string, quote: string, from: number): number {
  if (quote === "'") return text.indexOf(quote, from);
  const search = /["\\]/g;
  search.lastIndex = from;
  return search.exec(text)?.index ?? -1;
}

/** Quotes a value so that all parsers read it alike; undefined if that is impossible. */
export function envValue(value: string): string | undefined {
  if (/^[\w.,:@%+/=-]*$/.test(value)) return value;
  if (/\r|\\\\|\\$/.test(value)) return undefined;
  if (!value.includes("'")) return `'${value}'`;
  return /[\\"$]/.test(value) ? undefined : `"${value}"`;
}
