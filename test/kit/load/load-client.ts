import type { ServiceError } from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import { retryable } from '../processes/grpc-calls.ts';
import type { Attempt, LoadKey, LoadStore } from './load-store.ts';
import { sleep } from '../fixtures/waiting.ts';

/** What is known of one id that a client has written. */
export type Known =
  /** Acknowledged: this incarnation is there. */
  | { readonly state: 'present'; readonly incarnation: number }
  /** Acknowledged: it is gone. */
  | { readonly state: 'absent' }
  /** The last write got no response, so the id may or may not exist. */
  | { readonly state: 'unknown' };

export interface LoadClientOptions {
  readonly name: string;
  /** The client closes it. */
  readonly store: LoadStore;
  /** Returns the current members' client addresses. */
  readonly addresses: () => readonly string[];
  /** The index of the first address to use. */
  readonly first: number;
  /** The limit on live ids. At the limit, the client removes the oldest before adding another. */
  readonly keptMax: number;
  /** The number of concurrent writes. */
  readonly lanes: number;
  /** Mean pause of a lane before each write, ms; 0 = none. */
  readonly pauseMs: number;
  /** How long a write is retried. Default: 15 s. Members deduplicate retries for 60 s. */
  readonly writeTimeoutMs?: number;
  readonly onAcknowledged: (nowMs: number) => void;
  readonly onBreach: (text: string) => void;
}

/** The first attempt's timeout. It doubles after each timeout, so that a slow cluster can still respond. */
const attemptTimeoutMs = 1_000;
const writeTimeoutMsDefault = 15_000;
/** The delay between attempts. */
const retryMs = 10;

/**
 * Writes new ids and removes old ones, and remembers what was acknowledged: each acknowledged write is checked, at the
 * latest when its id is removed. A write that fails is tried again at the next member, as the same write.
 */
export class LoadClient {
  readonly known = new Map<string, Known>();
  /** `unknown`: writes that had no answer within `writeTimeoutMs`. */
  readonly counts = { acknowledged: 0, retries: 0, unknown: 0 };
  readonly #options: LoadClientOptions;
  readonly #kept: LoadKey[] = [];
  #at: number;
  #sequence = 0;
  #running = false;
  #lanes: Promise<void>[] = [];

  constructor(options: LoadClientOptions) {
    this.#options = options;
    this.#at = options.first;
  }

  start(): void {
    this.spread();
    this.#running = true;
    this.#lanes = Array.from({ length: this.#options.lanes }, () => this.#lane());
  }

  /**
   * Returns to the client's first member, because failovers would otherwise gather all clients on one. Stays connected
   * to all members, as a latency-sensitive client would.
   */
  spread(): void {
    this.#at = this.#options.first;
    for (const address of this.#options.addresses()) this.#options.store.connect(address);
  }

  /** Stops writing, and resolves once in-flight writes finish. */
  async pause(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#lanes.splice(0));
  }

  close(): void {
    this.#running = false;
    this.#options.store.close();
  }

  async #lane(): Promise<void> {
    const { pauseMs } = this.#options;
    while (this.#running) {
      // Without jitter, lanes released together after an election would pause together and look like another outage.
      if (pauseMs > 0) await sleep(Math.random() * 2 * pauseMs);
      if (!this.#running) return;
      const oldest = this.#kept.length >= this.#options.keptMax ? this.#kept.shift() : undefined;
      if (oldest === undefined) await this.#add();
      else await this.#remove(oldest);
    }
  }

  async #add(): Promise<void> {
    const { name, store, onBreach } = this.#options;
    const sequence = ++this.#sequence;
    const key = { service: `load-${sequence % 10}`, id: `${name}-${sequence}` };
    const added = await this.#write('registration', key, (attempt) => store.add(key, attempt));
    if (added === undefined) return;
    if (added.replaced) onBreach(`registration of ${key.id} was applied twice`);
    this.known.set(nameOf(key), { state: 'present', incarnation: added.incarnation });
    this.#kept.push(key);
  }

  async #remove(key: LoadKey): Promise<void> {
    const { store, onBreach } = this.#options;
    const existed = await this.#write('removal', key, (attempt) => store.remove(key, attempt));
    if (existed === undefined) return;
    if (!existed) onBreach(`removal of ${key.id} found nothing, though its registration was acknowledged`);
    this.known.set(nameOf(key), { state: 'absent' });
  }

  /** Retries until there is a response. Returns undefined after `writeTimeoutMs`. */
  async #write<T>(what: string, key: LoadKey, attempt: (how: Attempt) => Promise<T>): Promise<T | undefined> {
    this.known.set(nameOf(key), { state: 'unknown' });
    const deadlineMs = performance.now() + (this.#options.writeTimeoutMs ?? writeTimeoutMsDefault);
    let timeoutMs = attemptTimeoutMs;
    for (let isRepeat = false; performance.now() < deadlineMs; isRepeat = true) {
      const at = this.#at;
      const addresses = this.#options.addresses();
      const address = addresses[at % addresses.length] ?? '';
      try {
        const response = await attempt({ address, timeoutMs, isRepeat });
        this.counts.acknowledged++;
        this.#options.onAcknowledged(performance.now());
        return response;
      } catch (error) {
        const { code, details } = error as ServiceError;
        if (!retryable.has(code)) {
          this.#options.onBreach(`${what} of ${key.id} failed with code ${code}: ${details}`);
          return undefined;
        }
        this.counts.retries++;
        if (code === status.DEADLINE_EXCEEDED) timeoutMs *= 2;
        // Another lane may have moved on already.
        if (this.#at === at) this.#at++;
        await sleep(retryMs);
      }
    }
    this.counts.unknown++;
    return undefined;
  }
}

function nameOf({ service, id }: LoadKey): string {
  return `${service}/${id}`;
}
