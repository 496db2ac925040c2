import { BadRequest, type Parameters } from './parameters.ts';

// The expressions of `?filter`: `Service.Meta.version == 2 and "v1" in Service.Tags`.

type Test = (entry: unknown) => boolean;

const textMax = 4_096;
const depthMax = 32;

/** Values, names, operators and parentheses. Anything else is a syntax error. */
const token =
  /\s*(?:("(?:[^"\\]|\\.)*"|`[^`]*`)|([A-Za-z0-9_./:@%+-]+(?:\[(?:"[^"]*"|`[^`]*`)\][A-Za-z0-9_.-]*)*)|(==|!=|[()]))/y;

interface Word {
  readonly text: string;
  readonly kind: 'value' | 'word' | 'sign';
}

/**
 * Parses an expression.
 *
 * @param sample A list entry that has every valid field name. Any name is valid inside a map.
 * @throws BadRequest
 */
export function filterOf(text: string, sample: unknown): Test {
  if (text.length > textMax) throw new BadRequest(`Failed to parse filter: longer than ${textMax} characters`);
  return new Parser(wordsOf(text), sample).whole();
}

/** The predicate of `?filter`. Without that parameter, everything matches. */
export function filterFor(parameters: Parameters, sample: unknown): Test {
  const text = parameters.text('filter');
  return text === '' ? () => true : filterOf(text, sample);
}

function wordsOf(text: string): readonly Word[] {
  const words: Word[] = [];
  token.lastIndex = 0;
  for (let at = 0; text.slice(at).trim() !== ''; at = token.lastIndex) {
    token.lastIndex = at;
    const match = token.exec(text);
    if (match === null) throw new BadRequest(`Failed to parse filter at character ${at + 1}`);
    const [, value, word, sign] = match;
    if (value !== undefined) words.push({ kind: 'value', text: plain(value) });
    else if (word !== undefined) words.push({ kind: 'word', text: word });
    else words.push({ kind: 'sign', text: sign ?? '' });
  }
  return words;
}

function plain(quoted: string): string {
  const inner = quoted.slice(1, -1);
  return quoted.startsWith('`') ? inner : inner.replace(/\\(.)/g, '$1');
}

class Parser {
  readonly #words: readonly Word[];
  readonly #sample: unknown;
  #at = 0;
  #depth = 0;

  constructor(words: readonly Word[], sample: unknown) {
    this.#words = words;
    this.#sample = sample;
  }

