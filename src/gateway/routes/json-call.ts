import {
  type DescMethod,
  type FileRegistry,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
  toJson,
  toJsonString,
} from '@bufbuild/protobuf';
import type { OutgoingHttpHeaders } from 'node:http';
import { Readable } from 'node:stream';
import type { CalledService } from '../http/http-call.ts';
import { must } from '../../base/assert.ts';
import type { CallSpan } from '../../domain/call-span.ts';
import { httpStatuses } from '../../base/net/http-statuses.ts';
import type { ResolvedEndpoint } from '../../client/types.ts';
import { dispatchLimits } from '../dispatcher.ts';
import { errorDetails } from '../grpc/error-details.ts';
import type { GrpcResponse, GrpcCalls } from '../grpc/grpc-calls.ts';
import { detailsIn, type GrpcStatus, statusIn } from '../grpc/grpc-status.ts';
import { forHttp2 } from '../header-fields.ts';
import { headersFor } from '../headers.ts';
import type { StreamingResponse, SharedCall } from '../http/instance-response.ts';
import { Problem } from '../problem.ts';
import { parseForProto } from '../grpc/proto-numbers.ts';
import type { ReflectionCall } from '../grpc/reflection.ts';
import { bodyText } from '../http/request-body.ts';
import type { ServiceTypes } from '../grpc/service-types.ts';

/** HTTP headers that are not forwarded as gRPC metadata. */
const httpOnly = ['host', 'accept', 'accept-encoding', 'content-encoding', 'content-length', 'content-type', 'trailer'];

/** A JSON request, independent of where its response goes. */
export interface JsonRequest extends SharedCall {
  readonly service: Pick<CalledService, 'name' | 'resolver'>;
  readonly span?: CallSpan | undefined;
}

/** The content type of streamed responses: one line per message. */
export const linesType = 'application/jsonl';

export interface JsonService {
  readonly calls: GrpcCalls;
  readonly types: ServiceTypes;
}

export interface MethodPath {
  readonly service: string;
  readonly method: string;
}

/** An encoded request, with the types to decode its response. */
interface JsonMessage {
  readonly path: string;
  readonly method: DescMethod;
  readonly types: FileRegistry;
  readonly bytes: Uint8Array;
}

/** The size limit for a response message. Requests have the usual body limit. */
const messageBytesMax: number = 4 * 1024 * 1024;

/** Compression flag and length. */
const headBytes = 5;

/** One call with JSON to a gRPC service. */
export class JsonCall {
  readonly #call: JsonRequest;
  readonly #service: JsonService;
  readonly #signal: AbortSignal;

  constructor(call: JsonRequest, service: JsonService, signal: AbortSignal) {
    this.#call = call;
    this.#service = service;
    this.#signal = signal;
  }

  /** Encodes the request. Rejects with Problem if no instance could accept it. */
  async prepare({ method: name, service }: MethodPath, body: Buffer): Promise<JsonMessage> {
    const find = (types: FileRegistry): DescMethod | undefined =>
      types.getService(service)?.methods.find((each) => each.name === name);
    const types = await this.#service.types.around(service, this.#request, (known) => find(known) !== undefined);
    const method = find(types);
    if (method === undefined) throw new Problem(404, `${service} has no method ${name}`);
    if (method.methodKind === 'client_streaming' || method.methodKind === 'bidi_streaming') {
      throw new Problem(501, `${name} takes a stream of messages, but JSON carries only one; call it over gRPC`);
    }
    return { path: `/${service}/${name}`, method, types, bytes: encoded(method, body, types) };
  }

  /**
   * Resolves when the response starts. Both the promise and the response body fail with Problem.
   *
   * @param endpoint The instance that gets it; default: any of the service.
   */
  async send(message: JsonMessage, endpoint?: ResolvedEndpoint): Promise<StreamingResponse> {
    const resolver = endpoint === undefined ? this.#call.service.resolver : only(endpoint);
    const response = await this.#begin(message.path, [message.bytes], resolver, this.#call.span);
    const type = message.method.methodKind === 'server_streaming' ? linesType : 'application/json';
    const bytesMax = endpoint === undefined ? messageBytesMax : dispatchLimits.responseBytesMax;
    return { status: 200, type, body: this.#messages(response, message, bytesMax) };
  }

  async *#messages(
    response: GrpcResponse,
    { method, types }: JsonMessage,
    bytesMax: number,
  ): AsyncGenerator<Buffer, void, undefined> {
    let isEmpty = true;
    for await (const message of messagesOf(response, bytesMax)) {
      isEmpty = false;
      yield Buffer.from(`${decoded(method, message, types)}\n`);
    }
    await this.#expectOk(response);
    if (isEmpty && method.methodKind === 'unary') {
      throw new Problem(502, `${method.name} responded without a message`);
    }
  }

