import type { OutgoingHttpHeaders } from 'node:http';
import { type GrpcCode, httpStatuses } from '../../base/net/http-statuses.ts';
import { shortened } from '../../domain/rpc-status.ts';
import { WireError, WireReader } from '../../base/encoding/wire-reader.ts';

/** Status names, indexed by code. */
const codes = Object.keys(httpStatuses) as GrpcCode[];

const unitsMax = 1_024;
/** Maps the HTTP status of a gateway error to a gRPC code. */
const codeOf: Readonly<Record<number, GrpcCode>> = {
  400: 'INVALID_ARGUMENT',
  401: 'UNAUTHENTICATED',
  403: 'PERMISSION_DENIED',
  404: 'NOT_FOUND',
  409: 'ABORTED',
  429: 'RESOURCE_EXHAUSTED',
  499: 'CANCELLED',
  500: 'INTERNAL',
  502: 'UNAVAILABLE',
  503: 'UNAVAILABLE',
  504: 'DEADLINE_EXCEEDED',
  508: 'FAILED_PRECONDITION',
};

export interface GrpcStatus {
  readonly code: GrpcCode;
  readonly message: string;
  /** An encoded google.rpc.Status; undefined: the service sent no details. */
  readonly details: Buffer | undefined;
}

/** Reads the status from response trailers; undefined if there is none. */
export function statusIn(trailers: OutgoingHttpHeaders): GrpcStatus | undefined {
  const { 'grpc-message': message = '', 'grpc-status': number, 'grpc-status-details-bin': details } = trailers;
  if (number === undefined) return undefined;
  return {
    code: codes[Number(number)] ?? 'UNKNOWN',
    message: decoded(String(message)),
    details: details === undefined ? undefined : Buffer.from(String(details), 'base64'),
  };
}

export interface StatusDetail {
  /** URL of the type of a google.protobuf.Any. */
  readonly type: string;
  readonly value: Buffer;
}

/** Extracts the details from an encoded google.rpc.Status. */
export function detailsIn(status: Buffer | undefined): readonly StatusDetail[] {
  const details: StatusDetail[] = [];
  try {
    const reader = new WireReader(status ?? Buffer.alloc(0));
    while (reader.next()) {
      if (reader.field !== 3) {
        reader.skip();
        continue;
      }
      const any = reader.message();
      let type = '';
      let value = Buffer.alloc(0);
      while (any.next()) {
        if (any.field === 1) type = any.string();
        else if (any.field === 2) value = Buffer.from(any.bytes());
        else any.skip();
      }
      details.push({ type, value });
    }
  } catch (error) {
    // Some services put other data in this trailer.
    if (!(error instanceof WireError)) throw error;
  }
  return details;
}

/** Encodes a gateway error as gRPC status trailers. */
export function statusTrailers({ message, status }: { readonly message: string; readonly status: number }): {
  readonly 'grpc-status': string;
  readonly 'grpc-message': string;
} {
  const number = codes.indexOf(codeOf[status] ?? 'UNKNOWN');
  return { 'grpc-status': `${number}`, 'grpc-message': encodeURI(shortened(message, unitsMax)) };
}

/** Some services do not encode their messages. */
function decoded(message: string): string {
  try {
    return decodeURIComponent(message);
  } catch {
    return message;
  }
}
