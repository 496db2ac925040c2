import type { Clock } from '../../base/clock.ts';
import { agentPaths } from '../../frontends/consul/agent-protocol.ts';
import { codeOf, headerBytes, type Query, type ResponseCode } from '../../frontends/dns/query.ts';
import type { DnsResult, QuerySource } from '../../frontends/dns/responder.ts';
import { DnsResponse } from '../../frontends/dns/response.ts';
import { agentLimits } from '../limits.ts';
import type { MemberPool } from './member-pool.ts';
import { ResponseCache } from './response-cache.ts';
import type { MemberResponse } from './transport.ts';

/** How long a query waits for the members. Resolvers give up after 5 s. */
const waitMs = { uncached: 4_500, cached: 1_000, down: 100 };

/** Resolves DNS queries through the members' HTTP port, which has TLS and failover. */
export class DnsForwarder {
  readonly #members: MemberPool;
  readonly #cache: ResponseCache;
  #inFlight = 0;

  constructor(members: MemberPool, clock: Clock) {
    this.#members = members;
    this.#cache = new ResponseCache(clock, cacheUserOf);
  }

  async answer(query: Query, { isTcp }: QuerySource): Promise<DnsResult> {
    const { ednsBytes, head, labels, problem, type } = query;
    if (problem !== undefined) return empty(query, problem);
    const path = `agent/${agentPaths.dns}?tcp=${isTcp}&edns=${ednsBytes ?? ''}`;
    const key = JSON.stringify([labels, type, path]);
    if (this.#inFlight < agentLimits.dnsQueriesInFlightMax) {
      this.#inFlight += 1;
      // Only the question is sent, so the header must count no records.
      const body = Buffer.from(head).fill(0, 6, headerBytes);
      const pending = this.#members
        .send({ method: 'PUT', path, token: undefined, body }, { retryMs: 0 })
        .finally(() => (this.#inFlight -= 1));
      const state = this.#cache.get(key) === undefined ? 'uncached' : this.#members.isDown ? 'down' : 'cached';
      await this.#cache.refresh(key, pending, waitMs[state]);
    }
    const last = this.#cache.get(key)?.body;
    if (last === undefined) return this.failure(query);
    const bytes = Buffer.from(last);
    // The id, the flag "recursion desired" and the case of the name are those of this query.
    head.copy(bytes, 0, 0, 2);
    bytes.writeUInt8((bytes.readUInt8(2) & 0xfe) | (head.readUInt8(2) & 1), 2);
    head.copy(bytes, headerBytes, headerBytes);
    return { bytes, code: codeOf(bytes) };
  }

  rejection(query: Query, isTruncated: boolean): DnsResult {
    return empty(query, isTruncated ? 'NOERROR' : 'REFUSED', isTruncated);
  }

  failure(query: Query): DnsResult {
    return empty(query, 'SERVFAIL');
  }
}

/** Queries have no token, so the cache is divided by service. All names without records share one quota. */
function cacheUserOf(key: string, { body }: MemberResponse): string {
  const [labels] = JSON.parse(key) as [readonly string[]];
  const hasRecords = body.length >= headerBytes && body.readUInt16BE(6) > 0;
  return hasRecords ? (labels[labels.lastIndexOf('service') - 1] ?? '.') : '';
}

function empty(query: Query, code: ResponseCode, isTruncated = false): DnsResult {
  const response = new DnsResponse(query, { bytesMax: 512, domainLabels: 0, ttlSeconds: 0 });
  return { code, bytes: response.finish(code, isTruncated) };
}
