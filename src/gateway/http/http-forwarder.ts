import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { Agent, buildConnector } from 'undici';
import type { HttpCall } from './http-call.ts';
import type { Clock } from '../../base/clock.ts';
import { MutualAgents } from '../../client/mutual-tls/mutual-agents.ts';
import type { NamedServer } from '../../base/net/server-name.ts';
import { Attempts } from '../../client/resolve/attempts.ts';
import { forgivingAgent } from '../../client/resolve/forgiving-socket.ts';
import type { PickedEndpoint } from '../../client/resolve/resolver-types.ts';
import { formatHostPort } from '../../daemon/config/config-fields.ts';
import { confirming, hostOf, lookUpHost } from '../container-addresses.ts';
import { fieldLines, forHttp1 } from '../header-fields.ts';
import { headersFor, reachOf, trailersFor } from '../headers.ts';
import { Attempt, hasBody, type Outcome } from './http-attempt.ts';
import { instanceTls } from './instance-tls.ts';
import { sendTrailers } from './request-trailers.ts';

/** Attempts have their own timeout, and bodies have none. */
const noTimeouts = { headersTimeout: 0, bodyTimeout: 0 };

/** Proxies HTTP requests to instances, streaming bodies in both directions. */
export class HttpForwarder {
  readonly #clock: Clock;
  /** Agents by what they verify, so that no call reuses a connection that it would reject. */
  readonly #agents = new Map<string, Agent>();
  readonly #mutual: MutualAgents;
  /** The call that begins next has a new connection. */
  #isNew = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#mutual = new MutualAgents({ Agent, buildConnector }, clock, noTimeouts, () => void (this.#isNew = true));
  }

  /** Resolves when the call ends. Rejects with Problem only before the response starts. */
  async forward(call: HttpCall): Promise<void> {
    const { budget, resolver } = call.service;
    const attempts = new Attempts(resolver, budget, reachOf(call.request.headers), call.span);
    const mayRetry = (why: string): boolean => attempts.takeRetry(why);
    // A response that has already closed would never notify its attempt.
    while (!call.response.destroyed) {
      const server = attempts.next();
      const outcome = await this.#attempt(call, server, mayRetry);
      if (outcome === 'answered') return;
      if (outcome === 'stale') attempts.forget(server);
    }
  }

  close(): void {
    for (const agent of this.#agents.values()) void agent.destroy();
    this.#mutual.destroy();
  }

  #agentFor(key: string, tls: NamedServer & { readonly ca?: string }): Agent {
    const known = this.#agents.get(key);
    if (known !== undefined) return known;
    const connector: typeof buildConnector = (options) =>
      confirming(buildConnector({ ...options, ...tls, lookup: lookUpHost } as typeof options));
    // `node:http` would use far more CPU.
    const agent = forgivingAgent({ Agent, buildConnector: connector }, this.#clock, noTimeouts);
    this.#agents.set(
      key,
      agent.on('connect', () => (this.#isNew = true)),
    );
    return agent;
  }

  #attempt(call: HttpCall, server: PickedEndpoint, mayRetry: (why: string) => boolean): Promise<Outcome> {
    const { path, request } = call;
    const { method = 'GET' } = request;
    const { port, protocol } = server;
    const hop = call.service.findHop?.(server, call.service.name);
    const sent = hop
      ? { ...headersFor(request, server, { ...call, host: '' }), ...hop.headers }
      : headersFor(request, server, call);
    if (request.headers['transfer-encoding'] !== undefined) sent['content-length'] = undefined;
    const headers = forHttp1(sent, request.rawHeaders);
    const origin = `${protocol === 'https' || hop ? 'https' : 'http'}://${formatHostPort({ host: hostOf(server), port })}`;
    const { name } = call.service;
    const tls = protocol === 'https' && !hop ? instanceTls(name, call) : undefined;
    const agent = tls
      ? this.#agentFor(`service ${name}`, tls)
      : this.#agentFor(hop?.ca ?? '', hop?.ca ? { ca: hop.ca } : {});
    return new Promise((resolve, reject) => {
      const attempt = new Attempt({
        call,
        server,
        sent,
        clock: this.#clock,
        mayRetry,
        takeNew: this.#takeNew,
        resolve,
        reject,
      });
      const body = hasBody(request) ? bodyOf(request, attempt) : null;
      // Undici also accepts iterables, although its types do not.
      const options = {
        origin,
        path,
        method,
        headers,
        body: body as Readable | null,
        ...(tls?.servername && { servername: tls.servername }),
      };
      // A remote gateway has no identity of the service. It presents its own to the instance.
      if (server.mutual && !hop) this.#mutual.dispatch(server.mutual, options, attempt);
      else agent.dispatch(options, attempt);
    });
  }

  /** Whether the request starting now is on a new connection. A request starts as soon as its connection opens. */
  readonly #takeNew = (): boolean => {
    const isNew = this.#isNew;
    this.#isNew = false;
    return isNew;
  };
}

/** Reads the body only once connected, so that a failed connection can be retried on another instance. */
function bodyOf(request: IncomingMessage, attempt: Attempt): AsyncIterable<Buffer> {
  const body = parts();
  return body;

  async function* parts(): AsyncIterable<Buffer> {
    let isEmpty = true;
    try {
      attempt.awaitCaller();
      for await (const part of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        attempt.awaitInstance();
        isEmpty &&= part.length === 0;
        yield part;
        attempt.awaitCaller();
      }
      attempt.awaitInstance();
      const { rawTrailers } = request;
      if (rawTrailers.length > 0) sendTrailers(body, fieldLines(trailersFor(request), rawTrailers), isEmpty);
    } finally {
      // After an early response, drain the body so that the next request can be read.
      request.resume();
    }
  }
}
