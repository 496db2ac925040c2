import { type LookupAddress, type LookupOptions, lookup } from 'node:dns';

type LookupCallback = (error: NodeJS.ErrnoException | null, address: string | LookupAddress[], family?: number) => void;
type FoundCallback = (error: NodeJS.ErrnoException | null, found: LookupAddress[]) => void;

/** Finds all addresses of a name. */
export type LookUp = (host: string, callback: FoundCallback) => void;

/**
 * Looks up names, each only once at a time: concurrent callers share the response. A lookup cannot be cancelled, and
 * occupies one of the few threads that file syncs also need. If name servers are slow, repeated probes must not occupy
 * all threads.
 */
export class SharedLookups {
  readonly #lookUp: LookUp;
  readonly #namesMax: number;
  readonly #waiting = new Map<string, FoundCallback[]>();
  /** Names that wait for their lookup. */
  readonly #queue: string[] = [];
  #running = 0;

  /**
   * @param lookUp Default: that of the system.
   * @param namesMax The most lookups at the same time. Default: no limit.
   */
  constructor(
    lookUp: LookUp = (host, callback) => lookup(host, { all: true }, callback),
    namesMax: number = Number.POSITIVE_INFINITY,
  ) {
    this.#lookUp = lookUp;
    this.#namesMax = namesMax;
  }

  /** For the option `lookup` of a socket. */
  readonly lookup = (host: string, options: LookupOptions, callback: LookupCallback): void => {
    this.find(host, (error, found) => {
      if (error !== null || options.all === true) return callback(error, found);
      const [first] = found;
      callback(null, first?.address ?? '', first?.family);
    });
  };

  /** Finds all addresses of a name. */
  find(host: string, callback: FoundCallback): void {
    const waiting = this.#waiting.get(host);
    if (waiting !== undefined) {
      waiting.push(callback);
      return;
    }
    this.#waiting.set(host, [callback]);
    if (this.#running < this.#namesMax) this.#begin(host);
    else this.#queue.push(host);
  }

  #begin(host: string): void {
    this.#running += 1;
    this.#lookUp(host, (error, found) => {
      this.#running -= 1;
      const next = this.#queue.shift();
      if (next !== undefined) this.#begin(next);
      const all = this.#waiting.get(host) ?? [];
      this.#waiting.delete(host);
      for (const one of all) one(error, found);
    });
  }
}
