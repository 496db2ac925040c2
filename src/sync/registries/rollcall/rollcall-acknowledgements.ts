import type { RollcallClient } from '../../../client/client.ts';
import type { Watch } from '../../../client/watch/watch.ts';

/** A fifth of a client's watches. With more pending services, all drains in the namespace wait. */
const holdsMax = 200;
const holdTimeoutMs = 5_000;

/**
 * Makes a drain wait for the export only if its service is exported. The namespace watch acknowledges one revision for
 * all services. Before it acknowledges past a pending change, a second watch, which acknowledges nothing, is opened on
 * that service to keep its drains waiting.
 */
export class Acknowledgements {
  readonly #client: Pick<RollcallClient, 'watch'>;
  readonly #namespace: string;
  readonly #watch: Watch;
  /** By service, the revision of its last change that the target's callers may not know. */
  readonly #pending = new Map<string, number>();
  readonly #holds = new Map<string, Watch>();

  constructor(client: Pick<RollcallClient, 'watch'>, namespace: string, watch: Watch) {
    this.#client = client;
    this.#namespace = namespace;
    this.#watch = watch;
    watch.ackLimit = 0;
    watch.keepsAckLimit = true;
  }

  /** Returns the function that acknowledges these changes, and all earlier ones. */
  expect(services: readonly string[], revision: number): () => void {
    for (const service of services) this.#pending.set(service, revision);
    return () => {
      this.#advance(revision);
      for (const [service, changed] of this.#pending) {
        if (changed > revision) continue;
        this.#pending.delete(service);
        this.#holds.get(service)?.close();
        this.#holds.delete(service);
      }
    };
  }

  /** Acknowledges this revision for the services without a pending change. */
  async skipTo(revision: number, signal: AbortSignal): Promise<void> {
    if (this.#pending.size > holdsMax) return;
    const services = [...this.#pending.keys()].filter((service) => !this.#holds.has(service));
    const results = await Promise.allSettled(services.map((service) => this.#hold(service, signal)));
    if (results.every(({ status }) => status === 'fulfilled')) this.#advance(revision);
  }

  /** Opens a watch whose later batches stay unread. The client limits its queue. */
  async #hold(service: string, signal: AbortSignal): Promise<void> {
    const hold = this.#client.watch({
      namespace: this.#namespace,
      service,
      firstBatchTimeoutMs: holdTimeoutMs,
      signal,
    });
    hold.ackLimit = 0;
    hold.keepsAckLimit = true;
    await hold.next();
    if (this.#pending.has(service)) this.#holds.set(service, hold);
    else hold.close();
  }

  #advance(revision: number): void {
    this.#watch.ackLimit = Math.max(this.#watch.ackLimit, revision);
  }
}
