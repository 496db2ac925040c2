import type { FileRegistry } from '@bufbuild/protobuf';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { HttpCall } from '../http/http-call.ts';
import { must } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { type GrpcCalls, ResetByInstance } from './grpc-calls.ts';
import type { Prepare } from '../http/instance-response.ts';
import { all, JsonCall, type JsonRequest, type JsonService, linesType, type MethodPath } from '../routes/json-call.ts';
import { Problem } from '../problem.ts';
import { readBody } from '../http/request-body.ts';
import { jsonBody } from '../send-json.ts';
import { ServiceTypes } from './service-types.ts';

/** Transcodes JSON requests to gRPC, with message types obtained from the services. */
export class GrpcJson {
  readonly #clock: Clock;
  readonly #open: ReadonlyMap<string, { readonly grpc: GrpcCalls }>;
  readonly #typesOf: (service: string) => FileRegistry | undefined;
  readonly #services = new WeakMap<GrpcCalls, JsonService>();

  /** @param typesOf The types of a service that needs no server reflection. */
  constructor(
    services: ReadonlyMap<string, { readonly grpc: GrpcCalls }>,
    clock: Clock,
    typesOf: (service: string) => FileRegistry | undefined,
  ) {
    this.#clock = clock;
    this.#open = services;
    this.#typesOf = typesOf;
  }

  /**
   * Resolves when the call ends. Rejects with Problem only before the response starts.
   *
   * @param respond Sends a unary response.
   */
  async forward(call: HttpCall, respond: (json: Buffer) => void): Promise<void> {
    const { name, timeoutMs } = call.service;
    const path = pathIn(call);
    const service = this.#serviceOf(name);
    const body = await readBody(call.request, this.#clock);
    if (call.response.destroyed) return;
    const end = new AbortController();
    call.response.once('close', () => end.abort());
    const late = new Problem(504, `no response from ${name} within ${timeoutMs} ms`);
    const timer = this.#clock.setTimer(timeoutMs, () => end.abort(late));
    try {
      const json = new JsonCall(call, service, end.signal);
      const { body: messages, type } = await json.send(await json.prepare(path, body));
      if (type === linesType) await sendLines(call.response, messages, end.signal, () => timer.cancel());
      else respond(must((await all(messages))[0], 'message'));
    } catch (error) {
      // The caller has disconnected.
      if (call.response.destroyed) return;
      if (end.signal.reason === late) throw late;
      throw error instanceof ResetByInstance ? new Problem(502, error.message) : error;
    } finally {
      timer.cancel();
    }
  }

  /**
   * Returns a function that prepares this call for given instances.
   *
   * @throws Problem if the request is invalid
   */
  toEach(call: JsonRequest): Prepare {
    const path = pathIn(call, 'with path=');
    const service = this.#serviceOf(call.service.name);
    return async (body, signal) => {
      const json = new JsonCall(call, service, signal);
      const message = await json.prepare(path, body);
      return (endpoint) => json.send(message, endpoint);
    };
  }

  #serviceOf(name: string): JsonService {
    const calls = must(this.#open.get(name), name).grpc;
    const known = this.#services.get(calls);
    if (known !== undefined) return known;
    const service = { calls, types: new ServiceTypes(calls, this.#clock, this.#typesOf(name)) };
    this.#services.set(calls, service);
    return service;
  }
}

/** @throws Problem */
function pathIn({ path, request, service: { name } }: JsonRequest, before = `to /${name}`): MethodPath {
  const next = `${name} speaks gRPC: send JSON by POST ${before}/package.Service/Method`;
  const [, service = '', method = ''] = /^\/([\w.]+)\/(\w+)(?:\?.*)?$/.exec(path) ?? [];
  if (method === '') throw new Problem(404, next);
  if (request.method !== 'POST') throw new Problem(405, next, { allow: 'POST' });
  if (!/^application\/json\b/i.test(request.headers['content-type'] ?? '')) {
    throw new Problem(415, `${next} with the header content-type: application/json`);
  }
  return { service, method };
}

/** Sends each message as it comes. */
async function sendLines(
  response: ServerResponse,
  messages: AsyncIterable<Buffer>,
  signal: AbortSignal,
  begun: () => void,
): Promise<void> {
  const begin = (): void => {
    begun();
    if (!response.headersSent) response.writeHead(200, { 'content-type': linesType });
  };
  try {
    for await (const message of messages) {
      begin();
      if (!response.write(message)) await once(response, 'drain', { signal });
    }
  } catch (error) {
    if (!response.headersSent || !(error instanceof Problem) || response.destroyed) throw error;
    // Write the error as a last line and abort, so that the caller cannot mistake it for a complete response.
    const { message: detail, more, status } = error;
    response.write(jsonBody({ problem: { status, detail, ...more } }), () => response.destroy());
    return;
  }
  begin();
  response.end();
}
