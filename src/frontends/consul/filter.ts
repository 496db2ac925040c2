import { FilterPatterns, InvalidFilter } from './filter-patterns.ts';
import { selector } from './filter-selector.ts';
import type { Parameters } from './parameters.ts';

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
 * @throws InvalidFilter
 */
export function filterOf(text: string, sample: unknown): Test {
  if (text.length > textMax) throw new InvalidFilter(`longer than ${textMax} characters`);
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
    if (match === null) throw new InvalidFilter(`syntax error at character ${at + 1}`);
    const [, value, word, sign] = match;
    // Dropping the backslash of `"\d"` would silently change the pattern.
    if (words.at(-1)?.text === 'matches' && /^"(?:[^\\]|\\.)*\\[^\\"fnrtu]/.test(value ?? '')) {
      throw new InvalidFilter(`invalid syntax in ${value}; write the pattern in backticks, or double its backslashes`);
    }
    if (value !== undefined) words.push({ kind: 'value', text: plain(value) });
    else if (word !== undefined) words.push({ kind: 'word', text: word });
    else words.push({ kind: 'sign', text: sign ?? '' });
  }
  return words;
}

function plain(quoted: string): string {
  const inner = quoted.slice(1, -1);
  if (quoted.startsWith('`')) return inner;
  return inner.replace(/\\(u[\da-fA-F]{4}|.)/g, (escape, rest: string) =>
    /^(?:[bfnrt]|u.+)$/.test(rest) ? (JSON.parse(`"${escape}"`) as string) : rest,
  );
}

class Parser {
  readonly #words: readonly Word[];
  readonly #sample: unknown;
  readonly #patterns = new FilterPatterns();
  #at = 0;
  #depth = 0;

  constructor(words: readonly Word[], sample: unknown) {
    this.#words = words;
    this.#sample = sample;
  }

  whole(): Test {
    const test = this.#either();
    if (this.#at < this.#words.length) throw this.#mistake('and, or');
    return (entry) => {
      this.#patterns.startEntry();
      return test(entry);
    };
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
    if (++this.#depth > depthMax) throw new InvalidFilter(`more than ${depthMax} levels`);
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
      return this.#any(first.text, isEmpty, isNegated);
    }
    const isNegated = this.#takes('not');
    if (this.#takes('matches')) return this.#matches(first.text, isNegated);
    if (!this.#takes('contains')) throw this.#mistake('==, !=, in, contains, is, matches');
    return this.#contains(first.text, this.#next('a value').text, isNegated);
  }

  #equals(name: string, isNegated: boolean): Test {
    const value = this.#next('a value').text;
    return this.#any(name, (each) => isEqual(each, value), isNegated);
  }

  #contains(name: string, value: string, isNegated: boolean): Test {
    return this.#any(name, (each) => holds(each, value), isNegated);
  }

  #matches(name: string, isNegated: boolean): Test {
    if (selector(name, this.#sample)(this.#sample).some((each) => each !== undefined && typeof each !== 'string')) {
      throw new InvalidFilter(`Invalid match operator "Matches" for selector ${JSON.stringify(name)}: it is no string`);
    }
    const matches = this.#patterns.compile(this.#next('a pattern').text);
    // In Consul, a key that a map lacks satisfies both forms.
    return this.#any(name, (each) => typeof each !== 'string' || matches(each) !== isNegated, false);
  }

  /** A negated operator applies to each element: `Checks.Status != passing` needs only one such check. */
  #any(name: string, test: Test, isNegated: boolean): Test {
    const found = selector(name, this.#sample);
    return (entry) => found(entry).some((each) => test(each) !== isNegated);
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

  #mistake(wanted: string): InvalidFilter {
    const found = this.#words[this.#at]?.text ?? 'the end';
    return new InvalidFilter(`found ${JSON.stringify(found)}, expected ${wanted}`);
  }
}

/** Objects are never converted to text: users choose their keys, and one may be `toString`. */
function isEqual(value: unknown, wanted: string): boolean {
  const isScalar = (each: unknown): boolean => ['string', 'number', 'boolean'].includes(typeof each);
  return (Array.isArray(value) ? value.every(isScalar) : isScalar(value)) && String(value) === wanted;
}

function holds(value: unknown, wanted: string): boolean {
  if (Array.isArray(value)) return value.some((each) => isEqual(each, wanted));
  if (typeof value === 'string') return value.includes(wanted);
  return typeof value === 'object' && value !== null && Object.hasOwn(value, wanted);
}

function isEmpty(value: unknown): boolean {
  if (value === undefined) return true;
  if (typeof value === 'string' || Array.isArray(value)) return value.length === 0;
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}
