import type { Clock } from '../../../base/clock.ts';
import type { FreeMemory } from '../../../domain/limits/memory-limits.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { Access } from '../../auth/access.ts';
import type { Identity } from '../../auth/identity.ts';
import { NamespaceView, type RowBatches } from './namespace-view.ts';
import type { ViewDefinition } from './view-page.ts';

export const viewCacheLimits = {
  /** Holds all usual lists of 100,000 instances. */
  bytesMax: 256 * 1024 * 1024,
  /** Each change of an instance visits all views. */
  viewsMax: 64,
  /** Above the longest wait of a blocking query. */
  idleMsMax: 15 * 60_000,
  /** A new view may replace one that has been idle this long, so one-time queries cannot evict busy views. */
  replaceAfterMs: 60_000,
} as const;

export interface ViewCacheOptions {
  readonly access: Pick<Access, 'partsSeen' | 'sees'>;
  readonly clock: Clock;
  readonly replica: Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>;
  /** Defaults to the value in `viewCacheLimits`. */
  readonly bytesMax?: number | undefined;
  /** Default: no budget. */
  readonly memory?: Pick<FreeMemory, 'isShort'> | undefined;
}

export interface ViewQuery {
  readonly caller: Identity;
  readonly namespace: string;
  /** Default: all that the caller may read. */
  readonly services?: readonly string[] | undefined;
}

interface Entry {
  readonly key: string;
  readonly view: NamespaceView<unknown>;
  usedMs: number;
}

/**
 * Caches the responses to queries of a whole namespace, for all callers. Beyond its limits, queries get the same rows
 * from the state.
 */
export class ViewCache {
  readonly #options: ViewCacheOptions;
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;
  #version = 0;
  #isSweepScheduled = false;

  constructor(options: ViewCacheOptions) {
    this.#options = options;
    options.replica.onApplied(({ events }) => {
      for (const { name } of events) this.invalidate(name);
      if (options.memory?.isShort === true) this.#makeSpace();
    });
    options.replica.onReplaced(() => {
      this.#version++;
      for (const entry of this.#entries.values()) this.#evict(entry);
    });
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Changes whenever a row may have changed. */
  get version(): number {
    return this.#version;
  }

  /** Call it if the rows of an instance change for another reason than its own change. */
  invalidate(name: InstanceName): void {
    this.#version++;
    if (this.#entries.size === 0) return;
    for (const { view } of this.#entries.values()) if (view.namespace === name.namespace) view.invalidate(name);
  }

  /** The rows that the caller may read. They include all changes before the first step, and may include later ones. */
  *rows<Row>({ caller, namespace, services }: ViewQuery, definition: ViewDefinition<Row>): RowBatches<Row> {
    const { access } = this.#options;
    const view = this.#viewOf(namespace, `${namespace} ${definition.key}`) as NamespaceView<Row>;
    // A permission may be withdrawn while a client reads.
    const isVisible = (service: string): boolean => access.sees(caller, `${namespace}/${service}`);
    const parts =
      services ?? access.partsSeen(caller, `${namespace}/*`).map((part) => part.slice(namespace.length + 1));
    for (const part of parts) {
      if (part.endsWith('*')) yield* view.withPrefix(part.slice(0, -1), definition, isVisible);
      else if (isVisible(part)) yield* view.ofService(part, definition);
    }
  }

  #viewOf(namespace: string, key: string): NamespaceView<unknown> {
    const { replaceAfterMs, viewsMax } = viewCacheLimits;
    const entry = this.#entries.get(key) ?? this.#newEntry(namespace, key);
    entry.usedMs = this.#options.clock.monotonicMs();
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    const [oldest = entry] = this.#entries.values();
    if (this.#entries.size > viewsMax) this.#evict(entry.usedMs - oldest.usedMs >= replaceAfterMs ? oldest : entry);
    this.#scheduleSweep();
    return entry.view;
  }

  #newEntry(namespace: string, key: string): Entry {
    const view = new NamespaceView(namespace, {
      state: () => this.#options.replica.state,
      resized: (bytes) => void (this.#bytes += bytes),
      makeSpace: () => this.#makeSpace(entry),
      evict: () => this.#evict(entry),
    });
    const entry: Entry = { key, view, usedMs: 0 };
    return entry;
  }

  /** As with other shared limits, the largest user gives way. */
  #makeSpace(growing?: Entry): boolean {
    const { bytesMax: limit = viewCacheLimits.bytesMax, memory } = this.#options;
    const bytesMax = memory?.isShort === true ? limit / 8 : limit;
    while (this.#bytes > bytesMax) {
      let largest = growing;
      for (const entry of this.#entries.values()) if (entry.view.bytes > (largest?.view.bytes ?? 0)) largest = entry;
      if (largest === undefined || largest === growing) return false;
      if (!largest.view.shrink(this.#bytes - bytesMax)) this.#evict(largest);
    }
    return true;
  }

  #evict({ key, view }: Entry): void {
    this.#entries.delete(key);
    view.close();
  }

  #scheduleSweep(): void {
    if (this.#isSweepScheduled || this.#entries.size === 0) return;
    const { clock } = this.#options;
    const { idleMsMax, replaceAfterMs } = viewCacheLimits;
    const sweep = (): void => {
      this.#isSweepScheduled = false;
      for (const entry of this.#entries.values())
        if (clock.monotonicMs() - entry.usedMs >= idleMsMax) this.#evict(entry);
      this.#scheduleSweep();
    };
    this.#isSweepScheduled = true;
    clock.setTimer(replaceAfterMs, sweep, { unref: true });
  }
}
