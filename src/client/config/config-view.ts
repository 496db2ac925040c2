import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { callListener } from '../call-listener.ts';
import { ClientError } from '../client-error.ts';
import { valuesFor } from './config-release.ts';
import { hasSameOrder, mayHideState } from './hidden-state.ts';
import { isSchemaKey } from './schema-check.ts';
import type { ConfigChange, ConfigEntry, ViewConfigOptions } from './config-types.ts';
import { inBackground } from '../tracing/background.ts';

type Options<T> = ViewConfigOptions<T> & { readonly warn?: (message: string) => void };
type Listener<T> = (present: T, before: T) => void;

/** Opens a view's watch. `onHeard` gets the age of each response; `wasAccepted` says if the last change parsed. */
type Follow = (onHeard: (ageMs: number) => void, wasAccepted: () => boolean) => AsyncIterable<ConfigChange>;

/**
 * The parsed keys under a prefix, cached in memory. While no member is reachable, they stay the same and `ageMs` grows.
 */
export class ConfigView<T> {
  readonly #clock: Clock;
  readonly #options: Options<T>;
  readonly #listeners = new Set<Listener<T>>();
  readonly #ended = new AbortController();
  #settle: { readonly resolve: (view: ConfigView<T>) => void; readonly reject: (error: Error) => void } | undefined;
  #present: { readonly value: T } | undefined;
  /** The input of the last successful `parse`. */
  #texts: ReadonlyMap<string, string> | undefined;
  /** The time of the last response, and of the last one that the values reflect. */
  #heardMs = 0;
  #asOfMs = 0;
  /** `parse` rejected the last change. */
  #isBehind = false;

  /** @internal */
  private constructor(clock: Clock, options: Options<T>) {
    this.#clock = clock;
    this.#options = options;
  }

  /**
   * Resolves with the first values.
   * @internal
   */
  static open<T>(follow: (signal: AbortSignal) => Follow, clock: Clock, options: Options<T>): Promise<ConfigView<T>> {
    const view = new ConfigView(clock, options);
    return new Promise((resolve, reject) => {
      view.#settle = { resolve, reject };
      void inBackground(() => view.#run(follow(view.#ended.signal)).finally(() => view.close()));
    });
  }

  /** The current values. */
  get(): T {
    if (this.#present === undefined) throw ClientError.closed('the view');
    return this.#present.value;
  }

  /** How old the values may be, ms: the time since a member confirmed them, plus the age of that response. */
  get ageMs(): number {
    return this.#clock.monotonicMs() - this.#asOfMs;
  }

  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: Listener<T>): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Ends the watch. The values stay as they are. */
  close(): void {
    this.#ended.abort();
  }

  async #run(follow: Follow): Promise<void> {
    const heard = (ageMs: number): void => {
      this.#heardMs = this.#clock.monotonicMs() - ageMs;
      if (!this.#isBehind) this.#asOfMs = this.#heardMs;
    };
    const changes = follow(heard, () => !this.#isBehind)[Symbol.asyncIterator]();
    for (;;) {
      let change: ConfigChange | undefined;
      try {
        const next = await changes.next();
        change = next.done === true ? undefined : next.value;
      } catch (error) {
        this.#failed(error as Error);
        return;
      }
      if (change === undefined) break;
      if (change.provisional) heard(change.header.ageMs);
      this.#take(change);
      // A release that needs a missing secret is not invalid.
      if (change.provisional === 'cache' && this.#isBehind && !change.lacksSecrets) this.#skipInvalidRelease(change);
    }
    this.#settle?.reject(ClientError.closed('the view'));
  }

  /** Another instance may have cached a gradual release that it never parsed. Other releases must stay in effect. */
  #skipInvalidRelease(change: ConfigChange): void {
    for (const [key, entry] of valuesFor(change.entries.values(), this.#options.instance)) {
      const isRelease = entry.key !== key;
      if (!isRelease) continue;
      const entries = new Map(change.entries);
      entries.delete(entry.key);
      this.#take({ ...change, entries });
      if (this.#isBehind) continue;
      callListener(() => this.#options.warn?.(`ignoring the cached release of "${key}", which parse rejected`));
      return;
    }
  }

  #take({ entries, provisional }: ConfigChange): void {
    const before = this.#present;
    const { parse } = this.#options;
    let texts: ReadonlyMap<string, string>;
    let value: T;
    try {
      texts = this.#textsOf(entries);
      value = parse(Object.fromEntries(texts));
      this.#isBehind = false;
      this.#asOfMs = this.#heardMs;
    } catch (error) {
      this.#isBehind = true;
      // Provisional values may lack a secret or a new key, so the view waits for the real ones.
      if (!provisional) this.#failed(error as Error);
      return;
    }
    const isSame = before !== undefined && this.#isSame(before.value, value, texts);
    this.#texts = texts;
    if (isSame) return;
    this.#present = { value };
    this.#settle?.resolve(this);
    this.#settle = undefined;
    if (before === undefined) return;
    // A copy, since a listener may subscribe again.
    for (const listener of Array.from(this.#listeners)) {
      if (this.#listeners.has(listener)) callListener(() => listener(value, before.value));
    }
  }

  #isSame(before: T, value: T, texts: ReadonlyMap<string, string>): boolean {
    try {
      if (!isDeepStrictEqual(before, value)) return false;
      return isDeepStrictEqual(this.#texts, texts) || (!mayHideState(value) && hasSameOrder(before, value));
    } catch {
      // A getter or a proxy has thrown.
      return false;
    }
  }

  #textsOf(entries: ReadonlyMap<string, ConfigEntry>): ReadonlyMap<string, string> {
    const { instance, prefix = '' } = this.#options;
    const values = valuesFor(entries.values(), instance);
    const settings = [...values].filter(([key]) => key.startsWith(prefix) && !isSchemaKey(key));
    // A watch appends new keys, but a running program must see the same order as a new one.
    settings.sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
    return new Map(settings.map(([key, { text }]) => [key.slice(prefix.length), text]));
  }

  /** Keeps the last valid values. If there are none, opening the view fails. */
  #failed(error: Error): void {
    if (this.#settle === undefined) {
      callListener(() => this.#options.onFailed?.(error));
      return;
    }
    this.#settle.reject(error);
    this.#settle = undefined;
    this.close();
  }
}
