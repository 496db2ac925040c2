// The EndpointSlices of one sync. Linkerd counts no references: it drops an address and port when any slice stops
// serving them, although another slice still does. So each address and port has one slice, whichever id it has.
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import type { Endpoint } from '../../../client/types.ts';
import { clusterKey, syncKey } from '../../../domain/instances/copy-marks.ts';
import { addressKeyOf } from '../../../domain/routing/shared-addresses.ts';
import type { Copy, RejectedCopy } from '../../connector.ts';
import { type EndpointSlice, manager, managerLabel, serviceLabel } from './kubernetes-objects.ts';
import { transportOf } from './kubernetes-ports.ts';

/** A slice as the sync writes it. */
export type Slice = Omit<EndpointSlice, 'metadata'> & {
  readonly metadata: Omit<EndpointSlice['metadata'], 'resourceVersion'>;
};

const idAnnotation = 'rollcall-id';
/** On a slice that is still named by its instance's id: the name that it will get. */
const nextNameAnnotation = 'rollcall-next-name';

/** What the API server has of this sync's slices. */
export class OwnSlices {
  readonly #sync: string;
  #byName = new Map<string, EndpointSlice>();
  /** The names of slices that are named by id, by their next name. */
  readonly #formerNames = new Map<string, string>();
  /** Values of `servedBy` that a slice has stopped serving. */
  readonly #withdrawn = new Set<string>();

  constructor(sync: string) {
    this.#sync = sync;
  }

  get all(): readonly EndpointSlice[] {
    return [...this.#byName.values()];
  }

  get(name: string): EndpointSlice | undefined {
    return this.#byName.get(name);
  }

  replaceAll(slices: readonly EndpointSlice[]): void {
    const listed = new Map(slices.map((each) => [each.metadata.name, each]));
    for (const name of this.#byName.keys()) this.set(name, listed.get(name));
    this.#byName = listed;
    this.#formerNames.clear();
    for (const { annotations, name } of slices.map(({ metadata }) => metadata)) {
      const next = annotations[nextNameAnnotation];
      if (next !== undefined) this.#formerNames.set(next, name);
    }
  }

  /** @param slice Undefined: it is deleted. */
  set(name: string, slice: EndpointSlice | undefined): void {
    const served = servedBy(slice);
    for (const each of servedBy(this.get(name))) if (!served.includes(each)) this.#withdrawn.add(each);
    if (slice === undefined) this.#byName.delete(name);
    else this.#byName.set(name, slice);
  }

  /**
   * Earlier versions named slices by id. A rename is a creation and a deletion, and Linkerd would lose the address
   * in either order. So such a slice keeps its name until it is no longer ready.
   */
  identify(service: string, id: string, main: Endpoint): Pick<Slice['metadata'], 'annotations' | 'name'> {
    const nameBy = (key: string): string => `${service}-rollcall-${hashOf(`${this.#sync} ${key}`)}`;
    const name = nameBy(`${addressKeyOf(main)} ${transportOf(main.protocol)}`);
    const former = this.get(this.#formerNames.get(name) ?? nameBy(`${id} ${isIP(main.address)}`));
    const isKept =
      former !== undefined &&
      !this.#byName.has(name) &&
      (former.metadata.annotations[nextNameAnnotation] ?? name) === name &&
      servedBy(former).includes(`${service} ${addressKeyOf(main)}`);
    if (!isKept) return { name, annotations: { [idAnnotation]: id } };
    this.#formerNames.set(name, former.metadata.name);
    return { name: former.metadata.name, annotations: { [idAnnotation]: id, [nextNameAnnotation]: name } };
  }

  /**
   * Instances may still share a further port, such as that of their metrics. `rewrite` gets the slices that serve what
   * another slice has withdrawn. If it fails, it gets them again next time.
   */
  async restoreShared(rewrite: (copies: readonly Copy[]) => Promise<readonly RejectedCopy[]>): Promise<void> {
    if (this.#withdrawn.size === 0) return;
    const services = new Set(Array.from(this.#withdrawn, (each) => each.split(' ')[0]));
    const isAffected = (slice: Slice): boolean =>
      services.has(serviceOf(slice)) && servedBy(slice).some((each) => this.#withdrawn.has(each));
    const rejected = await rewrite(this.all.filter(isAffected).map(copyOf));
    this.#withdrawn.clear();
    for (const each of rejected.flatMap(({ copy }) => servedBy(sliceIn(copy)))) this.#withdrawn.add(each);
  }
}

/** The service, address and port of each ready endpoint. */
function servedBy(slice: Slice | undefined): readonly string[] {
  if (slice === undefined) return [];
  return readyAddresses(slice)
    .flatMap((address) => slice.ports.map(({ port }) => addressKeyOf({ address, port: port ?? 0 })))
    .map((key) => `${serviceOf(slice)} ${key}`);
}

function readyAddresses({ endpoints }: Slice): readonly string[] {
  return endpoints.flatMap(({ addresses, conditions }) => (conditions?.ready === false ? [] : addresses));
}

export function shareAddress(slices: readonly Slice[]): boolean {
  const addresses = slices.flatMap(readyAddresses);
  return new Set(addresses).size < addresses.length;
}

export function serviceOf({ metadata }: Slice): string {
  return metadata.labels[serviceLabel] ?? '';
}

export function sliceIn({ content }: Copy): Slice {
  return JSON.parse(content) as Slice;
}

/** Normalises a slice, so that the written and the returned form compare as equal. */
export function copyOf({ addressType, endpoints, metadata, ports }: Slice): Copy {
  const { annotations, labels, name } = metadata;
  const [service = '', cluster = '', original] = [labels[serviceLabel], labels[clusterKey], annotations[idAnnotation]];
  const content = JSON.stringify({
    metadata: {
      name,
      labels: { [serviceLabel]: service, [managerLabel]: manager, [syncKey]: labels[syncKey], [clusterKey]: cluster },
      annotations: { [idAnnotation]: original, [nextNameAnnotation]: annotations[nextNameAnnotation] },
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
  return { service, id: name, isCallable, content, ...(cluster && { cluster }), ...(original && { original }) };
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}
