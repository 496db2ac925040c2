import type { Clock, Timer } from '../../../base/clock.ts';
import { type Uint64, WireWriter } from '../../../base/encoding/wire-writer.ts';
import { encodeBody, encodeHead, joined, writePut } from '../../../core/watch/batch-encoder.ts';
import type { WatchSink } from '../../../core/watch/types.ts';
import { modifyRevisionOf } from '../../../core/watch/view-reader.ts';
import { assertKnown, type ClusterView, type RemoteClusterService } from '../../routing/cluster-view.ts';
import type { RemoteRequest } from '../../routing/remote-types.ts';
import type { WatchCreateRequest } from '../types.ts';

export interface RemoteWatchParts {
  readonly clusters: Pick<ClusterView, 'awaitsFallback' | 'fallbackOf' | 'followElsewhere' | 'sources'>;
  readonly clock: Clock;
  readonly sink: WatchSink;
  /** False from a full sink until `drained`. */
  readonly isWritable: () => boolean;
  readonly sender: () => { readonly member: string; readonly clusterId: string };
  /** The watch is over; its last batch is still to be sent. */
  readonly onEnded: (watchId: Uint64, error?: unknown) => void;
}

interface RemoteWatch {
  readonly request: WatchCreateRequest & RemoteRequest;
  /** A batch counter, since different clusters have no common revision. */
  revision: number;
  /** The inputs of the last batch; undefined before the first. */
  sent: readonly unknown[] | undefined;
  stop: () => void;
  timer: Timer | undefined;
}

const partBytesMax = 1024 * 1024;
/** The pause between batches is `pauseMsMin`, plus 1 ms per `bytesPerPauseMs` bytes sent. */
const pauseMsMin = 50;
const bytesPerPauseMs = 1_000;
const writer = new WireWriter();

/** One stream's watches on remote clusters. Every change resends all instances. */
export class RemoteWatches {
  readonly #parts: RemoteWatchParts;
  readonly #watches = new Map<Uint64, RemoteWatch>();
  /** Watches with changes that wait for the sink to drain. */
  readonly #held = new Set<RemoteWatch>();

  constructor(parts: RemoteWatchParts) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#watches.size;
  }

  create(request: WatchCreateRequest & RemoteRequest): void {
    const watch = {
      request,
      revision: Math.min(request.resumeRevision, 2 ** 52),
      sent: undefined,
      stop: () => undefined,
      timer: undefined,
    };
    this.#watches.set(request.watchId, watch);
    this.#look(watch, 0);
  }

  /** Returns whether there was such a watch. */
  remove(watchId: Uint64): boolean {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return false;
    watch.stop();
    watch.timer?.cancel();
    this.#held.delete(watch);
    return this.#watches.delete(watchId);
  }

  drained(): void {
    for (const watch of Array.from(this.#held)) if (this.#held.delete(watch)) this.#look(watch, 0);
  }

  close(): void {
    for (const watchId of this.#watches.keys()) this.remove(watchId);
  }

  /** @param quietMs Time since the last message. */
  #look(watch: RemoteWatch, quietMs: number): void {
    const { clock, clusters, onEnded } = this.#parts;
    const { once, progressIntervalMs, watchId } = watch.request;
    watch.stop();
    watch.timer?.cancel();
    if (!this.#parts.isWritable()) return void this.#held.add(watch);
    try {
      const bytes = this.#send(watch, quietMs);
      if (!this.#watches.has(watchId)) return;
      if (once && bytes > 0) {
        this.remove(watchId);
        return onEnded(watchId);
      }
      const later = (ms: number, quiet: number): void => {
        watch.timer?.cancel();
        watch.timer = clock.setTimer(ms, () => this.#look(watch, quiet), { unref: true });
      };
      const nextMs = clock.monotonicMs() + pauseMsMin + bytes / bytesPerPauseMs;
      watch.stop = clusters.followElsewhere(watch.request, () => {
        watch.stop();
        later(Math.max(0, nextMs - clock.monotonicMs()), progressIntervalMs);
      });
      if (progressIntervalMs > 0) later(Math.min(progressIntervalMs, 3_600_000), progressIntervalMs);
    } catch (error) {
      this.remove(watchId);
      onEnded(watchId, error);
    }
  }

  /** Returns the bytes of a batch with instances, and 0 if there was none to send. */
  #send(watch: RemoteWatch, quietMs: number): number {
    const { clusters, sender, sink } = this.#parts;
    const { request } = watch;
    const sources = clusters.sources(request);
    // A client that has come from another member must not lose its instances.
    if (sources.some(({ isPending }) => isPending)) return 0;
    if (request.fallback !== true) for (const source of sources) assertKnown(source);
    const atLeast = request.fallback === true ? (clusters.fallbackOf(request)?.atLeast ?? 0) : 0;
    const inputs = [atLeast, ...sources.flatMap(({ gateway, instances, isStale }) => [instances, isStale, gateway])];
    const isKept = this.#keepsInstances(watch, sources);
    const isSame =
      isKept || (watch.sent?.length === inputs.length && inputs.every((each, i) => each === watch.sent?.[i]));
    if (isSame && quietMs === 0) return 0;
    const header = { ...sender(), linearizable: false, ageMs: Math.max(0, ...sources.map(({ ageMs }) => ageMs)) };
    const kind = isSame ? 'progress' : watch.revision === 0 ? 'snapshot' : 'reset';
    const head = encodeHead(request.watchId, kind, isSame ? watch.revision : 0);
    if (!isSame) watch.revision += 1;
    if (!isKept) watch.sent = inputs;
    const segments = isSame ? [new Uint8Array(0)] : segmentsOf(sources, request, atLeast);
    for (const [i, segment] of segments.entries()) {
      const body = encodeBody(watch.revision, segment, { more: i + 1 < segments.length }, header);
      sink.send(joined(head, body));
    }
    return isSame ? 0 : segments.reduce((sum, { length }) => sum + length, head.length);
  }

  /** Whether a resumed watch may have instances of a fallback that this member cannot replace yet. */
  #keepsInstances({ request, revision, sent }: RemoteWatch, sources: readonly RemoteClusterService[]): boolean {
    if (request.fallback !== true || revision === 0 || sent !== undefined) return false;
    const isIncomplete = sources.some(({ isUnheard }) => isUnheard);
    const isEmpty = sources.every(({ instances }) => !instances?.views.length);
    return (isIncomplete && isEmpty) || this.#parts.clusters.awaitsFallback(request);
  }
}

function segmentsOf(
  sources: readonly RemoteClusterService[],
  { matcher }: WatchCreateRequest,
  atLeast: number,
): Uint8Array[] {
  const segments: Uint8Array[] = [];
  writer.reset();
  for (const [rank, { cluster, gateway, instances, isStale }] of sources.entries()) {
    const own = new WireWriter().beginMessage(5).string(1, cluster).bool(2, isStale).string(3, gateway);
    const mark = own.uint(4, atLeast).uint(5, rank).endMessage().finish();
    for (const view of instances?.views.filter((each) => matcher.matches(each)) ?? []) {
      writePut(writer, modifyRevisionOf(view), joined(view, mark));
      if (writer.length > partBytesMax) segments.push(writer.finish());
    }
  }
  return [...segments, writer.finish()];
}
