import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { SharedQuota } from '../domain/limits/shared-quota.ts';
import { FileError } from '../base/text/file-text.ts';
import { type Page, textType } from '../daemon/http/routes.ts';
import { bodyOf, TooLarge } from '../frontends/consul/body.ts';
import { consulToken } from '../frontends/consul/consul-token.ts';
import { BadRequest, Parameters } from '../frontends/consul/parameters.ts';
import { NotFound, ServerError } from '../frontends/consul/request.ts';
import type { ConsulConfig } from './config/consul-config.ts';
import { agentLimits } from './limits.ts';
import type { Forwarder } from './members/forwarder.ts';
import type { MemberResponse } from './members/transport.ts';
import type { NodeCommands } from './node/node-commands.ts';
import type { NodeReads } from './node/node-reads.ts';
import type { NodeWrites } from './node/node-writes.ts';

export interface HttpApiOptions {
  readonly forwarder: Forwarder;
  readonly writes: NodeWrites;
  readonly reads: NodeReads;
  readonly commands: NodeCommands;
  readonly config: () => Pick<ConsulConfig, 'defaultToken' | 'restrictions'>;
  /** Resolves after the first attempt to register the node. */
  readonly started: () => Promise<void>;
}

const returnedHeaders = /^(?:x-consul-.*|x-rollcall-cluster|x-cache|age|allow|retry-after)$/;

class Overloaded extends Error {
  constructor() {
    super(
      `The agent has ${agentLimits.requestsMax} requests in flight, and no token has more of them than yours; ` +
        'use fewer blocking queries, or retry later',
    );
  }
}

/** Consul's HTTP API as the programs of the node see it. */
export class HttpApi {
  readonly #options: HttpApiOptions;
  readonly #requests = new SharedQuota(agentLimits.requestsMax);

  constructor(options: HttpApiOptions) {
    this.#options = options;
  }

  /** @param onOverload Called if the request is rejected because its token has too many. */
  async respond(request: IncomingMessage, onOverload?: () => void): Promise<Page> {
    if (isFromWebsite(request.headers)) return textPage(403, 'Requests from websites are not allowed');
    const closed = new AbortController();
    const onClose = (): void => closed.abort();
    request.socket.once('close', onClose);
    try {
      return pageOf(await this.#admit(request, closed));
    } catch (error) {
      if (error instanceof Overloaded) {
        onOverload?.();
        return { ...textPage(429, error.message), headers: { 'Retry-After': '1' } };
      }
      if (error instanceof BadRequest || error instanceof URIError) return textPage(400, error.message);
      if (error instanceof NotFound) return textPage(404, error.message);
      if (error instanceof TooLarge) return textPage(413, error.message);
      if (error instanceof ServerError || error instanceof FileError) return textPage(500, error.message);
      if (request.socket.destroyed) return textPage(500, '');
      throw error;
    } finally {
      request.socket.off('close', onClose);
    }
  }

  /** Programs of all teams call from one address, so only the token distinguishes them. */
  async #admit(incoming: IncomingMessage, closed: AbortController): Promise<MemberResponse> {
    const [, bearer] = /^bearer +(\S+)/i.exec(incoming.headers.authorization ?? '') ?? [];
    const token = (consulToken(incoming) ?? bearer ?? this.#options.config().defaultToken).trim();
    let isEvicted = false;
    const holding = this.#requests.acquire(token || `from ${incoming.socket.remoteAddress}`, () => {
      // A write may already have had its effect, and ends soon anyway.
      if (incoming.method !== 'GET' && incoming.method !== 'HEAD') return;
      isEvicted = true;
      closed.abort();
    });
    if (holding === undefined) throw new Overloaded();
    try {
      return await this.#respond(incoming, token, closed.signal);
    } catch (error) {
      throw isEvicted && error instanceof ServerError ? new Overloaded() : error;
    } finally {
      holding.release();
    }
  }

  async #respond(incoming: IncomingMessage, token: string, signal: AbortSignal): Promise<MemberResponse> {
    const { commands, config, forwarder, reads, started, writes } = this.#options;
    const { method = 'GET', url = '' } = incoming;
    const parameters = new Parameters(incoming);
    const { restrictions } = config();
    const decoded = `/v1/${decodeURIComponent(parameters.path)}`;
    const rejection = restrictions.rejectionOf(method, decoded, incoming.socket.remoteAddress ?? '');
    if (rejection !== undefined) return { status: 403, headers: {}, body: Buffer.from(rejection) };
    if (/[^ -~]/.test(token)) throw new BadRequest('Invalid token: it must be printable ASCII');
    const local = parameters.path.startsWith('agent/') ? decodeURIComponent(parameters.path.slice(6)) : undefined;
    if (local?.startsWith('rollcall/') === true) throw new BadRequest('This path is only for agents');
    if (local !== undefined && !['', 'default'].includes(parameters.text('ns'))) {
      throw new BadRequest('Invalid ns: an agent registers only in the namespace "default"; call a member instead');
    }
    const query = new URL(url, 'http://agent').searchParams;
    for (const name of ['token', 'wait']) query.delete(name);
    const path = `${parameters.path}?${query.toString()}`;
    const { definitionBytesMax, requestBytesMax } = agentLimits;
    const body = await bodyOf(incoming, local?.endsWith('/register') === true ? definitionBytesMax : requestBytesMax);
    if (method === 'GET' || method === 'HEAD') return reads.handle({ method: 'GET', path, token }, parameters, signal);
    if (local !== undefined || parameters.path === 'session/create') await started();
    const request = { method, path, token, ...(method === 'DELETE' ? {} : { body }) };
    if (method !== 'PUT' || local === undefined) return forwarder.forward(request, parameters, signal);
    return (
      commands.handle(local, token) ??
      writes.handle(local, request, parameters) ??
      forwarder.forward(request, parameters, signal)
    );
  }
}

/** The agent has no pages. A site can call its address, or point its own host name at it (DNS rebinding). */
function isFromWebsite(headers: IncomingHttpHeaders): boolean {
  if (headers.origin !== undefined || (headers['sec-fetch-site'] ?? 'none') !== 'none') return true;
  const host = (headers.host ?? '').replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  // Over plain HTTP, this is all that distinguishes a browser from a program.
  const isBrowser = headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
  return isBrowser && host !== 'localhost' && isIP(host) === 0;
}

function textPage(status: number, body: string): Page {
  return { status, contentType: textType, body };
}

function pageOf({ body, headers: all, rest, status }: MemberResponse): Page {
  const returned = Object.entries(all).filter(([name]) => returnedHeaders.test(name));
  // Some scripts match header names such as `X-Consul-Index` case-sensitively.
  const capitalized = (name: string): string => name.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
  const headers = Object.fromEntries(returned.map(([name, value]) => [capitalized(name), String(value)]));
  const page = { status, contentType: all['content-type'] ?? textType, headers, body };
  return rest === undefined ? page : { ...page, body: streamed(body, rest), onClosed: () => rest.destroy() };
}

/** Only JSON responses are large enough to be streamed. */
async function* streamed(start: Buffer, rest: AsyncIterable<Buffer>): AsyncGenerator<string, void, undefined> {
  const decoder = new TextDecoder();
  yield decoder.decode(start, { stream: true });
  for await (const chunk of rest) yield decoder.decode(chunk, { stream: true });
}
