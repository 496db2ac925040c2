import { isIP } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { listText } from '../../../base/text/quantities.ts';
import { clusterKey, syncKey } from '../../../domain/instances/copy-marks.ts';
import {
  changeEach,
  type Copy,
  type Original,
  type RejectedCopy,
  SyncError,
  type Target,
  type Unusable,
  uncopyable,
} from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import {
  endpointSlice,
  kubernetesService,
  listObjects,
  manager,
  managerLabel,
  pathOf,
  type Selection,
  type Service,
  serviceLabel,
  watchObjects,
} from './kubernetes-objects.ts';
import { portWarnings, slicePorts, standardProtocol } from './kubernetes-ports.ts';
import { copyOf, OwnSlices, serviceOf, shareAddress, type Slice, sliceIn } from './kubernetes-slices.ts';
import { type Remote, StatusError, unlessStatus } from '../remote-http.ts';

const serviceName = /^[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/** A Service that must not get copies. */
class ReadOnlyService extends SyncError {}

/**
 * Copies in Kubernetes: one EndpointSlice for each address and port, since all endpoints of a slice share their ports.
 * They belong to a Service without a selector, which is created if it is missing.
 */
export class KubernetesTarget implements Target {
  /** kube-proxy applies changes once a second. */
  readonly drainDelayMs = 2_000;
  readonly #remote: Remote;
  #services = new Map<string, Service>();
  #versions = { services: '', slices: '' };
  readonly #slices: OwnSlices;
  /** The Services on which the copies depend. */
  readonly #used = new Set<string>();
  /** Services with an instance whose endpoints have several addresses, since the last read. */
  readonly #split = new Set<string>();
  /** Services that have their selector back, but no ready pod yet. */
  #returning = new Set<string>();

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#slices = new OwnSlices(remote.config.name);
  }

  get warnings(): readonly string[] {
    const slices = new Map<string, Slice[]>();
    for (const slice of this.#slices.all) {
      const own = slices.get(serviceOf(slice)) ?? [];
      own.push(slice);
      slices.set(serviceOf(slice), own);
    }
    const warnings = [...slices].flatMap(([name, own]) => {
      const service = this.#services.get(name);
      const ports = service?.spec.ports ?? [];
      const found = portWarnings(
        name,
        ports,
        own.flatMap((each) => each.ports),
      );
      const number = this.#configuredPort(name);
      if (service && this.#isOwn(service) && number !== undefined && number !== ports[0]?.port)
        found.push(`\`ports\` applies only to new Services; change the port of ${name} to ${number} with kubectl`);
      if (this.#split.has(name))
        found.push(`endpoints of ${name} at a second address are left out; register an instance for each address`);
      return found;
    });
    const sharing = [...slices].flatMap(([name, own]) => (shareAddress(own) ? name : []));
    if (sharing.length === 0) return warnings;
    return [
      ...warnings,
      `instances of ${listText(sharing)} share an IP address; if you use Istio, it calls only one of them`,
    ];
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const services = await listObjects(this.#remote, { resource: 'services', signal }, kubernetesService);
    const { items, version } = await listObjects(this.#remote, this.#ownSlices(signal), endpointSlice);
    this.#services = new Map(services.items.map((each) => [each.metadata.name, each]));
    this.#slices.replaceAll(items);
    await this.#restoreShared(signal);
    this.#versions = { services: services.version, slices: version };
    this.#used.clear();
    this.#split.clear();
    const selecting = [...new Set(items.map(serviceOf))].filter((name) => hasSelector(this.#services.get(name)));
    const unserved = await mapConcurrently(selecting, async (name) =>
      (await this.hasOthers(name, signal)) ? [] : name,
    );
    this.#returning = new Set(unserved.flat());
    // If somebody has deleted the Service, the next write creates it again.
    return items.map(copyOf).map((copy) => (this.#services.has(copy.service) ? copy : { ...copy, content: '' }));
  }

  untilChanged(signal: AbortSignal): Promise<void> {
    const remote = this.#remote;
    const slices = async (): Promise<void> => {
      for await (const changes of watchObjects(remote, this.#ownSlices(signal), endpointSlice, this.#versions.slices))
        if (changes.some(({ isDeleted, object }) => isDeleted && this.#slices.get(object.metadata.name))) return;
    };
    const services = async (): Promise<void> => {
      const selection = { resource: 'services', signal } as const;
      for await (const changes of watchObjects(remote, selection, kubernetesService, this.#versions.services)) {
        for (const { isDeleted, object } of changes) {
          const { name } = object.metadata;
          const isChanged = isDeleted || !isDeepStrictEqual(object.spec, this.#services.get(name)?.spec);
          if (isChanged && this.#used.has(name)) return;
          if (isDeleted) this.#services.delete(name);
          else this.#services.set(name, object);
        }
      }
    };
    // Without the permission to watch, the periodic read finds the changes.
    return new Promise((resolve, reject) => {
      for (const watch of [slices, services]) watch().then(resolve, unlessStatus(403)).catch(reject);
    });
  }

  copyOf(name: string, { endpoints, id, status, zone = '' }: Original): Copy | Unusable {
    const [main] = endpoints;
    if (main === undefined) return uncopyable(id, 'it has no port');
    const { address } = main;
    const family = isIP(address);
    const identity = this.#slices.identify(name, id, main);
    this.#used.add(name);
    const known = this.#services.get(name);
    const usable = endpoints.filter((each) => each.address === address);
    if (usable.length < endpoints.length) this.#split.add(name);
    const ports = slicePorts(usable, known?.spec.ports ?? []);
    if (family === 0)
      return uncopyable(
        identity.name,
        `Kubernetes sends calls only to IP addresses, and it has the host name ${address}`,
      );
    const reason = !serviceName.test(name)
      ? 'the name of a Service has up to 63 of a-z, 0-9 and inner "-", and starts with a letter; use `rename`'
      : known && (this.#whyReadOnly(known) ?? whyUncalled(known, { addressType: `IPv${family}`, ports }));
    if (reason !== undefined) return { id: identity.name, reason };
    const labels = { [serviceLabel]: name, [syncKey]: this.#remote.config.name, [clusterKey]: this.#remote.cluster };
    return copyOf({
      metadata: { labels, ...identity },
      addressType: `IPv${family}`,
      ports,
      // `serving` follows `ready`. Otherwise kube-proxy would call a drained instance if none is ready.
      endpoints: [{ addresses: [address], conditions: { ready: status === 'up' }, zone }],
    });
  }

  merge(first: Copy, second: Copy): Copy {
    if (first.isCallable !== second.isCallable) return first.isCallable ? first : second;
    const slice = sliceIn(first);
    const further = sliceIn(second).ports.filter(({ name }) => slice.ports.every((port) => port.name !== name));
    return copyOf({ ...slice, ports: [...slice.ports, ...further] });
  }

  /** Istio keeps one endpoint for each IP address, even an unready one, which would hide a ready one at another port. */
  harmful(copies: readonly Copy[]): readonly Copy[] {
    const addressOf = (copy: Copy): string | undefined => sliceIn(copy).endpoints[0]?.addresses[0];
    const unready = copies.filter(({ isCallable }) => !isCallable);
    const ready = new Set(unready.length === 0 ? [] : copies.filter(({ isCallable }) => isCallable).map(addressOf));
    return unready.filter((copy) => ready.has(addressOf(copy)));
  }

  async write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    // A new Service is modelled on one copy. IPv4 is preferred, since many clusters reject an IPv6 Service.
    const models = [...copies, ...copies.filter((copy) => sliceIn(copy).addressType === 'IPv4')];
    const byService = new Map(models.map((copy) => [copy.service, copy]));
    const unprepared = await changeEach([...byService.values()], (copy) => this.#prepare(copy, signal), reasonOf);
    const reasons = new Map(unprepared.map(({ copy, reason }) => [copy.service, reason]));
    const put = async (copy: Copy): Promise<void> => {
      if (reasons.has(copy.service)) throw new ReadOnlyService(reasons.get(copy.service));
      await this.#put(copy, signal);
    };
    const rejected = await changeEach(copies, put, reasonOf);
    await this.#restoreShared(signal);
    return rejected;
  }

  async remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const remove = async ({ id }: Copy): Promise<void> => {
      // Forget the slice first, so that the watch does not mistake this for another client's deletion.
      this.#slices.set(id, undefined);
      await this.#delete('endpointslices', id, signal);
    };
    const rejected = await changeEach(copies, remove, reasonOf);
    await this.#restoreShared(signal);
    return rejected;
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    const labelSelector = `${serviceLabel}=${service},${syncKey}!=${this.#remote.config.name}`;
    const { items } = await listObjects(
      this.#remote,
      { resource: 'endpointslices', labelSelector, signal },
      endpointSlice,
    );
    return items.some((slice) => copyOf(slice).isCallable);
  }

  /** Deletes the sync's Services. Empty ones are kept until now, because a recreated one gets a new address. */
  async clear(signal: AbortSignal): Promise<void> {
    const { items } = await listObjects(this.#remote, { resource: 'services', signal }, kubernetesService);
    const own = items.filter((each) => this.#isOwn(each) && !hasSelector(each) && !this.#whyReadOnly(each));
    await mapConcurrently(own, ({ metadata }) => this.#delete('services', metadata.name, signal));
  }

  #ownSlices(signal: AbortSignal): Selection {
    const labelSelector = `${managerLabel}=${manager},${syncKey}=${this.#remote.config.name}`;
    return { resource: 'endpointslices', labelSelector, signal };
  }

  #isOwn({ metadata }: Service): boolean {
    return metadata.labels[syncKey] === this.#remote.config.name;
  }

  #configuredPort(name: string): number | undefined {
    const { ports } = this.#remote.config;
    return ports[Object.hasOwn(ports, name) ? name : '*'];
  }

  #whyReadOnly(service: Service): string | undefined {
    const { labels, name } = service.metadata;
    if (name === 'kubernetes' && labels['component'] === 'apiserver')
      return 'Kubernetes keeps this name for its API server; use `rename`';
    if (service.spec.type === 'ExternalName') return 'the Service is of the type ExternalName, which has no endpoints';
    if (!hasSelector(service) || this.#returning.has(name)) return undefined;
    return 'the Service has a selector, so it is only read; remove the selector, or `rename` the service';
  }

  /** Checks the Service again, or creates it. */
  async #prepare(copy: Copy, signal: AbortSignal): Promise<void> {
    const { config, http } = this.#remote;
    const { service: name } = copy;
    const path = await pathOf(this.#remote, 'services');
    const found = await http.json({ path: `${path}/${name}`, signal }, kubernetesService).catch(unlessStatus(404));
    const reason = found && this.#whyReadOnly(found.value);
    if (reason !== undefined) throw new ReadOnlyService(reason);
    if (found !== undefined) return;
    const metadata = { name, labels: { 'app.kubernetes.io/managed-by': manager, [syncKey]: config.name } };
    const slice = sliceIn(copy);
    const own = slice.ports[0]?.port;
    const first = this.#configuredPort(name) ?? own;
    const ports = slice.ports.map((each, i) => ({
      ...each,
      appProtocol: standardProtocol(each.appProtocol),
      // A Service cannot have a number twice, so a port whose number the first one takes gets that one's number.
      port: i === 0 ? first : each.port === first ? own : each.port,
    }));
    const body = { apiVersion: 'v1', kind: 'Service', metadata, spec: { ports, ipFamilies: [slice.addressType] } };
    await http.json({ method: 'POST', path, body, signal }, kubernetesService);
  }

  #restoreShared(signal: AbortSignal): Promise<void> {
    return this.#slices.restoreShared((copies) => changeEach(copies, (copy) => this.#put(copy, signal), reasonOf));
  }

  async #put(copy: Copy, signal: AbortSignal): Promise<void> {
    const { http } = this.#remote;
    const path = await pathOf(this.#remote, 'endpointslices');
    const object = { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', ...sliceIn(copy) };
    const resourceVersion = this.#slices.get(copy.id)?.metadata.resourceVersion;
    // The API server notifies nobody of an update that changes nothing.
    const annotations = { 'rollcall-former-version': resourceVersion, ...object.metadata.annotations };
    const body = { ...object, metadata: { ...object.metadata, annotations, resourceVersion } };
    const changed =
      resourceVersion === undefined
        ? undefined
        : await http
            .json({ method: 'PUT', path: `${path}/${copy.id}`, body, signal }, endpointSlice)
            .catch(unlessStatus(404));
    const { value } = changed ?? (await http.json({ method: 'POST', path, body: object, signal }, endpointSlice));
    this.#slices.set(copy.id, value);
  }

  async #delete(resource: Selection['resource'], name: string, signal: AbortSignal): Promise<void> {
    const path = `${await pathOf(this.#remote, resource)}/${name}`;
    await this.#remote.http.text({ method: 'DELETE', path, signal }).catch(unlessStatus(404));
  }
}

/** Other errors, such as a slice that has changed meanwhile, make the sync read everything again. */
function reasonOf(error: unknown): string | undefined {
  if (error instanceof ReadOnlyService) return error.message;
  if (!(error instanceof StatusError) || /cannot \w+ resource "endpointslices"/.test(error.detail)) return undefined;
  // Quotas and policies reject with 403, a full address range and a broken webhook with 500.
  const isOfObject = [400, 403, 413, 422].includes(error.status) || /failed to allocate|webhook/.test(error.detail);
  return isOfObject ? `Kubernetes rejects it: ${error.detail}` : undefined;
}

function hasSelector(service: Service | undefined): boolean {
  return Object.keys(service?.spec.selector ?? {}).length > 0;
}

/** Kubernetes accepts such a slice, but sends it no calls. */
function whyUncalled({ spec }: Service, slice: Pick<Slice, 'addressType' | 'ports'>): string | undefined {
  if (spec.ipFamilies.length > 0 && !spec.ipFamilies.includes(slice.addressType))
    return `the Service has no ${slice.addressType} address; set its \`ipFamilyPolicy\` to RequireDualStack`;
  const names = spec.ports.map(({ name }) => name);
  if (names.length === 0 || slice.ports.some(({ name }) => names.includes(name))) return undefined;
  const ports = spec.ports.map(({ name, port, protocol }) => `${name || port} (${protocol || 'TCP'})`);
  return `it serves no port of the Service; name its endpoints like the ports: ${ports.join(', ')}`;
}
