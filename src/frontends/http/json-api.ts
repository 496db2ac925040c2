import { type DescMessage, fromJson, type JsonObject, type JsonValue, toBinary } from '@bufbuild/protobuf';
import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { responseLimits, tooManyResponses } from '../../registry/api/response-limits.ts';
import { invalidField, RollcallError } from '../../domain/errors.ts';
import type { Holding } from '../../domain/limits/shared-quota.ts';
import type { TimeSlices } from '../../base/time-slices.ts';
import { type ApiMethod, type ApiTypes, apiTypesOf, fieldAt } from './api-types.ts';
import { jsonPieces, jsonText } from './json-pieces.ts';
import { openApiOf } from './open-api.ts';
import { problemPage } from './problems.ts';
import { documentPath, jsonType, type Page } from '../../daemon/http/routes.ts';
import { readBody } from './request-body.ts';

export interface JsonApiOptions {
  /** Makes a call for an HTTP request, with the encoded message of its method. Rejects with RollcallError. */
  readonly call: (name: string, message: Uint8Array, request: IncomingMessage) => Promise<Uint8Array>;
  /** Counts the bytes of a response until it is read. Undefined: the caller already has too many. */
  readonly hold: (request: IncomingMessage, bytes: number) => Promise<Holding | undefined>;
  readonly slices: TimeSlices;
  /** The encoded descriptors of the proto files. */
  readonly files: () => readonly Uint8Array[];
}

/** The same limit as for a gRPC request. */
const bodyBytesMax = 1024 * 1024;

/** Exposes every unary gRPC method as JSON over HTTP, using the messages from the proto files. */
export class JsonApi {
  readonly #options: JsonApiOptions;
  readonly #types: ApiTypes;

  constructor(options: JsonApiOptions) {
    this.#options = options;
    this.#types = apiTypesOf(options.files());
  }

  /** Shared with the event streams, which use the same proto files. */
  get types(): ApiTypes {
    return this.#types;
  }

  async respond(request: IncomingMessage): Promise<Page> {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://member');
    if (pathname === documentPath) return { status: 200, contentType: jsonType, body: openApiOf(this.#types) };
    return orProblem(() => this.#call(request, pathname, searchParams));
  }

  async #call(request: IncomingMessage, path: string, query: URLSearchParams): Promise<Page> {
    const { methods, registry } = this.#types;
    const method = methods.get(path);
    if (method === undefined) throw new RollcallError('UNKNOWN_METHOD', `see ${documentPath} for all calls`);
    const json = await messageOf(request, method, query);
    const response = await this.#options.call(method.name, encoded(method.method.input, json, this.#types), request);
    const { output } = method.method;
    const { hold, slices } = this.#options;
    const format = { registry, alwaysEmitImplicit: true };
    if (response.length <= responseLimits.smallBytesMax) {
      return { status: 200, contentType: jsonType, body: `${await jsonText(output, response, format, slices)}\n` };
    }
    const holding = await hold(request, response.length);
    if (holding === undefined) throw tooManyResponses();
    const body = asLine(jsonPieces(output, response, format, slices));
    return { status: 200, contentType: jsonType, body, onClosed: () => holding.release() };
  }
}

async function* asLine(pieces: AsyncIterable<string>): AsyncGenerator<string> {
  yield* pieces;
  yield '\n';
}

/** Converts a RollcallError to a problem details response. */
export async function orProblem(respond: () => Promise<Page>): Promise<Page> {
  try {
    return await respond();
  } catch (error) {
    if (error instanceof RollcallError) return problemPage(error);
    throw error;
  }
}

/** The request message as JSON: from the body, or from the query string for GET. */
async function messageOf(request: IncomingMessage, method: ApiMethod, query: URLSearchParams): Promise<JsonValue> {
  if (request.method !== 'POST') {
    if (method.isRead) return queried(method.method.input, query);
    throw invalidField('method', `is ${request.method}, must be POST: this call is a write`);
  }
  // Other content types can be sent cross-origin without a CORS preflight.
  if (!/^application\/json\b/i.test(request.headers['content-type'] ?? '')) {
    throw invalidField('content-type', 'must be application/json');
  }
  const content = await readBody(request, bodyBytesMax, () =>
    invalidField('body', `has more than ${bodyBytesMax} bytes`),
  );
  if (!isUtf8(content)) throw invalidField('body', 'is not valid UTF-8');
  const text = content.toString('utf8');
  if (text.trim() === '') return {};
  try {
    return JSON.parse(text) as JsonValue;
  } catch (error) {
    throw invalidField('body', `is not valid JSON: ${(error as Error).message}`);
  }
}

/** `service=web&filter.tags=blue` as a message. */
export function queried(type: DescMessage, query: URLSearchParams): JsonObject {
  const message: JsonObject = {};
  for (const name of new Set(query.keys())) {
    const path = name.split('.');
    const field = fieldAt(type, path);
    if (field === undefined) throw invalidField(name, `is not a field of ${type.typeName}`);
    const values = query.getAll(name).map((text): JsonValue => (field.scalar === 8 ? parseFlag(name, text) : text));
    if (field.fieldKind !== 'list' && values.length > 1) {
      throw invalidField(name, `is given ${values.length} times, but allowed only once`);
    }
    let inner = message;
    for (const part of path.slice(0, -1)) inner = (inner[part] ??= {}) as JsonObject;
    inner[path.at(-1) ?? ''] = field.fieldKind === 'list' ? values : (values.at(-1) ?? null);
  }
  return message;
}

function parseFlag(name: string, text: string): boolean {
  if (text !== 'true' && text !== 'false') throw invalidField(name, 'must be true or false');
  return text === 'true';
}

export function encoded(type: DescMessage, json: JsonValue, { registry }: ApiTypes): Uint8Array {
  try {
    return toBinary(type, fromJson(type, json, { registry }));
  } catch (error) {
    const { message } = error as Error;
    const [, field, why = ''] = /^cannot decode field \S+\.(\w+) from JSON: (.*)$/s.exec(message) ?? [];
    throw field === undefined
      ? invalidField('body', `is not a ${type.typeName}: ${message}`)
      : invalidField(field, why);
  }
}
