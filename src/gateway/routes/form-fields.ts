import { isUtf8 } from 'node:buffer';
import { Problem } from '../problem.ts';

const shownMax = 80;

/**
 * Parses a query string or form.
 *
 * @throws Problem 400 for escapes that are not valid UTF-8, which URLSearchParams would silently replace
 */
export function parametersOf(text: string): URLSearchParams {
  for (const [escapes] of text.matchAll(/(?:%[0-9a-f]{2})+/gi)) {
    if (isUtf8(Buffer.from(escapes.replaceAll('%', ''), 'hex'))) continue;
    throw new Problem(400, `${escapes} is not valid UTF-8`);
  }
  return new URLSearchParams(text);
}

/** A request's query parameters or form fields. */
export class FormFields {
  readonly #values = new Map<string, string[]>();

  /**
   * @param known Names that may be given. `meta.` matches any name with that prefix.
   * @throws Problem 400 for another name, or an empty value
   */
  constructor(given: Iterable<readonly [string, string]>, known: readonly string[]) {
    for (const [name, value] of given) {
      const isKnown = known.some((each) => each === name || (each === 'meta.' && name.startsWith(each)));
      if (!isKnown) {
        const names = known.map((each) => (each === 'meta.' ? 'meta.KEY' : each)).join(', ');
        const hint = known.includes('path') ? '; in `path`, write & as %26' : '';
        throw new Problem(400, `${shown(name)} is unknown here; valid names are ${names}${hint}`);
      }
      if (value === '' || name === 'meta.') throw new Problem(400, `${name}: is empty; give a value, or leave it out`);
      this.#values.set(name, [...(this.#values.get(name) ?? []), value]);
    }
  }

  /** @throws Problem 400 if it is missing */
  required(name: string, instead: string): string {
    const value = this.one(name);
    if (value === undefined) throw new Problem(400, `${name}: is missing; ${instead}`);
    return value;
  }

  /** @throws Problem 400 if it is given more than once */
  one(name: string): string | undefined {
    const values = this.all(name);
    if (values.length > 1) throw new Problem(400, `${name}: is given ${values.length} times, once is allowed`);
    return values[0];
  }

  all(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** @throws Problem 400 for anything but `true` and `false` */
  flag(name: string): boolean {
    const value = this.one(name) ?? 'false';
    if (value === 'true' || value === 'false') return value === 'true';
    throw new Problem(400, `${name}: is ${shown(value)}; write true or false`);
  }

  /** Each `meta.KEY`, by its key. */
  metadata(): ReadonlyMap<string, string> {
    const names = [...this.#values.keys()].filter((name) => name.startsWith('meta.'));
    return new Map(names.map((name) => [name.slice('meta.'.length), this.one(name) ?? '']));
  }
}

/** Quotes a value for an error message, truncating it if long. */
export function shown(text: string): string {
  return JSON.stringify(text.length <= shownMax ? text : `${text.slice(0, shownMax)}...`);
}
