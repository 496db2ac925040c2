import type { Clock } from '../../base/clock.ts';
import type { Parameters } from '../../frontends/consul/parameters.ts';
import type { MemberPool } from './member-pool.ts';
import { ResponseCache } from './response-cache.ts';
import type { MemberRequest, MemberResponse } from './transport.ts';

const cacheablePaths = /^(?:health\/|catalog\/|agent\/self$)/;
const idempotentWrites = /^(?:agent|session\/(?:renew|destroy))\//;
/** Consul's default and maximum. */
const waitMs = { default: 300_000, max: 600_000 };
/** How long a read waits for the members if the cache has a response. */
const freshMs = 2_000;

/** Forwards the requests that change nothing in the agent. */
export class Forwarder {
  readonly #members: MemberPool;
  readonly #clock: Clock;
  readonly #cache: ResponseCache;

  constructor(members: MemberPool, clock: Clock) {
    this.#members = members;
    this.#clock = clock;
    this.#cache = new ResponseCache(clock, (key) => key.slice(0, key.indexOf('\n')));
  }

  /** Drops the responses that are cached for a token. */
  forget(token: string | undefined): void {
    this.#cache.deletePrefix(keyPrefixOf(token));
  }

  async forward(request: MemberRequest, parameters: Parameters, signal: AbortSignal): Promise<MemberResponse> {
    const { isStale, path } = parameters;
    const members = this.#members;
    if (request.method !== 'GET') return members.send(request, { signal, isAtMostOnce: !idempotentWrites.test(path) });
    const { index } = parameters;
    const givenMs = parameters.waitMs(waitMs.default, waitMs.max);
    const blocksMs = index > 0 ? givenMs : undefined;
    const options = { signal, waitMs: blocksMs, retryMs: isStale ? blocksMs : undefined };
    if (!cacheablePaths.test(path)) return members.send(request, options);
    const key = keyPrefixOf(request.token) + parameters.cacheKey;
    const cached = isStale || path === 'agent/self' ? this.#cache.get(key) : undefined;
    if (cached === undefined) {
      const response = await members.send(request, options);
      this.#cache.put(key, response);
      return response;
    }
    // A client that has the cached response waits as usual. Otherwise it would poll without a pause.
    const retryMs = index >= Number(cached.headers['x-consul-index']) ? givenMs : 0;
    const pending = members.send(request, { ...options, retryMs });
    const fresh = await this.#cache.refresh(key, pending, (blocksMs ?? 0) + freshMs);
    if (fresh !== undefined) return fresh;
    // A member may have rejected the token meanwhile.
    if (this.#cache.get(key) === undefined) return pending;
    const ageMs = this.#clock.monotonicMs() - cached.storedMs + Number(cached.headers['x-consul-lastcontact'] ?? 0);
    const staleness = {
      'x-consul-knownleader': 'false',
      'x-consul-lastcontact': String(Math.ceil(ageMs)),
      'x-consul-effective-consistency': 'stale',
      'x-cache': 'HIT',
      age: String(Math.floor(ageMs / 1_000)),
    };
    return { ...cached, headers: { ...cached.headers, ...staleness } };
  }
}

function keyPrefixOf(token: string | undefined): string {
  return `${JSON.stringify(token ?? null)}\n`;
}
