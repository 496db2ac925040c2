import type { IncomingMessage } from 'node:http';
import { readBody } from '../http/request-body.ts';
import { parseJson } from './json-text.ts';
import { BadRequest, durationMs } from './parameters.ts';

/** Each item costs time before other limits apply. No registration can hold this many checks or ports. */
const listItemsMax = 1_000;

/** The request is too large. */
export class TooLarge extends Error {}

export function bodyOf(request: IncomingMessage, bytesMax: number): Promise<Buffer> {
  // Vault looks for "is too large" or "Value exceeds", depending on its version.
  const message = `Request body is too large, max size: ${bytesMax} bytes. Value exceeds ${bytesMax} byte limit`;
  return readBody(request, bytesMax, () => new TooLarge(message));
}

/** Parses the body as JSON regardless of its content type, which many clients omit. */
export async function fieldsOf(request: IncomingMessage, bytesMax: number): Promise<Fields> {
  return new Fields(parseJson(await bodyOf(request, bytesMax)), '');
}

/**
 * A JSON object of a request. Field names ignore case and underscores: `ServiceID`, `serviceid` and `service_id` are
 * the same. Most clients send unused fields as `null`.
 */
export class Fields {
  readonly #values: ReadonlyMap<string, unknown>;
  readonly #path: string;

  /** @param path Its location in the body, for errors; empty for the root. */
  constructor(value: unknown, path: string) {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw new BadRequest(`Request decode failed: ${path || 'the body'} must be an object`);
    this.#values = new Map(Object.entries(value).map(([name, each]) => [folded(name), each]));
    this.#path = path;
  }

  /** Whether the field is present, and neither null nor empty. */
  has(name: string): boolean {
    const value = this.#get(name) ?? '';
    return value !== '' && value !== false && value !== 0 && !(Array.isArray(value) && value.length === 0);
  }

  /** Like `has`, but true for an empty value. */
  isGiven(name: string): boolean {
    return (this.#get(name) ?? undefined) !== undefined;
  }

  text(name: string): string {
    const value = this.#get(name) ?? '';
    if (typeof value !== 'string') throw this.#mistake(name, 'a string');
    return value;
  }

  texts(name: string): readonly string[] {
    const value = this.#get(name) ?? [];
    if (!Array.isArray(value) || !value.every((each) => typeof each === 'string'))
      throw this.#mistake(name, 'a list of strings');
    return value;
  }

  flag(name: string): boolean {
    const value = this.#get(name) ?? false;
    if (typeof value !== 'boolean') throw this.#mistake(name, 'true or false');
    return value;
  }

  /** Returns 0 if the field is missing. */
  whole(name: string): number {
    const value = this.#get(name) ?? 0;
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
    throw this.#mistake(name, 'a whole number of at least 0');
  }

  /** An integer as a string, since it may exceed 2^53; '0' if the field is missing. */
  digits(name: string): string {
    const value = this.#get(name) ?? 0;
    const text = typeof value === 'number' || typeof value === 'string' ? `${value}` : '';
    if (!/^\d{1,20}$/.test(text)) throw this.#mistake(name, 'a whole number');
    return text;
  }

  /** Accepts a string such as `10s`, or nanoseconds as Go sends them. */
  durationMs(name: string): number | undefined {
    const value = this.#get(name) ?? '';
    if (value === '') return undefined;
    const ms = typeof value === 'number' ? value / 1e6 : typeof value === 'string' ? durationMs(value) : undefined;
    if (ms === undefined || ms < 0) throw new BadRequest(`Request decode failed: ${this.#at(name)}: invalid duration`);
    return ms;
  }

  part(name: string): Fields | undefined {
    const value = this.#get(name) ?? undefined;
    return value === undefined ? undefined : new Fields(value, this.#at(name));
  }

  parts(name: string): readonly Fields[] {
    const value = this.#get(name) ?? [];
    if (!Array.isArray(value)) throw this.#mistake(name, 'a list');
    if (value.length > listItemsMax) throw this.#mistake(name, `a list of at most ${listItemsMax} items`);
    return value.map((each, i) => new Fields(each, `${this.#at(name)}[${i}]`));
  }

  /** The entries of a map with user-defined keys, such as metadata. */
  entries(name: string): readonly (readonly [name: string, value: unknown])[] {
    const value = this.#get(name) ?? {};
    if (typeof value !== 'object' || Array.isArray(value)) throw this.#mistake(name, 'an object');
    return Object.entries(value);
  }

  pairs(name: string): Readonly<Record<string, string>> {
    const entries = this.entries(name).map(([key, value]) => {
      if (value !== null && typeof value !== 'string') throw this.#mistake(`${name}.${key}`, 'a string');
      return [key, value ?? ''] as const;
    });
    return Object.fromEntries(entries);
  }

  #get(name: string): unknown {
    return this.#values.get(folded(name));
  }

  #at(name: string): string {
    return this.#path === '' ? name : `${this.#path}.${name}`;
  }

  #mistake(name: string, wanted: string): BadRequest {
    return new BadRequest(`Request decode failed: ${this.#at(name)} must be ${wanted}`);
  }
}

function folded(name: string): string {
  return name.replaceAll('_', '').toLowerCase();
}
