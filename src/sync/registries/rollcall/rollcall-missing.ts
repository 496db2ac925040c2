import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../base/clock.ts';
import { priorities } from '../../../domain/routing/routing.ts';
import { inspectingCaller } from '../../../domain/recent-caller.ts';
import { ClientError } from '../../../client/client-error.ts';
import type { RollcallClient } from '../../../client/client.ts';
import type { Original } from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';

const pollMs = 2_000;

/** Polls the routing answers of services that have missing instances under `fail-open full`, which watches lack. */
export class MissingInstances {
  readonly #client: RollcallClient;
  readonly #clock: Clock;
  readonly #namespace: string;
  /** Has an entry for each service with a missing instance. */
  readonly #called = new Map<string, readonly Original[]>();
  #dueMs = 0;

  constructor(client: RollcallClient, clock: Clock, namespace: string) {
    this.#client = client;
    this.#clock = clock;
    this.#namespace = namespace;
  }

  get services(): Iterable<string> {
    return this.#called.keys();
  }

  /**
   * All called instances of a degraded service. They have no tags or metadata, which may name a role that the instance
   * has lost.
   */
  called(service: string): readonly Original[] {
    return this.#called.get(service) ?? [];
  }

  /** @param changed Services that may have new missing instances. @returns Those whose answer has changed. */
  async refresh(changed: readonly string[], minRevision: number, signal: AbortSignal): Promise<readonly string[]> {
    const isDue = this.#clock.monotonicMs() >= this.#dueMs;
    if (isDue) this.#dueMs = this.#clock.monotonicMs() + pollMs;
    const services = new Set([...changed, ...(isDue ? this.#called.keys() : [])]);
    const results = await mapConcurrently([...services], async (service) => {
      const before = this.called(service);
      const now = await this.#query(service, minRevision, signal).catch((error: unknown) => {
        if (error instanceof ClientError && error.retryable) return before;
        throw error;
      });
      if (now === undefined) this.#called.delete(service);
      else this.#called.set(service, now);
      return isDeepStrictEqual(before, now ?? []) ? [] : service;
    });
    return results.flat();
  }

  /** Undefined: the service has no missing instance. */
  async #query(service: string, minRevision: number, signal: AbortSignal): Promise<readonly Original[] | undefined> {
    const options = { namespace: this.#namespace, minRevision, signal };
    // Filtering by an arbitrary id keeps the response small.
    const { degraded, expiry } = await this.#client.explain(service, { ...options, id: 'none' });
    if (!expiry?.missing) return undefined;
    if (!degraded) return [];
    const { endpoints } = await this.#client.resolve(service, { ...options, caller: inspectingCaller });
    return endpoints
      .filter(({ cluster, priority }) => cluster === undefined && priority === priorities.called)
      .map(({ address, id, name, port, protocol, version, weight, zone }) => {
        return { id, endpoints: [{ name, protocol, address, port }], status: 'up', version, weight, zone };
      });
  }
}
