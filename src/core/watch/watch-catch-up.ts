import { assert } from '../../base/assert.ts';
import type { ChangeLog } from './change-log.ts';
import type { CatchUpBatch } from './catch-up-batch.ts';
import type { DeltaBatch } from './delta-batch.ts';
import { DeltaBuilder } from './delta-batch.ts';
import { envelopeBytesMax } from './batch-encoder.ts';
import type { HubParts } from './hub-parts.ts';
import { pieceWorkBytes } from './hub-parts.ts';
import { classifyEvent } from './classify-event.ts';
import { covers } from './scope.ts';
import type { HubWatch } from './hub-watch.ts';

/** Changes of the history that one step looks at, and the cost of each in bytes of work. */
const looksMax = 1_024;
const lookWorkBytes = 256;

/** The stream of a watch that is not live. */
export interface CatchUpHost {
  /**
   * Queues the rest of a batch after its first part. Returns false if the backlog is full. With `anyway`, only the
   * limit of this stream counts, not that of all streams together.
   */
  queueRest(watch: HubWatch, batch: DeltaBatch, from: number, anyway: boolean): boolean;
  /** The watch has all changes up to now. */
  goLive(watch: HubWatch): void;
  /** The missed changes are no longer available, so the watch needs a snapshot. */
  reset(watch: HubWatch): void;
}

/**
 * Makes the responses to watches that are not live: a snapshot, or the missed changes. Those come one by one from the
 * history. If a slow reader has missed too many, or the history is too short, it gets each changed instance once.
 */
export class WatchCatchUp {
  readonly #hub: HubParts;
  readonly #host: CatchUpHost;

  constructor(hub: HubParts, host: CatchUpHost) {
    this.#hub = hub;
    this.#host = host;
  }

  /** The next response to the watch; undefined if there is none yet. */
  next(watch: HubWatch): Uint8Array | undefined {
    const { catchUp: batch } = watch;
    if (batch !== undefined) return batch.complete ? this.#part(watch, batch) : undefined;
    return watch.phase === 'snapshot' ? this.#snapshot(watch) : this.#missed(watch);
  }

