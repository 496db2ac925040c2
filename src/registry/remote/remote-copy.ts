import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { encodeDrain } from '../../core/state-machine/codecs/condition-codec.ts';
import { writeView } from '../../core/state-machine/codecs/view-codec.ts';
import { checkSpec } from '../api/registry/parse-spec.ts';
import type { RemoteInstances } from '../routing/remote-types.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { remoteLimits } from './limits.ts';

const { WatchBatchKind: kinds, WatchEventKind } = rollcall.v1;

const writer = new WireWriter();
/** The author and reason of a drain are not copied from the remote cluster. */
const drained = encodeDrain({
  selector: { kind: 'all', value: '' },
  reason: '',
  identity: '',
  timeMs: 0,
  expiresMs: 0,
});

/** The last known good instances of one remote service. Batches are applied atomically. */
export class RemoteCopy {
  readonly name: ServiceName;
  readonly #skipsLoopback: () => boolean;
  /** The ids of the instances that are left out for that reason. */
  readonly #skipped = new Set<string>();
  /** The sizes of the cached instances and of the incomplete batch. */
  #bytes = { kept: 0, coming: 0 };
  #views: Map<string, Uint8Array> | undefined;
  #instances: RemoteInstances | undefined;
  /** The batch so far, by id; undefined: that instance has left. */
  #coming = new Map<string, Uint8Array | undefined>();
  #resume = { revision: 0, clusterId: '' };
  #changedAt = 0;

  constructor({ namespace, service }: ServiceName, skipsLoopback: () => boolean) {
    this.name = { namespace, service };
    this.#skipsLoopback = skipsLoopback;
  }

  /** Why instances may be missing; '': none are. */
  get problem(): string {
    return this.#skipped.size > 0
      ? 'instances at a loopback address are left out; register a reachable address there'
      : '';
  }

  get bytes(): number {
    return this.#bytes.kept + this.#bytes.coming;
  }

  /** Undefined: there are none yet. */
  get instances(): RemoteInstances | undefined {
    if (this.#views !== undefined) this.#instances ??= { views: [...this.#views.values()], revision: this.#changedAt };
    return this.#instances;
  }

  /** Discards an incomplete batch, and returns the request that resumes the watch. */
  request(watchId: number): rollcall.v1.WatchCreate.$Properties {
    this.dropBatch();
    const { clusterId, revision: resumeRevision } = this.#resume;
    return {
      ...this.name,
      watchId,
      resumeRevision,
      clusterId,
      progressIntervalMs: remoteLimits.progressMs,
      obeysRoutes: true,
    };
  }

  dropBatch(): void {
    this.#coming = new Map();
    this.#bytes.coming = 0;
  }

  /** Clears the cache after the remote cluster has denied read access. */
  forget(): void {
    this.#views = this.#instances = undefined;
    this.#bytes.kept = 0;
    this.#resume = { revision: 0, clusterId: '' };
  }

  /** Processes one part of a batch, and returns whether the instances changed. Throws if it is invalid. */
  take({ events, fromRevision, header, kind, more, toRevision }: rollcall.v1.WatchResponse): boolean {
    const isWhole = kind === kinds.WATCH_BATCH_KIND_SNAPSHOT || kind === kinds.WATCH_BATCH_KIND_RESET;
    const follows = kind === kinds.WATCH_BATCH_KIND_DELTA || kind === kinds.WATCH_BATCH_KIND_PROGRESS;
    const fits = follows && this.#views !== undefined && fromRevision === this.#resume.revision;
    const clusterId = header?.clusterId ?? '';
    if (!(isWhole || fits) || !/^(?:[0-9a-f]{32})?$/.test(clusterId))
      throw new Error('a batch that does not follow the last one');
    checkedUint(toRevision);
    if (isWhole && this.#coming.size === 0) this.#skipped.clear();
    for (const event of events) this.#note(event);
    if (more) return false;
    this.#resume = { revision: toRevision, clusterId };
    if (!isWhole && this.#coming.size === 0) return false;
    const views = isWhole ? new Map<string, Uint8Array>() : (this.#views ?? new Map<string, Uint8Array>());
    if (isWhole) this.#bytes.kept = 0;
    for (const [id, view] of this.#coming) {
      this.#bytes.kept += (view?.length ?? 0) - (views.get(id)?.length ?? 0);
      if (view === undefined) views.delete(id);
      else views.set(id, view);
    }
    this.dropBatch();
    this.#views = views;
    this.#instances = undefined;
    this.#changedAt = toRevision;
    return true;
  }

  #note({ instance, key, kind }: rollcall.v1.WatchEvent.$Properties): void {
    const isPut = kind === WatchEventKind.WATCH_EVENT_KIND_PUT;
    const { id, view } = isPut ? checkedView(instance ?? {}, this.name) : { id: key?.id ?? '', view: undefined };
    const isSkipped = isLoopback(instance?.spec?.endpoints?.[0]?.address ?? '') && this.#skipsLoopback();
    if (isSkipped) this.#skipped.add(id);
    else this.#skipped.delete(id);
    this.#coming.set(id, isSkipped ? undefined : view);
    // An entry costs memory even if it is empty.
    this.#bytes.coming += (view?.length ?? id.length) + 32;
    const { serviceBytesMax } = remoteLimits;
    const isOver = this.#bytes.coming > serviceBytesMax || (isPut && this.#bytes.kept > serviceBytesMax);
    if (isOver) throw new Error(`more than ${serviceBytesMax} bytes of instances`);
  }
}

/**
 * Validates a remote instance and re-encodes it as a local view. Readers trust views, so every field is checked. Throws
 * for an invalid instance.
 */
function checkedView(
  given: rollcall.v1.InstanceView.$Properties,
  { namespace, service }: ServiceName,
): { readonly id: string; readonly view: Uint8Array } {
  const { condition, meta, route } = given;
  const spec = rollcall.v1.InstanceSpec.encode(given.spec ?? {}).finish();
  const { bytes, name } = checkSpec(spec, 'instance', { isPortless: true, hasState: true });
  if (name.namespace !== namespace || name.service !== service) throw new Error('an instance of another service');
  const [incarnation = 0, modifyRevision = 0, failure = 0, percent = 0, createTimeMs = 0, modifyTimeMs = 0] = [
    meta?.incarnation,
    meta?.modifyRevision,
    condition?.failure,
    route?.percent,
    meta?.createTimeMs,
    meta?.modifyTimeMs,
  ].map((number) => checkedUint(number ?? 0));
  if (incarnation > modifyRevision || percent > 100) throw new Error('an instance with impossible numbers');
  writer.reset();
  const mark = route
    ? writer
        .uint(1, percent)
        .bool(2, route.named === true)
        .finish()
    : undefined;
  const revisions = { incarnation, createRevision: incarnation, modifyRevision, specRevision: 0 };
  const stored = { failure, failingSinceMs: 0, drain: condition?.drain ? drained : undefined };
  writeView(writer, bytes, { ...revisions, createTimeMs, modifyTimeMs, leaseId: 0 }, stored, mark);
  return { id: name.id, view: writer.finish() };
}

function checkedUint(number: number): number {
  if (Number.isSafeInteger(number) && number >= 0) return number;
  throw new Error(`the number ${number}`);
}
