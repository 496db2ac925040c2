import { type SourceRecord, isUnusable, type SourceUpdate, type Source } from '../../connector.ts';
import { SourceRecords } from '../source-records.ts';
import {
  type EndpointSlice,
  endpointSlice,
  kubernetesService,
  listObjects,
  manager,
  managerLabel,
  namespaceOf,
  serviceLabel,
  watchObjects,
} from './kubernetes-objects.ts';
import { inServiceOrder, protocolOf } from './kubernetes-ports.ts';
import { type Remote, unlessStatus } from '../remote-http.ts';

/** Excludes copies created by any sync. */
const labelSelector = `${managerLabel}!=${manager}`;
const unorderedText =
  'the order of the ports is unknown, so callers may get the wrong one; allow the sync to `list` the `services`';

/** Kubernetes: the EndpointSlices of one namespace. */
export class KubernetesSource implements Source {
  readonly #remote: Remote;

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const remote = this.#remote;
    const slices = { resource: 'endpointslices', labelSelector, signal } as const;
    const place = `namespace ${await namespaceOf(remote)}`;
    for (;;) {
      const records = new SourceRecords();
      const orders = new PortOrders(remote, signal);
      const put = async (slice: EndpointSlice): Promise<void> => {
        const service = slice.metadata.labels[serviceLabel] ?? '';
        if (!this.#wants(service, slice)) return records.delete(slice.metadata.name);
        const ports = [...inServiceOrder(slice.ports, await orders.of(service, slice))];
        records.set(slice.metadata.name, service, foundIn({ ...slice, ports }, place));
      };
      const { items, version } = await listObjects(remote, slices, endpointSlice);
      for (const slice of items) await put(slice);
      yield { ...onceEach(records.list()), warnings: orders.warnings };
      for await (const changes of watchObjects(remote, slices, endpointSlice, version)) {
        for (const { isDeleted, object } of changes) {
          if (isDeleted) records.delete(object.metadata.name);
          else await put(object);
        }
        yield { ...onceEach(records.events()), warnings: orders.warnings };
      }
    }
  }

  #wants(service: string, { addressType }: EndpointSlice): boolean {
    const { config, names } = this.#remote;
    const isOfFamily = config.ipFamily === 'both' || [config.ipFamily, 'FQDN'].includes(addressType);
    return service !== '' && names.wants(service) && isOfFamily;
  }
}

/** The port names of Services. They are read once, and again for a slice with an unknown port. */
class PortOrders {
  warnings: readonly string[] = [];
  readonly #remote: Remote;
  readonly #signal: AbortSignal;
  readonly #orders = new Map<string, readonly string[]>();

  constructor(remote: Remote, signal: AbortSignal) {
    this.#remote = remote;
    this.#signal = signal;
  }

  async of(service: string, { ports }: EndpointSlice): Promise<readonly string[]> {
    const known = this.#orders.get(service) ?? [];
    if (ports.length < 2 || this.warnings.length > 0 || ports.every(({ name }) => known.includes(name))) return known;
    const fieldSelector = this.#orders.size === 0 ? '' : `metadata.name=${service}`;
    const selection = { resource: 'services', fieldSelector, signal: this.#signal } as const;
    const listed = await listObjects(this.#remote, selection, kubernetesService).catch(unlessStatus(403));
    if (listed === undefined) this.warnings = [unorderedText];
    for (const { metadata, spec } of listed?.items ?? []) {
      const names = spec.ports.map(({ name }) => name);
      this.#orders.set(metadata.name, names);
    }
    return this.#orders.get(service) ?? [];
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