  #snapshot(watch: HubWatch): Uint8Array | undefined {
    const batch = this.#hub.cache.snapshot(watch.group, watch);
    if (batch !== undefined) return this.#part(watch, batch);
    // The watch will also need the changes that happen while it waits.
    if (watch.catchUp !== undefined) this.#need(watch);
    return undefined;
  }

  #part(watch: HubWatch, batch: CatchUpBatch): Uint8Array | undefined {
    const { cache, work } = this.#hub;
    const { watchId } = watch.spec;
    const changes = batch.reader.kind === 'changes';
    const kind = changes ? 'delta' : watch.snapshotKind;
    const after = changes ? watch.coveredTo : 0;
    const parts = batch.parts(after);
    let response: Uint8Array | undefined;
    if (watch.partsTaken < parts) {
      const header = this.#hub.header(watch.isFresh && !changes);
      const receiver = { watchId, kind, from: changes ? watch.sentTo : 0, after } as const;
      response = batch.response(watch.partsTaken, watch.catchUpTo, receiver, header);
      watch.partsTaken++;
      watch.sentMs = watch.takenMs = this.#hub.nowMs();
    }
    work.spend(Math.max(pieceWorkBytes, response?.length ?? 0));
    if (watch.partsTaken < parts) {
      this.#need(watch);
      return response;
    }
    watch.isFresh = false;
    watch.coveredTo = watch.catchUpTo;
    if (parts > 0) {
      watch.sentTo = watch.takenTo = watch.catchUpTo;
      if (changes) this.#hub.counters.coalesced++;
    }
    watch.partsTaken = 0;
    cache.release(watch);
    watch.phase = 'catch-up';
    const isNow = watch.coveredTo === this.#hub.state().position.revision;
    if (isNow || (!changes && watch.spec.once)) this.#host.goLive(watch);
    else this.#need(watch);
    return response;
  }

  #missed(watch: HubWatch): Uint8Array | undefined {
    const { limits, cache } = this.#hub;
    const { historyFloor, position } = this.#hub.state();
    const { coveredTo } = watch;
    assert(coveredTo <= position.revision, () => `watch at revision ${coveredTo}, state at ${position.revision}`);
    if (coveredTo === position.revision) {
      this.#host.goLive(watch);
      return undefined;
    }
    const plainBytesMax = watch.behind ? limits.plainCatchUpBytesMax : limits.backlogBytesMax;
    if (isLogged(watch) && (coveredTo < historyFloor || watch.log.noted - watch.logMark > plainBytesMax)) {
      const batch = cache.changes(watch.group, watch, watch.log);
      watch.logMark = watch.log.noted;
      return batch === undefined ? undefined : this.#part(watch, batch);
    }
    if (coveredTo >= historyFloor) return this.#plain(watch);
    this.#host.reset(watch);
    return this.#snapshot(watch);
  }

  /** Sends some of the missed changes from the history. */
  #plain(watch: HubWatch): Uint8Array | undefined {
    const { work } = this.#hub;
    const { batch, to, looked } = this.#changes(watch);
    work.spend(Math.max(pieceWorkBytes, batch?.bytes ?? 0, looked * lookWorkBytes));
    if (batch !== undefined && batch.parts > 1) {
      const anyway = !isLogged(watch);
      if (!this.#host.queueRest(watch, batch, watch.sentTo, anyway)) return this.#tooLarge(watch);
    }
    const response = batch?.response(0, watch.id, watch.sentTo);
    watch.coveredTo = to;
    if (batch !== undefined) {
      watch.sentTo = batch.to;
      if (batch.parts === 1) watch.takenTo = batch.to;
      watch.sentMs = this.#hub.nowMs();
    }
    watch.logMark += batch?.bytes ?? 0;
    // The remaining parts of the batch go first. With `once`, the next call notices the end.
    if (to === this.#hub.state().position.revision && !(watch.queued && watch.spec.once)) this.#host.goLive(watch);
    else this.#need(watch);
    return response;
  }

  /** Makes the next batch, if the history has one for the watch. The watch then has all changes up to `to`. */
  #changes(watch: HubWatch): { batch: DeltaBatch | undefined; to: number; looked: number } {
    const { group, coveredTo } = watch;
    const state = this.#hub.state();
    const { limits } = this.#hub;
    const builder = new DeltaBuilder(Math.min(limits.catchUpPartBytesMax, limits.partBytesMax) - envelopeBytesMax);
    let to = state.position.revision;
    let looked = 0;
    let last = coveredTo;
    for (const event of state.changes(group.namespace, group.service, coveredTo, to)) {
      if (looked >= looksMax && event.revision > last) {
        to = last;
        break;
      }
      looked++;
      last = event.revision;
      const kind = covers(group, event.name.service) ? classifyEvent(event, group.matcher) : undefined;
      if (kind === undefined) continue;
      builder.add(event, kind);
      if (builder.closed > 0) break;
    }
    const header = this.#hub.header(false);
    const [batch] = builder.closed > 0 ? [builder.firstClosed(header)] : builder.finish(to, header);
    return { batch, to: batch?.to ?? to, looked };
  }

  /** One revision is larger than the queue allows, so the watch must catch up in another way. */
  #tooLarge(watch: HubWatch): Uint8Array | undefined {
    if (isLogged(watch)) {
      watch.logMark = -Infinity;
      return undefined;
    }
    this.#host.reset(watch);
    return this.#snapshot(watch);
  }

  /** Keeps the changes from now on: the watch needs them after the present response. */
  #need(watch: HubWatch): void {
    const { logs } = this.#hub;
    const from = watch.phase === 'snapshot' ? logs.notedTo : watch.coveredTo;
    watch.neededFrom = Math.max(watch.neededFrom, from);
    if (watch.log === undefined) watch.logMark = logs.need(watch, watch.spec).noted;
  }
}

/** The change log has all changes that the watch has missed. */
function isLogged(watch: HubWatch): watch is HubWatch & { readonly log: ChangeLog } {
  return watch.log !== undefined && watch.log.since <= watch.coveredTo;
}
