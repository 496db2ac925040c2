import { serversIn } from '../../config.ts';
import { SyncError } from '../../connector.ts';
import { type Remote, RemoteHttp } from '../remote-http.ts';

const probeEveryMs = 5_000;

/** The servers in `url`. One that fails is skipped until a probe succeeds, so that its timeouts delay no other. */
export class EurekaPeers {
  readonly #remote: Remote;
  readonly #peers: readonly RemoteHttp[];
  readonly #failures = new Map<RemoteHttp, { readonly error: SyncError; probeMs: number }>();
  readonly #onReturned: () => void;

  /** @param onReturned A peer that has missed changes works again. */
  constructor(remote: Remote, onReturned: () => void) {
    const { clock, config } = remote;
    this.#remote = remote;
    this.#peers = serversIn(config.url).map((url) => new RemoteHttp({ ...config, url }, clock));
    this.#onReturned = onReturned;
  }

  get warnings(): readonly string[] {
    // If all have failed, the status has a problem instead.
    const skipped = this.#failures.size < this.#peers.length ? [...this.#failures.values()] : [];
    return [
      ...skipped.map(({ error }) => `a Eureka server gets no changes: ${error.message}`),
      ...new Set(this.#peers.flatMap(({ warnings }) => warnings)),
    ];
  }

  /** The URL of a failed peer that may still serve its copies. One that has stopped has lost them. */
  get unreachable(): string | undefined {
    return [...this.#failures.keys()].find((http) => !http.hasStopped)?.url;
  }

  /** Resolves to the results of the peers that work. Rejects if none does. */
  async onEach<Result>(work: (http: RemoteHttp) => Promise<Result>): Promise<readonly Result[]> {
    const results = (await Promise.all(this.#usable().map((http) => this.#attempt(http, work)))).flat();
    return results.length > 0 ? results : this.#fail();
  }

  /** Resolves to the result of the first peer that works. @param avoided The peers with these URLs come last. */
  async onFirst<Result>(
    work: (http: RemoteHttp) => Promise<Result>,
    avoided: ReadonlyMap<string, unknown> = new Map(),
  ): Promise<Result> {
    for (const http of this.#usable().toSorted((a, b) => Number(avoided.has(a.url)) - Number(avoided.has(b.url)))) {
      const results = await this.#attempt(http, work);
      if (results.length === 1) return results[0];
    }
    return this.#fail();
  }

  /** Tries the skipped peers that are due, in the background. */
  probe(work: (http: RemoteHttp) => Promise<unknown>): void {
    for (const [http, failure] of this.#failures) {
      if (this.#remote.clock.monotonicMs() < failure.probeMs) continue;
      failure.probeMs = Infinity;
      void this.#attempt(http, work);
    }
  }

  close(): void {
    for (const http of this.#peers) void http.close();
  }

  #usable(): readonly RemoteHttp[] {
    const working = this.#peers.filter((http) => !this.#failures.has(http));
    return working.length > 0 ? working : this.#peers;
  }

  async #attempt<Result>(http: RemoteHttp, work: (http: RemoteHttp) => Promise<Result>): Promise<[Result] | []> {
    try {
      const result = await work(http);
      if (this.#failures.delete(http)) this.#onReturned();
      return [result];
    } catch (cause) {
      const error = cause instanceof SyncError ? cause : new SyncError(String(cause), { cause });
      this.#failures.set(http, { error, probeMs: this.#remote.clock.monotonicMs() + probeEveryMs });
      return [];
    }
  }

  #fail(): never {
    throw new SyncError([...new Set([...this.#failures.values()].map(({ error }) => error.message))].join('; '));
  }
}
