// Headers and trailers of gRPC responses.
import type { Metadata } from '@grpc/grpc-js';
import type { Clock } from '../../../base/clock.ts';
import { encodeHeaders } from './hpack.ts';

/** How a call ends. */
export interface WireStatus {
  readonly code: number;
  readonly details?: string | undefined;
  readonly metadata?: Metadata | undefined;
}

type Field = readonly [name: string, value: string];

const headFields: readonly Field[] = [
  [':status', '200'],
  ['content-type', 'application/grpc+proto'],
];
const success = encodeHeaders([['grpc-status', '0']]);

/** As in Node's HTTP/2, the first header block ends with the date. Clients see it as metadata. */
export class ResponseHeaders {
  readonly #clock: Clock;
  #second = Number.NaN;
  #plain: Buffer = Buffer.alloc(0);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  headers(metadata?: Metadata): Buffer {
    if (metadata !== undefined) return this.#first(fieldsOf(metadata));
    const second = Math.floor(this.#clock.wallMs() / 1_000);
    if (second !== this.#second) [this.#second, this.#plain] = [second, this.#first([])];
    return this.#plain;
  }

  /** @param isAlone True for a Trailers-Only response. */
  trailers({ code, details, metadata }: WireStatus, isAlone: boolean): Buffer {
    if (code === 0 && metadata === undefined && !isAlone) return success;
    const fields = [
      ['grpc-status', String(code)] as const,
      ...(details === undefined ? [] : [['grpc-message', percentEncoded(details)] as const]),
      ...(metadata === undefined ? [] : fieldsOf(metadata)),
    ];
    return isAlone ? this.#first(fields) : encodeHeaders(fields);
  }

  #first(fields: readonly Field[]): Buffer {
    return encodeHeaders([...headFields, ...fields, ['date', new Date(this.#clock.wallMs()).toUTCString()]]);
  }
}

function fieldsOf(metadata: Metadata): Field[] {
  return Object.entries(metadata.toHttp2Headers()).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => [name, String(value)] as const),
  );
}

/** Tolerates lone surrogates. Inner spaces stay, since Envoy logs the text without decoding it. */
function percentEncoded(text: string): string {
  return encodeURI(Buffer.from(text).toString()).replace(/(?<!^)%20(?!$)/g, ' ');
}
