import { InvalidArgumentError } from 'commander';
import { durationOf } from '../../base/text/duration.ts';
import { FileError, type FileProblem } from '../../base/text/file-text.ts';
import { unknownKeyHint } from '../../base/text/nearest-name.ts';
import { formatYamlPath, type Path, type YamlDocument } from '../../base/text/yaml-text.ts';
import { ClientError } from '../../client/client-error.ts';
import { RollcallError } from '../../domain/errors.ts';
import { quoted } from '../../domain/limits/field-checks.ts';
import { isGroup } from '../config/key-parts.ts';

/** Where a file declares an object. */
export interface Place {
  readonly file: string;
  /** Looked up on demand, since that takes long in a large map. */
  readonly problem: (text: string) => FileProblem;
}

/** A value of a document whose scalars were read as written. The methods throw FileError. */
export class Field {
  readonly value: unknown;
  readonly #document: YamlDocument;
  readonly #file: string;
  readonly #path: Path;

  constructor(document: YamlDocument, file: string, path: Path = [], value: unknown = document.value) {
    this.value = value;
    this.#document = document;
    this.#file = file;
    this.#path = path;
  }

  get place(): Place {
    return { file: this.#file, problem: (text) => this.#document.problem(this.#path, text) };
  }

  reject(text: string): never {
    throw new FileError([this.place.problem(text)]);
  }

  /** Undefined if the map or list lacks it. */
  optional(key: string | number): Field | undefined {
    const parent = Object(this.value) as Record<string | number, unknown>;
    if (!Object.hasOwn(parent, key)) return undefined;
    return new Field(this.#document, this.#file, [...this.#path, key], parent[key]);
  }

  required(key: string | number): Field {
    if (this.optional(key) !== undefined) return this.optional(key) as Field;
    const problem = this.place.problem('is missing');
    throw new FileError([{ ...problem, field: formatYamlPath([...this.#path, key]) }]);
  }

  /** @param example What to write instead of any other kind of value. */
  entries(example: string): [string, Field][] {
    if (!isGroup(this.value)) this.#rejectKind(example);
    return Object.keys(this.value).map((key) => [key, this.required(key)]);
  }

  /** Requires a map with no other keys than these. */
  allow(keys: readonly string[]): void {
    for (const [key, field] of this.entries(`a map with ${keys.join(', ')}`)) {
      if (!keys.includes(key)) field.reject(`is not a known field; ${unknownKeyHint(key, keys)}`);
    }
  }

  items(example: string): Field[] {
    if (!Array.isArray(this.value)) this.#rejectKind(`a list, such as ${example}`);
    return this.value.map((_, i) => this.required(i));
  }

  text(): string {
    if (typeof this.value === 'string') return this.value;
    return this.#rejectKind(isGroup(this.value) ? 'a text, in quotes if it has ": "' : 'a text');
  }

  texts(example: string): string[] {
    return this.items(example).map((item) => item.text());
  }

  word<Word extends string>(words: readonly Word[]): Word {
    return words.find((word) => word === this.value) ?? this.#rejectKind(`one of ${words.join(', ')}`);
  }

  /** Rejects a leading zero, which some YAML parsers read as octal. */
  whole(min: number, max: number, unit = ''): number {
    const [, digits] = new RegExp(`^(0|[1-9]\\d*)(?: ?${unit})?$`).exec(this.text()) ?? [];
    const number = Number(digits);
    if (number >= min && number <= max) return number;
    return this.#rejectKind(`a whole number, ${min} to ${max}, without a leading zero`);
  }

  duration(): number {
    const ms = durationOf(this.text()) ?? 0;
    return ms >= 1 ? Math.round(ms) : this.#rejectKind('a duration with its unit, such as 90s, 5m or 7d');
  }

  /** Reports here what the parser of an option, the client or a member would reject. */
  async checked<T>(check: () => T | Promise<T>): Promise<T> {
    try {
      return await check();
    } catch (error) {
      const isRejection = [InvalidArgumentError, ClientError, RollcallError].some((type) => error instanceof type);
      if (!isRejection) throw error;
      return this.reject((error as Error).message.replace(/\.$/, ''));
    }
  }

  #rejectKind(wanted: string): never {
    const { value } = this;
    const found = typeof value === 'string' ? `is ${quoted(value)}; ` : '';
    return this.reject(`${value === null ? 'is empty; ' : found}write ${wanted}`);
  }
}

/** Adds the problems of a FileError to a list, so that the next object is read too. */
export async function collect(problems: FileProblem[], read: () => unknown): Promise<void> {
  try {
    await read();
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    for (const problem of error.problems) problems.push(problem);
  }
}