  readonly #request: ReflectionCall = async (path, messages) => {
    // Use any instance, so that one dead instance cannot block reflection for all.
    const response = await this.#begin(path, messages, this.#call.service.resolver);
    const responses = await all(messagesOf(response));
    const { code, message } = await statusOf(response);
    if (code !== 'OK') throw new Problem(httpStatuses[code], message);
    return responses;
  };

  #begin(
    path: string,
    messages: readonly Uint8Array[],
    resolver: CalledService['resolver'],
    span?: CallSpan,
  ): Promise<GrpcResponse> {
    const headers = { ...metadataFor(this.#call), ':method': 'POST', ':path': path };
    return this.#service.calls.begin({
      headers,
      body: Readable.from(messages.map(framed)),
      signal: this.#signal,
      resolver,
      span,
    });
  }

  /** Rejects with Problem unless the status is OK. */
  async #expectOk(response: GrpcResponse): Promise<void> {
    const status = await statusOf(response);
    const { code, message } = status;
    if (code === 'OK') return;
    const details = await this.#details(status);
    const more = { grpcStatus: code, ...(details.length === 0 ? {} : { details }) };
    throw new Problem(httpStatuses[code], message, {}, more);
  }

  /** Returns the status details, decoded to JSON where their types are known. */
  #details({ details }: GrpcStatus): Promise<readonly JsonValue[]> {
    return Promise.all(
      detailsIn(details).map(async ({ type, value }) => {
        const name = type.slice(type.lastIndexOf('/') + 1);
        const isKnown = errorDetails.getMessage(name) !== undefined;
        const types = isKnown
          ? errorDetails
          : await this.#service.types.around(name, this.#request).catch(() => undefined);
        const message = types?.getMessage(name);
        if (message === undefined) return { '@type': type, value: value.toString('base64') };
        const json = toJson(message, fromBinary(message, value), { registry: must(types, 'types') });
        return { '@type': type, ...(json as object) };
      }),
    );
  }
}

/** A resolver that always picks this endpoint. */
function only(endpoint: ResolvedEndpoint): CalledService['resolver'] {
  const done = (): void => undefined;
  return { ageMs: 0, avoided: 0, endpoints: [endpoint], pick: () => ({ ...endpoint, done }) };
}

export async function all(messages: AsyncIterable<Buffer>): Promise<readonly Buffer[]> {
  const gathered: Buffer[] = [];
  for await (const message of messages) gathered.push(message);
  return gathered;
}

/** Ends quietly if the instance aborts the stream, because the status is more informative. */
async function* messagesOf({ stream }: GrpcResponse, bytesMax?: number): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* messagesIn(stream, bytesMax);
  } catch (error) {
    if (error instanceof Problem) throw error;
  }
}

async function statusOf(response: GrpcResponse): Promise<GrpcStatus> {
  await response.ended;
  const status = statusIn(response.trailers ?? {});
  if (status === undefined) throw new Problem(502, 'the instance aborted its response');
  return status;
}

/** @throws Problem that names the field */
function encoded({ input }: DescMethod, body: Buffer, registry: FileRegistry): Uint8Array {
  const text = body.length === 0 ? '{}' : bodyText(body);
  try {
    return toBinary(input, fromJson(input, parseForProto(text, input), { registry }));
  } catch (error) {
    throw new Problem(400, `the body is not a valid ${input.typeName}: ${(error as Error).message}`);
  }
}

/** @throws Problem */
function decoded({ output }: DescMethod, message: Buffer, registry: FileRegistry): string {
  try {
    return toJsonString(output, fromBinary(output, message), { registry });
  } catch (error) {
    throw new Problem(502, `the response is not a valid ${output.typeName}: ${(error as Error).message}`);
  }
}

function metadataFor(call: SharedCall): OutgoingHttpHeaders {
  const headers = forHttp2(headersFor(call.request, { address: '', port: 0 }, call));
  for (const name of httpOnly) delete headers[name];
  return { ...headers, 'content-type': 'application/grpc', te: 'trailers' };
}

/** Adds the gRPC frame header to a message. */
function framed(message: Uint8Array): Buffer {
  const frame = Buffer.alloc(headBytes + message.length);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, headBytes);
  return frame;
}

/** Yields a response's messages as they arrive. Throws Problem if one exceeds `bytesMax`. */
async function* messagesIn(
  response: Readable,
  bytesMax: number = messageBytesMax,
): AsyncGenerator<Buffer, void, undefined> {
  let parts: Buffer[] = [];
  let bytes = 0;
  let wanted = headBytes;
  for await (const part of response as AsyncIterable<Buffer>) {
    parts.push(part);
    bytes += part.length;
    while (bytes >= wanted) {
      const [first = part] = parts;
      const all = parts.length === 1 ? first : Buffer.concat(parts);
      const length = all.readUInt32BE(1);
      if (all[0] !== 0) throw new Problem(502, 'the instance sent an unexpected compressed message');
      if (length > bytesMax) {
        throw new Problem(502, `the response has ${length} bytes, more than ${bytesMax}; call over gRPC`);
      }
      parts = [all];
      wanted = headBytes + length;
      if (bytes < wanted) break;
      yield all.subarray(headBytes, wanted);
      parts = [all.subarray(wanted)];
      bytes -= wanted;
      wanted = headBytes;
    }
  }
}
