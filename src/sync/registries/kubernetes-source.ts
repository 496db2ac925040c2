import * as z from 'zod';
import { pause } from '../../client/connection/backoff.ts';
import { type SourceRecord, isUnusable, type SourceUpdate, emptyUpdate, type Source, SyncError } from '../connector.ts';
import { SourceRecords } from './source-records.ts';
import {
  type EndpointSlice,
  endpointSlice,
  listObjects,
  manager,
  managerLabel,
  serviceLabel,
  slicesPath,
} from './kubernetes-objects.ts';
import { type Remote, remoteHttpLimits } from './remote-http.ts';

const event = z.union([
  z.object({ type: z.enum(['ADDED', 'MODIFIED', 'DELETED']), object: endpointSlice }),
  z.object({ type: z.literal('BOOKMARK'), object: z.object({ metadata: z.object({ resourceVersion: z.string() }) }) }),
  z.object({ type: z.literal('ERROR'), object: z.object({ code: z.number(), message: z.string() }) }),
]);

/** Excludes copies created by any sync. */
const labelSelector = `${managerLabel}!=${manager}`;
const gone = 410;
const restMs = 100;

/** Kubernetes: the EndpointSlices of one namespace. */
export class KubernetesSource implements Source {
  readonly #remote: Remote;

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const path = slicesPath(this.#remote);
    for (;;) {
      const records = new SourceRecords();
      const { items, version } = await listObjects(this.#remote, { path, labelSelector, signal }, endpointSlice);
      for (const slice of items) this.#put(records, slice);
      yield onceEach(records.list());
      yield* this.#watch(records, version, signal);
    }
  }

  /** Returns if the server no longer has the changes after the version. */
  async *#watch(records: SourceRecords, version: string, signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const { clock, http } = this.#remote;
    const { watchMs } = remoteHttpLimits;
    const watch = { watch: 'true', labelSelector, allowWatchBookmarks: 'true', timeoutSeconds: watchMs / 1_000 };
    for (let resourceVersion = version; ; await pause(clock, restMs, signal)) {
      const call = { path: slicesPath(this.#remote), query: { ...watch, resourceVersion }, waitMs: watchMs, signal };
      for await (const events of http.lines(call, event)) {
        for (const { object, type } of events) {
          if (type === 'ERROR' && object.code === gone) return;
          if (type === 'ERROR') throw new SyncError(`Kubernetes has ended the watch: ${object.message}`);
          resourceVersion = object.metadata.resourceVersion;
          if (type === 'DELETED') records.delete(object.metadata.name);
          else if (type !== 'BOOKMARK') this.#put(records, object);
        }
        yield onceEach(records.events());
      }
      yield emptyUpdate;
    }
  }

  #put(records: SourceRecords, slice: EndpointSlice): void {
    const service = slice.metadata.labels[serviceLabel] ?? '';
    const { config, names } = this.#remote;
    const isWanted = service !== '' && names.wants(service);
    records.set(slice.metadata.name, service, isWanted ? foundIn(slice, `namespace ${config.scope || 'default'}`) : []);
  }
}

function foundIn({ addressType, endpoints, ports }: EndpointSlice, place: string): readonly SourceRecord[] {
  return endpoints.map(({ addresses: [address = ''], conditions, targetRef, zone }) => {
    const pod = targetRef?.name ?? '';
    // A dual-stack pod appears in one slice per address family.
    const id = pod === '' ? `${address}:${ports[0]?.port ?? 0}` : addressType === 'IPv6' ? `${pod}.ipv6` : pod;
    const { ready, serving, terminating } = conditions ?? {};
    return {
      id,
      place,
      zone,
      endpoints: ports.map((each) => ({ name: each.name, protocol: protocolOf(each), address, port: each.port ?? 0 })),
      status: ready !== false ? 'up' : terminating === true && serving !== false ? 'draining' : 'down',
    };
  });
}

/** Many Services indicate the protocol only in the port name. */
function protocolOf({ appProtocol, name, protocol }: EndpointSlice['ports'][number]): string {
  const named = /^(https?|grpc)(?:-|$)/.exec(name)?.[1];
  return appProtocol.slice(appProtocol.lastIndexOf('/') + 1) || named || protocol || 'tcp';
}

/** A pod may be in two slices for a while. It counts once, and as ready if one of them says so. */
function onceEach({ kind, services }: SourceUpdate): SourceUpdate {
  const once = (all: readonly SourceRecord[]): readonly SourceRecord[] => {
    const byId = new Map<string, SourceRecord>();
    for (const each of all)
      if (!byId.has(each.id) || (!isUnusable(each) && each.status === 'up')) byId.set(each.id, each);
    return [...byId.values()];
  };
  return { kind, services: new Map([...services].map(([name, all]) => [name, once(all)])) };
}
