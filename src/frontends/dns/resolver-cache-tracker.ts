import type { Watcher, WatcherSource } from '../../registry/api/traffic/traffic-types.ts';
import type { Clock } from '../../base/clock.ts';
import type { Registry, ServiceName } from '../../core/state-machine/interfaces.ts';

/** The responses sent for a service since one of its changes. */
interface SentResponses {
  /** The service's revision at the time of the first response. */
  readonly revision: number;
  readonly firstMs: number;
  /** When the last response expires from resolver caches. */
  untilMs: number;
}

/** Responses within this window are merged into the oldest, so that a busy service has few entries. */
const joinedMs = 250;

/** Tracks how stale the responses cached by resolvers may be, so that a drain can wait for them to expire. */
export class ResolverCacheTracker implements WatcherSource {
  readonly #state: () => Registry;
  readonly #clock: Clock;
  readonly #ttlMs: number;
  /** Keyed by service, least recently queried first. */
  readonly #given = new Map<string, SentResponses[]>();

  constructor(state: () => Registry, clock: Clock, ttlMs: number) {
    this.#state = state;
    this.#clock = clock;
    this.#ttlMs = ttlMs;
  }

  /** @param revision The revision of the service's last change. */
  note({ namespace, service }: ServiceName, revision: number): void {
    const nowMs = this.#clock.monotonicMs();
    const key = `${namespace}/${service}`;
    const given = this.#cached(key);
    const last = given.at(-1);
    const untilMs = nowMs + this.#ttlMs;
    // The first change is never merged: it may be a drain, whose wait is as long as the TTL by default.
    const mayJoin = given.length > 1 && nowMs - (last?.firstMs ?? 0) < joinedMs;
    if (last !== undefined && (last.revision === revision || mayJoin)) last.untilMs = untilMs;
    else given.push({ revision, firstMs: nowMs, untilMs });
    this.#given.delete(key);
    this.#given.set(key, given);
    const [oldest = key] = this.#given.keys();
    if (this.#cached(oldest).length === 0) this.#given.delete(oldest);
  }

  progressOf(namespace: string, service: string): Watcher[] {
    const [oldest] = this.#cached(`${namespace}/${service}`);
    if (oldest === undefined) return [];
    const state = this.#state();
    const [summary] = state.services(namespace, service, '', 1).services;
    const isCurrent = summary?.service === service && summary.modifyRevision <= oldest.revision;
    const acknowledgedRevision = isCurrent ? state.position.revision : oldest.revision;
    // A and AAAA records carry no weights.
    return [{ identity: 'dns', origin: 'the caches of resolvers', acknowledgedRevision, obeysRoutes: false }];
  }

  #cached(key: string): SentResponses[] {
    const nowMs = this.#clock.monotonicMs();
    return (this.#given.get(key) ?? []).filter(({ untilMs }) => untilMs > nowMs);
  }
}
