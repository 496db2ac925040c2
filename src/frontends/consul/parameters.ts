import type { IncomingMessage } from 'node:http';

/** Becomes a 400 with a plain-text body. */
export class BadRequest extends Error {
  override readonly name = 'BadRequest';
}

const units: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};
const duration = /^(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|ms|s|m|h))+$/;

/** Milliseconds of a duration as Go writes it, such as `1m30s` or `1.5s`; undefined for anything else. */
export function durationMs(text: string): number | undefined {
  if (text === '0') return 0;
  if (!duration.test(text)) return undefined;
  let ms = 0;
  for (const [, count = '', unit = ''] of text.matchAll(/([\d.]+)(ns|us|µs|ms|s|m|h)/g)) {
    ms += Number(count) * (units[unit] ?? 0);
  }
  return ms;
}

const trueWords: ReadonlySet<string> = new Set(['', '1', 't', 'T', 'true', 'TRUE', 'True']);
const falseWords: ReadonlySet<string> = new Set(['0', 'f', 'F', 'false', 'FALSE', 'False']);

/** Path and query of a request to Consul's interface. */
export class Parameters {
  /** The part after `/v1/`. Ids may contain unescaped slashes. */
  readonly path: string;
  readonly #query: URLSearchParams;

  constructor({ url = '' }: Pick<IncomingMessage, 'url'>) {
    // `URL` would read a backslash as a slash, and each byte of unescaped UTF-8 as a character.
    const escaped = url.replace(/[\\\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
    const { pathname, searchParams } = new URL(escaped, 'http://member');
    this.path = pathname.replace(/^\/v1\//, '');
    this.#query = searchParams;
  }

  /** The path and the parameters that determine the response body. */
  get cacheKey(): string {
    const query = new URLSearchParams(this.#query);
    for (const name of ['index', 'wait', 'token', 'stale', 'consistent']) query.delete(name);
    return `${this.path}?${query.toString()}`;
  }

  text(name: string): string {
    return this.#query.get(name) ?? '';
  }

  all(name: string): readonly string[] {
    return this.#query.getAll(name);
  }

  /** Ignores the value: `?stale`, `?stale=` and `?stale=1` are the same. */
  has(name: string): boolean {
    return this.#query.has(name);
  }

  /** Whether the caller accepts the member's local state. */
  get isStale(): boolean {
    return this.has('stale') || this.has('cached');
  }

  /** Parses the value as a boolean: `?passing=false` requests all instances. */
  flag(name: string): boolean {
    const value = this.#query.get(name);
    if (value === null || falseWords.has(value)) return false;
    if (!trueWords.has(value)) throw new BadRequest(`Invalid value for ${name === 'enable' ? '' : '?'}${name}`);
    return true;
  }

  /** 0 if the caller has no previous response. */
  get index(): number {
    const text = this.text('index');
    if (!/^\d{0,20}$/.test(text)) throw new BadRequest('Invalid index');
    return Math.min(Number(text), Number.MAX_SAFE_INTEGER);
  }

  /** How long to wait for a change, at most `msMax`. */
  waitMs(defaultMs: number, msMax: number): number {
    const text = this.text('wait');
    const ms = text === '' ? defaultMs : durationMs(text);
    if (ms === undefined) throw new BadRequest('Invalid wait time');
    return Math.min(ms === 0 ? defaultMs : ms, msMax);
  }
}
