import type { IncomingMessage } from 'node:http';
import type { Caller } from '../../registry/api/types.ts';
import { BadRequest, type Parameters } from './parameters.ts';
import type { ResponseWork } from './responses/response-work.ts';

/** One request, with its caller. */
export interface ConsulRequest {
  readonly parameters: Parameters;
  readonly caller: Caller;
  readonly namespace: string;
  /** The name of this cluster, or of another one that the request names. */
  readonly datacenter: string;
  readonly request: IncomingMessage;
  /** Aborted when the client disconnects or the response ends. */
  readonly signal: AbortSignal;
  readonly work: ResponseWork;
}

export interface ConsulResponse {
  /** Default: 200. */
  readonly status?: number;
  /** Bytes, `PlainText`, `LazyJson` or its chunks, or a small value that becomes JSON. Undefined: no body. */
  readonly body: unknown;
  /** The body has numbers above 2^53 as bigints. */
  readonly isWide?: boolean;
  /** Undefined if the path supports no blocking queries. */
  readonly index?: number;
}

/** Becomes a 500, which clients retry. */
export class ServerError extends Error {}

/** Handles the paths with one first segment, such as `health/`. */
export interface PathHandler {
  /**
   * @param path The decoded rest of the path. Ids and keys may contain slashes.
   * @returns Undefined for an unknown path.
   */
  respond(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined>;
}

export class PlainText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Nothing has the requested id or path. */
export class NotFound extends Error {}

/** A feature of Consul that Rollcall lacks. */
export class Unsupported extends Error {}

/** @param what Completes "Rollcall does not answer". */
export function unsupported(what: string): Unsupported {
  return new Unsupported(`Rollcall does not answer ${what}; docs/guides/consul.md lists what works`);
}

/** @param kind The path segment before the missing name. */
export function missingName(kind: string): BadRequest {
  const noun = kind === 'state' ? 'check state' : kind.startsWith('node') ? 'node name' : 'service name';
  return new BadRequest(`Missing ${noun}: it is the last part of the path`);
}

/** The path does not support the request's HTTP method. */
export class WrongMethod extends Error {
  readonly allowed: string;

  constructor({ method }: IncomingMessage, allowed: string) {
    super(`method ${method} not allowed: use ${allowed}`);
    this.allowed = allowed;
  }
}

/** @throws WrongMethod */
export function requireMethod(method: 'GET' | 'PUT', { request }: ConsulRequest): void {
  const isAllowed = request.method === method || (method === 'GET' && request.method === 'HEAD');
  if (!isAllowed) throw new WrongMethod(request, method);
}

/** @throws Failed unless the name is empty or this cluster's. */
export function checkDatacenter(name: string, own: string): void {
  if (name !== '' && name.toLowerCase() !== own) throw new ServerError('No path to datacenter');
}

export function isRead({ request: { method } }: ConsulRequest): boolean {
  return method === 'GET' || method === 'HEAD';
}
