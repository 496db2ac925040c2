import type { HeaderField } from './hpack.ts';

/** The headers that open a stream. */
export class RequestHead {
  readonly #fields: readonly HeaderField[];
  path = '';
  contentType = '';
  /** This and the following fields are undefined if the header is absent. */
  contentLength: number | undefined;
  timeout: string | undefined;
  encoding: string | undefined;
  authorization: string | undefined;

  private constructor(fields: readonly HeaderField[]) {
    this.#fields = fields;
  }

  /** Undefined: the request is malformed, by RFC 9113 section 8. */
  static of(fields: readonly HeaderField[]): RequestHead | undefined {
    const head = new RequestHead(fields);
    let seen = 0;
    for (const { isValid, name, value } of fields) {
      if (!isValid) return undefined;
      if (name.startsWith(':')) {
        const bit = pseudoBits.get(name) ?? 0;
        if (bit === 0 || (seen & (bit | othersBit)) !== 0 || (value === '' && bit !== authorityBit)) return undefined;
        seen |= bit;
        if (name === ':path') head.path = value;
      } else {
        seen |= othersBit;
        if (!head.#take(name, value)) return undefined;
      }
    }
    return (seen & neededBits) === neededBits ? head : undefined;
  }

  /** Like `Metadata.get` in grpc-js. */
  get(key: string): (string | Buffer)[] {
    if (key === 'authorization') return this.authorization === undefined ? [] : [this.authorization];
    const values = this.#fields.flatMap(({ name, value }) => (name === key ? value : []));
    if (!key.endsWith('-bin')) return values;
    return values.flatMap((value) => value.split(',')).map((value) => Buffer.from(value.trim(), 'base64'));
  }

  /** Returns false if HTTP/2 forbids the header. */
  #take(name: string, value: string): boolean {
    switch (name) {
      case 'content-type':
        this.contentType ||= value;
        return true;
      case 'te':
        return value === 'trailers';
      case 'grpc-timeout':
        this.timeout ??= value;
        return true;
      case 'grpc-encoding':
        this.encoding ??= value;
        return true;
      case 'authorization':
        this.authorization ??= value;
        return true;
      case 'content-length':
        if (this.contentLength !== undefined || !/^\d{1,15}$/.test(value)) return false;
        this.contentLength = Number(value);
        return true;
      default:
        return !ofConnection.has(name);
    }
  }
}

const neededBits = 1 | 2 | 4;
const authorityBit = 8;
const othersBit = 16;
const pseudoBits: ReadonlyMap<string, number> = new Map([
  [':method', 1],
  [':scheme', 2],
  [':path', 4],
  [':authority', authorityBit],
]);
const ofConnection: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
]);
