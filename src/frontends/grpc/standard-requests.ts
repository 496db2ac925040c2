import type {
  ServerDuplexStream,
  ServiceDefinition,
  UntypedHandleCall,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { invalidField, RollcallError } from '../../domain/errors.ts';
import { callStatusOf } from './status-errors.ts';

/**
 * Checks the requests of the standard services (health, reflection) before their packages decode and answer them. The
 * packages leave malformed requests to grpc-js, which reports INTERNAL, and they repeat names of the request in the
 * response, where a long one would make trailers that no client accepts.
 */
export const standardRequestBytesMax = 1_024;

/** The value that the handler gets instead of a rejected request. */
class RejectedRequest {
  readonly error: RollcallError;

  constructor(error: RollcallError) {
    this.error = error;
  }
}

type Handler = (call: AnyCall, callback: (error: unknown) => void) => void;
type AnyCall = ServerDuplexStream<unknown, unknown> & { readonly request: unknown };

/** Wraps a service so that malformed or long requests get INVALID_ARGUMENT and do not reach the package's handlers. */
export function checkedService(
  definition: ServiceDefinition,
  implementation: UntypedServiceImplementation,
): { readonly definition: ServiceDefinition; readonly implementation: UntypedServiceImplementation } {
  const checked: Record<string, ServiceDefinition[string]> = {};
  const handlers: UntypedServiceImplementation = {};
  for (const [name, method] of Object.entries(definition)) {
    const { requestDeserialize } = method;
    checked[name] = { ...method, requestDeserialize: (bytes) => decoded(bytes, requestDeserialize) };
    // A package names its handlers as the proto file does or in camel case.
    const key = [name, method.originalName ?? ''].find((one) => implementation[one] !== undefined);
    if (key === undefined) continue;
    const handler = implementation[key] as unknown as Handler;
    const checkedHandler = method.requestStream ? checkedStream(handler) : checkedCall(handler, method.responseStream);
    handlers[key] = checkedHandler as unknown as UntypedHandleCall;
  }
  return { definition: checked, implementation: handlers };
}

function decoded(bytes: Buffer, decode: (bytes: Buffer) => unknown): unknown {
  if (bytes.length > standardRequestBytesMax) {
    const problem = `has ${bytes.length} bytes, at most ${standardRequestBytesMax} are allowed`;
    return new RejectedRequest(invalidField('request', problem));
  }
  try {
    return decode(bytes);
  } catch {
    const message = 'the request is not valid protobuf; use the standard proto files of this service';
    return new RejectedRequest(new RollcallError('MALFORMED_MESSAGE', message));
  }
}

/** Wraps a handler that takes a single request. */
function checkedCall(handler: Handler, respondsByStream: boolean): Handler {
  return (call, callback) => {
    const { request } = call;
    if (!(request instanceof RejectedRequest)) handler(call, callback);
    else if (respondsByStream) call.emit('error', callStatusOf(request.error));
    else callback(callStatusOf(request.error));
  };
}

/**
 * Wraps a client-streaming handler. The packages respond to each request even if the client does not read, so this adds
 * backpressure.
 */
function checkedStream(handler: Handler): Handler {
  return (call, callback) => {
    handler(call, callback);
    const listeners = call.listeners('data');
    call.removeAllListeners('data');
    let rejected = false;
    call.on('data', (request: unknown) => {
      if (rejected) return;
      if (request instanceof RejectedRequest) {
        rejected = true;
        call.emit('error', callStatusOf(request.error));
        return;
      }
      for (const listener of listeners) listener.call(call, request);
      if (call.writableNeedDrain) call.pause();
    });
    call.on('drain', () => call.resume());
  };
}
