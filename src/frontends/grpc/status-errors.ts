import { Metadata, status } from '@grpc/grpc-js';
import type { RollcallError } from '../../domain/errors.ts';
import { encodeRpcStatus, shortened } from '../../domain/rpc-status.ts';
import { grpcLimits } from './limits.ts';

/** How the wire expects the error that ends a call. */
export interface CallStatus {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

const detailsKey = 'grpc-status-details-bin';
const pushbackKey = 'grpc-retry-pushback-ms';

/**
 * An error as a gRPC status: code, message and, in the standard trailer, a google.rpc.Status. That repeats the code and
 * message of the call, because Python clients raise an exception if they differ.
 */
export function callStatusOf(error: RollcallError): CallStatus {
  const code = status[error.code];
  const message = shortened(error.message, grpcLimits.statusMessageUnitsMax);
  const metadata = new Metadata();
  metadata.set(detailsKey, Buffer.from(encodeRpcStatus(error, message)));
  // Repeat the hint for libraries that retry by a policy and ignore the details.
  if (error.retryAfterMs !== undefined) metadata.set(pushbackKey, String(Math.ceil(error.retryAfterMs)));
  return { code, details: message, metadata };
}