  whole(): Test {
    const test = this.#either();
    if (this.#at < this.#words.length) throw this.#mistake('and, or');
    return test;
  }

  #either(): Test {
    const tests = [this.#both()];
    while (this.#takes('or')) tests.push(this.#both());
    return (entry) => tests.some((test) => test(entry));
  }

  #both(): Test {
    const tests = [this.#single()];
    while (this.#takes('and')) tests.push(this.#single());
    return (entry) => tests.every((test) => test(entry));
  }

  #single(): Test {
    if (++this.#depth > depthMax) throw new BadRequest(`Failed to parse filter: more than ${depthMax} levels`);
    try {
      if (this.#takes('not')) {
        const test = this.#single();
        return (entry) => !test(entry);
      }
      if (!this.#takes('(')) return this.#match();
      const test = this.#either();
      if (!this.#takes(')')) throw this.#mistake(')');
      return test;
    } finally {
      this.#depth -= 1;
    }
  }

  #match(): Test {
    const first = this.#next('a name or a value');
    if (first.kind === 'value' || this.#peeks('in') || (this.#peeks('not') && this.#peeks('in', 1))) {
      const isNegated = this.#takes('not');
      if (!this.#takes('in')) throw this.#mistake('in');
      return this.#contains(this.#next('a name').text, first.text, isNegated);
    }
    if (this.#takes('==')) return this.#equals(first.text, false);
    if (this.#takes('!=')) return this.#equals(first.text, true);
    if (this.#takes('is')) {
      const isNegated = this.#takes('not');
      if (!this.#takes('empty')) throw this.#mistake('empty');
      const found = selector(first.text, this.#sample);
      return (entry) => found(entry).every(isEmpty) !== isNegated;
    }
    const isNegated = this.#takes('not');
    if (!this.#takes('contains')) throw this.#mistake('==, !=, in, contains, is');
    return this.#contains(first.text, this.#next('a value').text, isNegated);
  }

  #equals(name: string, isNegated: boolean): Test {
    const value = this.#next('a value').text;
    const found = selector(name, this.#sample);
    return (entry) => found(entry).some((each) => isEqual(each, value)) !== isNegated;
  }

  #contains(name: string, value: string, isNegated: boolean): Test {
    const found = selector(name, this.#sample);
    return (entry) => found(entry).some((each) => holds(each, value)) !== isNegated;
  }

  #next(wanted: string): Word {
    const word = this.#words[this.#at];
    if (word === undefined || word.kind === 'sign') throw this.#mistake(wanted);
    this.#at += 1;
    return word;
  }

  #peeks(text: string, ahead = 0): boolean {
    const word = this.#words[this.#at + ahead];
    return word !== undefined && word.kind !== 'value' && word.text === text;
  }

  #takes(text: string): boolean {
    if (!this.#peeks(text)) return false;
    this.#at += 1;
    return true;
  }

  #mistake(wanted: string): BadRequest {
    const found = this.#words[this.#at]?.text ?? 'the end';
    return new BadRequest(`Failed to parse filter: found ${JSON.stringify(found)}, expected ${wanted}`);
  }
}

/** Selects the values at a path such as `Service.Meta.version`. A list contributes those of all its elements. */
function selector(name: string, sample: unknown): (entry: unknown) => readonly unknown[] {
  const parts = [...name.matchAll(/\[(?:"([^"]*)"|`([^`]*)`)\]|([^.[\]]+)/g)].map(([, a, b, c]) => a ?? b ?? c ?? '');
  const unknown = new BadRequest(`Selector ${JSON.stringify(name)} is not valid`);
  let known: readonly unknown[] = [sample];
  for (const part of parts) {
    // A map may have keys that the sample lacks.
    if (known.some(isMap)) return (entry) => valuesAt(entry, parts);
    known = known.flatMap((each) => valuesAt(each, [part]));
    if (known.length === 0) throw unknown;
  }
  if (parts.length === 0) throw unknown;
  return (entry) => valuesAt(entry, parts);
}

/** Objects whose keys users choose are empty in the sample. */
function isMap(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && Object.keys(value).length === 0;
}

function valuesAt(entry: unknown, parts: readonly string[]): readonly unknown[] {
  let found: readonly unknown[] = [entry];
  for (const part of parts) {
    const next: unknown[] = [];
    const add = (each: unknown): void => {
      const isThere = typeof each === 'object' && each !== null && Object.hasOwn(each, part);
      if (isThere) next.push((each as Readonly<Record<string, unknown>>)[part]);
    };
    for (const each of found) {
      if (Array.isArray(each)) each.forEach(add);
      else add(each);
    }
    found = next;
  }
  return found;
}

/** Objects are never converted to text: users choose their keys, and one may be `toString`. */
function isEqual(value: unknown, wanted: string): boolean {
  const isScalar = (each: unknown): boolean => typeof each !== 'object' || each === null;
  return (Array.isArray(value) ? value.every(isScalar) : isScalar(value)) && String(value) === wanted;
}

function holds(value: unknown, wanted: string): boolean {
  if (Array.isArray(value)) return value.some((each) => isEqual(each, wanted));
  if (typeof value === 'string') return value.includes(wanted);
  return typeof value === 'object' && value !== null && Object.hasOwn(value, wanted);
}

function isEmpty(value: unknown): boolean {
  if (typeof value === 'string' || Array.isArray(value)) return value.length === 0;
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}
