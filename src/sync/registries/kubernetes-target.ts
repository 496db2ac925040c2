import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import * as z from 'zod';
import { clusterKey, syncKey } from '../../base/instances/copy-marks.ts';
import type { Copy, Original, RejectedCopy, Target, Unusable } from '../connector.ts';
import { mapConcurrently } from '../map-concurrently.ts';
import { maybeList, maybeText, pairs } from './fields.ts';
import {
  type EndpointSlice,
  endpointSlice,
  listObjects,
  manager,
  managerLabel,
  objectMetadata,
  serviceLabel,
  servicesPath,
  slicesPath,
} from './kubernetes-objects.ts';
import { type Remote, StatusError, unlessStatus } from './remote-http.ts';

const service = z.object({
  metadata: objectMetadata,
  spec: z.object({ type: maybeText, selector: pairs, ports: maybeList(z.object({ name: maybeText })) }),
});
type Service = z.output<typeof service>;

/** A slice as the sync writes it. */
type Slice = Omit<EndpointSlice, 'metadata'> & {
  readonly metadata: Omit<EndpointSlice['metadata'], 'resourceVersion'>;
};

const idAnnotation = 'rollcall-id';
const serviceName = /^[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const anything = z.unknown();

/**
 * Copies in Kubernetes: one EndpointSlice for each instance, since all endpoints of a slice share their ports. They
 * belong to a Service without a selector, which is created if it is missing.
 */
export class KubernetesTarget implements Target {
  readonly #remote: Remote;
  #services = new Map<string, Service>();
  /** The resource versions of this sync's slices, by name. */
  #versions = new Map<string, string>();

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const remote = this.#remote;
    const labelSelector = `${managerLabel}=${manager},${syncKey}=${remote.config.name}`;
    const services = await listObjects(remote, { path: servicesPath(remote), signal }, service);
    const { items } = await listObjects(remote, { path: slicesPath(remote), labelSelector, signal }, endpointSlice);
    this.#services = new Map(services.items.map((each) => [each.metadata.name, each]));
    this.#versions = new Map(items.map(({ metadata }) => [metadata.name, metadata.resourceVersion]));
    // If somebody has deleted the Service, the next write creates it again.
    return items.map(copyOf).map((copy) => (this.#services.has(copy.service) ? copy : { ...copy, content: '' }));
  }

  copyOf(name: string, { endpoints, id, status, zone = '' }: Original): Copy | Unusable {
    const address = endpoints[0]?.address ?? '';
    const family = isIP(address);
    const sliceName = `${name}-rollcall-${hashOf(`${this.#remote.config.name} ${id} ${family}`)}`;
    const known = this.#services.get(name);
    const reason = !serviceName.test(name)
      ? 'Kubernetes allows only a-z, 0-9 and "-" in the name of a Service; use `rename`'
      : family === 0
        ? `Kubernetes sends calls only to IP addresses, and it has the host name ${address}`
        : known && whyOnlyRead(known);
    if (reason !== undefined) return { id: sliceName, reason };
    // A Service finds the ports of its slices by their names.
    const [only, second] = known?.spec.ports ?? [];
    const usable = endpoints.filter((each) => each.address === address);
    const isRenamed =
      only !== undefined && second === undefined && !usable.some((each) => portName(each.name) === only.name);
    const ports = usable.map((each, i) => ({
      name: isRenamed && i === 0 ? only.name : portName(each.name),
      port: each.port,
      protocol: each.protocol === 'udp' ? 'UDP' : 'TCP',
      appProtocol: ['tcp', 'udp'].includes(each.protocol) ? '' : each.protocol.replace(/[^a-z0-9]/g, '-'),
    }));
    const labels = { [serviceLabel]: name, [syncKey]: this.#remote.config.name, [clusterKey]: this.#remote.cluster };
    return copyOf({
      metadata: { name: sliceName, labels, annotations: { [idAnnotation]: id } },
      addressType: `IPv${family}`,
      ports,
      // `serving` follows `ready`. Otherwise kube-proxy would call a drained instance if none is ready.
      endpoints: [{ addresses: [address], conditions: { ready: status === 'up' }, zone }],
    });
  }

  async write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const firsts = new Map(copies.map((copy) => [copy.service, copy]));
    const hindrances = new Map(
      await mapConcurrently(
        [...firsts],
        async ([name, copy]) => [name, await refusal(this.#prepare(copy, signal))] as const,
      ),
    );
    const results = await mapConcurrently(copies, async (copy) => {
      const reason = hindrances.get(copy.service) ?? (await refusal(this.#put(copy, signal)));
      return reason === undefined ? [] : [{ copy, reason }];
    });
    return results.flat();
  }

  async remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    await mapConcurrently(copies, async ({ id }) => {
      await this.#delete(`${slicesPath(this.#remote)}/${id}`, signal);
      this.#versions.delete(id);
    });
    return [];
  }

  /** Deletes the sync's Services. Empty ones are kept until now, because a recreated one gets a new address. */
  async clear(signal: AbortSignal): Promise<void> {
    const own = [...this.#services.values()].filter(
      (each) => each.metadata.labels[syncKey] === this.#remote.config.name && whyOnlyRead(each) === undefined,
    );
    await mapConcurrently(own, ({ metadata }) =>
      this.#delete(`${servicesPath(this.#remote)}/${metadata.name}`, signal),
    );
  }

  /** Reads or creates the Service. Resolves to the reason why it must not get copies, if any. */
  async #prepare({ content, service: name }: Copy, signal: AbortSignal): Promise<string | undefined> {
    const { config, http } = this.#remote;
    const path = servicesPath(this.#remote);
    const found = await http.json({ path: `${path}/${name}`, signal }, service).catch(unlessStatus(404));
    if (found !== undefined) return whyOnlyRead(found.value);
    const metadata = { name, labels: { 'app.kubernetes.io/managed-by': manager, [syncKey]: config.name } };
    const { ports } = JSON.parse(content) as Slice;
    const body = { apiVersion: 'v1', kind: 'Service', metadata, spec: { ports } };
    this.#services.set(name, (await http.json({ method: 'POST', path, body, signal }, service)).value);
    return undefined;
  }

  async #put({ content, id }: Copy, signal: AbortSignal): Promise<undefined> {
    const { http } = this.#remote;
    const path = slicesPath(this.#remote);
    const slice = JSON.parse(content) as Slice;
    const object = { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', ...slice };
    const resourceVersion = this.#versions.get(id);
    const body = { ...object, metadata: { ...slice.metadata, resourceVersion } };
    const changed =
      resourceVersion === undefined
        ? undefined
        : await http
            .json({ method: 'PUT', path: `${path}/${id}`, body, signal }, endpointSlice)
            .catch(unlessStatus(404));
    const { value } = changed ?? (await http.json({ method: 'POST', path, body: object, signal }, endpointSlice));
    this.#versions.set(id, value.metadata.resourceVersion);
    return undefined;
  }

  async #delete(path: string, signal: AbortSignal): Promise<void> {
    await this.#remote.http.json({ method: 'DELETE', path, signal }, anything).catch(unlessStatus(404));
  }
}

/** Other errors, such as a slice that has changed meanwhile, make the sync read everything again. */
function refusal(change: Promise<string | undefined>): Promise<string | undefined> {
  return change.catch((error: unknown) => {
    if (error instanceof StatusError && error.status === 422) return `Kubernetes refuses it: ${error.detail}`;
    throw error;
  });
}

function whyOnlyRead({ spec }: Service): string | undefined {
  if (spec.type === 'ExternalName') return 'the Service is of the type ExternalName, which has no endpoints';
  if (Object.keys(spec.selector).length === 0) return undefined;
  return 'the Service has a selector, so it is only read; remove the selector, or `rename` the service';
}

/** Normalises a slice, so that the written and the returned form compare as equal. */
function copyOf({ addressType, endpoints, metadata, ports }: Slice): Copy {
  const { annotations, labels, name } = metadata;
  const [service = '', cluster = ''] = [labels[serviceLabel], labels[clusterKey]];
  const content = JSON.stringify({
    metadata: {
      name,
      labels: { [serviceLabel]: service, [managerLabel]: manager, [syncKey]: labels[syncKey], [clusterKey]: cluster },
      annotations: { [idAnnotation]: annotations[idAnnotation] },
    },
    addressType,
    ports: ports.map((each) => ({
      name: each.name,
      port: each.port,
      protocol: each.protocol,
      appProtocol: each.appProtocol || undefined,
    })),
    endpoints: endpoints.map(({ addresses, conditions, zone }) => {
      const ready = conditions?.ready !== false;
      return { addresses, conditions: { ready, serving: ready }, zone: zone || undefined };
    }),
  });
  const isCallable = endpoints.some(({ conditions }) => conditions?.ready !== false);
  return { service, id: name, isCallable, content, ...(cluster && { cluster }) };
}

function portName(endpoint: string): string {
  return endpoint.replaceAll('.', '-');
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}
