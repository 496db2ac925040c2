import type { Document, YAMLError } from 'yaml';
import { isAlias, isMap, isNode, isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';
import type { FileProblem } from './file-text.ts';
import { FileError } from './file-text.ts';
import { pastedIn } from './pasted-text.ts';
import { syntaxCause } from './secret-text.ts';
import { keyOf, YamlValues } from './yaml-values.ts';

export type Path = readonly (string | number)[];

/** `initialMembers[1].peer` */
export function formatYamlPath(path: Path): string {
  return path.map((part, i) => (typeof part === 'number' ? `[${part}]` : `${i === 0 ? '' : '.'}${part}`)).join('');
}

const secretNames = /^headers$|password|secret|token/i;
const bareEntry = 'has an entry without a colon; add it, or put a value that has a comma in quotes';

/** One YAML document as plain values, with their source positions. */
export class YamlDocument {
  readonly value: unknown;
  readonly #contents: unknown;
  readonly #lines: LineCounter;
  readonly #file: string;

  constructor(value: unknown, contents: unknown, lines: LineCounter, file: string) {
    this.value = value;
    this.#contents = contents;
    this.#lines = lines;
    this.#file = file;
  }

  problem(path: Path, text: string): FileProblem {
    const { isBare, offset } = this.#find(path);
    const place = { file: this.#file, line: lineAt(this.#lines, offset) };
    // In `{ password: hun,ter2 }`, the second key is a part of the secret.
    return { ...place, field: formatYamlPath(isBare ? path.slice(0, -1) : path), text: isBare ? bareEntry : text };
  }

  /** The line of the key or item at `path`, or of its nearest existing ancestor. */
  lineOf(path: Path): number {
    return lineAt(this.#lines, this.#find(path).offset);
  }

  /** The error message for a number or boolean that must be quoted to be a string. */
  quoted(path: Path): string {
    const { node } = this.#find(path);
    if (path.some((part) => secretNames.test(String(part)))) return 'is not text without quotes; put it in quotes';
    const written = (isScalar(node) ? node.source : undefined) ?? '...';
    return `is ${written}; write "${written}", because without quotes it is not text`;
  }

  /** `isBare`: the path ends at an entry of a flow map that has no colon. */
  #find(path: Path): { readonly offset: number; readonly node: unknown; readonly isBare?: boolean } {
    let isBare = false;
    let node = this.#contents;
    let offset = isNode(node) ? (node.range?.[0] ?? 0) : 0;
    for (const part of path) {
      let place: unknown;
      if (isMap(node)) {
        const pair = node.items.find(({ key }) => keyOf(key) === String(part));
        isBare = node.flow === true && pair?.value === null;
        place = pair?.key;
        node = pair?.value;
      } else {
        place = node = isSeq(node) && typeof part === 'number' ? node.items[part] : undefined;
      }
      if (!isNode(place)) return { offset, node: undefined };
      offset = place.range?.[0] ?? offset;
    }
    return { offset, node: isAlias(node) ? undefined : node, isBare };
  }
}

/**
 * Reads YAML 1.2 with merge keys (`<<`), or JSON, including concatenated objects as `jq` prints them.
 *
 * @param asWritten As for YamlValues.
 * @throws FileError listing all syntax errors, and all values that would not parse as they appear.
 */
export function readYaml(text: string, file: string, asWritten = false): YamlDocument[] {
  const lines = new LineCounter();
  const malformed: FileProblem[] = [];
  const problems: FileProblem[] = [];
  const at = (offset: number, what: string, field = ''): FileProblem => {
    return { file, line: lineAt(lines, offset), field, text: what };
  };
  const report = (...args: Parameters<typeof at>): void => void problems.push(at(...args));
  const read = (document: Document): YamlDocument => {
    // Later errors are consequences of the first.
    for (const { message, pos } of document.errors.slice(0, 1)) malformed.push(at(pos[0], notYaml(message)));
    for (const warning of document.warnings) if (isTag(warning)) report(warning.pos[0], unknownTag(warning));
    const value = document.errors.length > 0 ? undefined : new YamlValues(report, asWritten).of(document.contents);
    return new YamlDocument(value, document.contents, lines, file);
  };
  try {
    // Duplicate keys are found by YamlValues, in less time.
    const options = { lineCounter: lines, prettyErrors: false, version: '1.2', uniqueKeys: false } as const;
    const parsed = parseAllDocuments(separated(text), { ...options, resolveKnownTags: false });
    const documents = Array.isArray(parsed) ? parsed.map(read) : [];
    if (malformed.length + problems.length === 0) return documents;
  } catch (error) {
    // A stack overflow is the only exception that input can cause in the recursive parser.
    if (!(error instanceof RangeError)) throw error;
    throw new FileError([{ file, line: 1, field: '', text: tooDeep }]);
  }
  // Paste errors come first, since they may be the cause of the others.
  const pasted = malformed.length === 0 ? [] : pastedIn(text);
  const causes = pasted.map(({ line, text: what }) => ({ file, line, field: '', text: what }));
  throw new FileError([...causes, ...malformed, ...problems]);
}

/** Turns concatenated JSON objects and arrays, each starting a line, into separate YAML documents. */
function separated(text: string): string {
  const isJson = /^(?:[ \t]*(?:#.*)?\n)*[ \t]*[{[]/.test(text);
  return isJson ? text.replace(/([}\]][ \t]*\n(?:[ \t]*\n)*)(?=[{[])/g, '$1--- ') : text;
}

function lineAt(lines: LineCounter, offset: number): number {
  return Math.max(1, lines.linePos(offset).line);
}

const tooDeep = 'is nested too deeply; write fewer levels';

function notYaml(message: string): string {
  if (message.startsWith('Maximum call stack')) return tooDeep;
  return `is not valid YAML: ${syntaxCause(message)}`;
}

function isTag({ code }: YAMLError): boolean {
  return code === 'TAG_RESOLVE_FAILED';
}

function unknownTag({ message }: YAMLError): string {
  const tag = message.replace(/^Unresolved tag: /, '').replace('tag:yaml.org,2002:', '!!');
  // Another tag may be a password.
  const named = /^!!(?:binary|omap|pairs|set|timestamp|python\/[\w/:.]+)$/.test(tag) ? tag : 'a word after "!"';
  return `${named} is not a supported tag; write the value itself, in quotes`;
}
