import { type Known, LoadClient } from './load-client.ts';
import type { LoadStore } from './load-store.ts';

export interface LoadOptions {
  readonly clients: number;
  readonly storeOf: () => LoadStore;
  /** See LoadClientOptions for this and the following options. */
  readonly addresses: () => readonly string[];
  readonly lanes: number;
  readonly pauseMs: number;
  readonly writeTimeoutMs?: number;
  /** Called for each violation. The load continues. */
  readonly onBreach: (text: string) => void;
}

export interface WriteGap {
  /** The longest time without an acknowledged write. */
  readonly gapMs: number;
  /** The start of the gap relative to `beginGap`. May be negative. */
  readonly fromMs: number;
}

/** Ids that each client keeps. */
const keptMax = 150;

/** Runs continuously writing clients, verifies their acknowledged writes and measures write downtime. */
export class Load {
  readonly #options: LoadOptions;
  readonly #clients: readonly LoadClient[];
  /** For reading only. */
  readonly #store: LoadStore;
  #acknowledged = 0;
  /** The time of the last acknowledged write, or 0 if there was none since the clients paused. */
  #lastMs = 0;
  #sinceMs = 0;
  #gap: WriteGap = { gapMs: 0, fromMs: 0 };

  constructor(options: LoadOptions) {
    this.#options = options;
    this.#store = options.storeOf();
    this.#clients = Array.from({ length: options.clients }, (_, i) => {
      const own = { name: `c${i}`, store: options.storeOf(), first: i, keptMax };
      return new LoadClient({ ...options, ...own, onAcknowledged: (nowMs) => this.#noted(nowMs) });
    });
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Attempts that were repeated. */
  get retries(): number {
    return this.#clients.reduce((sum, { counts }) => sum + counts.retries, 0);
  }

  /** The number of writes that got no response despite retries. */
  get unknown(): number {
    return this.#clients.reduce((sum, { counts }) => sum + counts.unknown, 0);
  }

  start(): void {
    for (const client of this.#clients) client.start();
  }

  /** See LoadClient.spread. */
  spread(): void {
    for (const client of this.#clients) client.spread();
  }

  async pause(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.pause()));
    this.#lastMs = 0;
  }

  close(): void {
    for (const client of this.#clients) client.close();
    this.#store.close();
  }

  /** Resets `gap`. An ongoing gap counts from its actual start. */
  beginGap(): void {
    this.#sinceMs = performance.now();
    this.#gap = { gapMs: 0, fromMs: 0 };
  }

  /** The longest gap since `beginGap`. */
  get gap(): WriteGap {
    const { gapMs, fromMs } = this.#gap;
    return { gapMs: Math.round(gapMs), fromMs: Math.round(fromMs) };
  }

  /**
   * Compares stored data with acknowledged writes and reports violations. Writes must be paused. Returns the id count.
   *
   * @param from The members to read, by name: the first linearizably, the others with stale reads.
   */
  async check(from: ReadonlyMap<string, string>): Promise<number> {
    let consistency: 'linearizable' | 'stale' = 'linearizable';
    for (const [name, address] of from) {
      this.compare(`member ${name}`, await this.#store.readAll(address, consistency));
      consistency = 'stale';
    }
    return this.#clients.reduce((sum, { known }) => sum + known.size, 0);
  }

  /** @param found "service/id" to incarnation, as `who` has it. */
  compare(who: string, found: ReadonlyMap<string, number>): void {
    for (const { known } of this.#clients) {
      for (const [name, expected] of known) {
        const text = breachOf(expected, found.get(name), this.#store.repeatsOnce);
        if (text !== '') this.#options.onBreach(`${who}: ${name} ${text}`);
      }
    }
  }

  /** Forgets removed ids, so that later checks skip them. */
  forgetRemoved(): void {
    for (const { known } of this.#clients) {
      for (const [name, { state }] of known) if (state === 'absent') known.delete(name);
    }
  }

  #noted(nowMs: number): void {
    this.#acknowledged++;
    const gapMs = nowMs - this.#lastMs;
    if (this.#lastMs > 0 && gapMs > this.#gap.gapMs) this.#gap = { gapMs, fromMs: this.#lastMs - this.#sinceMs };
    this.#lastMs = nowMs;
  }
}

function breachOf(expected: Known, incarnation: number | undefined, repeatsOnce: boolean): string {
  if (expected.state === 'present' && incarnation !== expected.incarnation) {
    return `is ${incarnation ?? 'missing'}, acknowledged was ${expected.incarnation}`;
  }
  const isBack = expected.state === 'absent' && incarnation !== undefined && repeatsOnce;
  return isBack ? 'is there, its removal was acknowledged' : '';
}
