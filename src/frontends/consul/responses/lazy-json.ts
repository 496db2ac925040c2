import type { ResponseWork } from './response-work.ts';

/** Encodes a value that is small enough for one step. */
export type Stringify = (value: unknown, indent: number | undefined) => string;
type Member = readonly [key: string | undefined, value: unknown];
/** Members, or their compact JSON without brackets. */
type Group = readonly Member[] | string;

export const plainJson: Stringify = (value, indent) => JSON.stringify(value, undefined, indent);
/** Characters of a response that are sent together. */
export const chunkLength = 64 * 1024;
const prettyIndent = 4;

/** A JSON array or object whose members are computed while it is sent. It can be encoded once. */
export class LazyJson {
  readonly #brackets: readonly [open: string, close: string];
  /** The members for each source item, which may be none. */
  readonly #groups: Iterable<Group>;

  private constructor(brackets: readonly [string, string], groups: Iterable<Group>) {
    this.#brackets = brackets;
    this.#groups = groups;
  }

  static array<T>(items: Iterable<T>, valuesOf: (item: T) => readonly unknown[]): LazyJson {
    return new LazyJson(
      ['[', ']'],
      mapped(items, (item) => valuesOf(item).map((value) => [undefined, value])),
    );
  }

  /** The first value of each key counts. Values may be lazy themselves. */
  static object<T>(items: Iterable<T>, entriesOf: (item: T) => readonly (readonly [string, unknown])[]): LazyJson {
    const isNew = firstOccurrence();
    return new LazyJson(
      ['{', '}'],
      mapped(items, (item) => entriesOf(item).filter(([key]) => isNew(key))),
    );
  }

  /** @param pieces Each is the compact JSON of any number of members, separated by commas. */
  static encoded(kind: 'array' | 'object', pieces: Iterable<string>): LazyJson {
    return new LazyJson(kind === 'array' ? ['[', ']'] : ['{', '}'], pieces);
  }

  /** Every chunk but the last has at least `chunkLength` characters. */
  async *chunks(work: ResponseWork, isPretty: boolean, stringify: Stringify = plainJson): AsyncGenerator<string> {
    let chunk = '';
    for (const piece of this.#pieces(isPretty ? '\n' : '', stringify)) {
      chunk += piece;
      if (chunk.length >= chunkLength) {
        yield chunk;
        chunk = '';
      }
      if (work.mustPause()) await work.pause();
    }
    yield isPretty ? `${chunk}\n` : chunk;
  }

  /** @param lineStart A line break with the indentation of this value; empty for compact JSON. */
  *#pieces(lineStart: string, stringify: Stringify): Generator<string, void, undefined> {
    const [open, close] = this.#brackets;
    const inner = lineStart && lineStart + ' '.repeat(prettyIndent);
    let separator = '';
    yield open;
    for (const group of this.#groups) {
      // An item that a filter drops has taken time too.
      if (group.length === 0) yield '';
      else if (typeof group === 'string') {
        yield separator + (inner === '' ? group : indented(open + group + close).replaceAll('\n', lineStart));
        separator = ',';
      }
      for (const [key, value] of typeof group === 'string' ? [] : group) {
        const start = separator + inner + (key === undefined ? '' : `${JSON.stringify(key)}:${inner && ' '}`);
        separator = ',';
        if (value instanceof LazyJson) {
          yield start;
          yield* value.#pieces(inner, stringify);
        } else if (inner === '') yield start + stringify(value, undefined);
        else yield start + stringify(value, prettyIndent).replaceAll('\n', inner);
      }
    }
    yield separator === '' ? close : lineStart + close;
  }
}

/** The members of a JSON array or object that is not empty, each after a line break. */
function indented(json: string): string {
  return plainJson(JSON.parse(json), prettyIndent).slice(1, -2);
}

/** Returns a test that is true once for each key. */
export function firstOccurrence(): (key: string) => boolean {
  const seen = new Set<string>();
  return (key) => seen.size < seen.add(key).size;
}

export function* mapped<T, U>(items: Iterable<T>, map: (item: T) => U): Generator<U, void, undefined> {
  for (const item of items) yield map(item);
}

export function* chained<T>(...parts: readonly Iterable<T>[]): Generator<T, void, undefined> {
  for (const part of parts) yield* part;
}
