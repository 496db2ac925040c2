// The headers and trailers of gRPC's answers.
import type { Metadata } from '@grpc/grpc-js';
import { encodeHeaders } from './hpack.ts';

/** How a call ends. */
export interface WireStatus {
  readonly code: number;
  readonly details?: string | undefined;
  readonly metadata?: Metadata | undefined;
}

const head = encodeHeaders([
  [':status', '200'],
  ['content-type', 'application/grpc+proto'],
]);
const success = encodeHeaders([['grpc-status', '0']]);

export function answerHeaders(metadata?: Metadata): Buffer {
  return metadata === undefined ? head : Buffer.concat([head, encodeHeaders(fieldsOf(metadata))]);
}

/** @param isAlone No headers were sent before. */
export function answerTrailers({ code, details, metadata }: WireStatus, isAlone: boolean): Buffer {
  if (code === 0 && metadata === undefined && !isAlone) return success;
  const fields = [
    ['grpc-status', String(code)] as const,
    ...(details === undefined ? [] : [['grpc-message', percentEncoded(details)] as const]),
    ...(metadata === undefined ? [] : fieldsOf(metadata)),
  ];
  return isAlone ? Buffer.concat([head, encodeHeaders(fields)]) : encodeHeaders(fields);
}

function fieldsOf(metadata: Metadata): (readonly [string, string])[] {
  return Object.entries(metadata.toHttp2Headers()).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => [name, String(value)] as const),
  );
}

/** As grpc-js does it, but half of a pair of surrogates is no error. */
function percentEncoded(text: string): string {
  return encodeURI(Buffer.from(text).toString());
}
