import { originOf } from '../../../domain/instances/copy-marks.ts';
import { sourceFields } from '../../../domain/instances/registration-source.ts';
import type { Addressed } from '../../../domain/routing/shared-addresses.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import type { TimeSlices } from '../../../base/time-slices.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { metaOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { serviceTarget } from '../../auth/permissions.ts';
import type { Removal } from './parse-restore.ts';

export interface RemovedInstance extends Removal {
  /** Its last encoded InstanceView. */
  readonly view: Uint8Array;
}

interface Holder {
  readonly name: InstanceName;
  readonly owner: Addressed['owner'];
}

const pageSize = 500;

/** Finds the instances, in all namespaces, that have taken over the addresses of removed ones. */
export class AddressHolders {
  readonly #replica: Pick<Replica, 'state'>;
  readonly #slices: TimeSlices;
  readonly #byAddress = new Map<string, Holder[]>();

  constructor(replica: Pick<Replica, 'state'>, slices: TimeSlices) {
    this.#replica = replica;
    this.#slices = slices;
  }

  /** There is no index by address, so this reads all instances, in time slices. */
  async scan(removed: readonly RemovedInstance[]): Promise<void> {
    for (const address of removed.flatMap(({ view }) => addressesOf(view))) this.#byAddress.set(address, []);
    if (this.#byAddress.size === 0) return;
    const firstRevision = Math.min(...removed.map(({ revision }) => revision));
    const affected = new Set(removed.map(({ name }) => serviceTarget(name)));
    for (const { namespace, service } of this.#services()) {
      const fromRevision = affected.has(serviceTarget({ namespace, service })) ? 0 : firstRevision;
      const readPage = (afterId: string): string | undefined => {
        const page = this.#replica.state.views(namespace, service, afterId, pageSize, apiLimits.pageBytesMax);
        for (const view of page.views) if (metaOf(view).modifyRevision >= fromRevision) this.add(view);
        return page.more ? page.lastId : undefined;
      };
      for (let next: string | undefined = ''; next !== undefined;) {
        const afterId: string = next;
        next = await this.#slices.run(() => readPage(afterId));
      }
    }
  }

  add(view: Uint8Array): void {
    const decoded = rollcall.v1.InstanceView.decode(view);
    const { spec } = decoded;
    const name = { namespace: spec?.namespace || 'default', service: spec?.service ?? '', id: spec?.id ?? '' };
    for (const address of addressesIn(spec)) this.#byAddress.get(address)?.push({ name, owner: ownerOf(decoded) });
  }

  /** One process may offer several services or roles on one port, so these count only if they came later. */
  async successorOf({ name, revision, view }: RemovedInstance): Promise<InstanceName | undefined> {
    const own = ownerOf(rollcall.v1.InstanceView.decode(view));
    for (const address of addressesOf(view)) {
      for (const { name: holder, owner } of this.#byAddress.get(address) ?? []) {
        // The restored instance would hide that of another owner.
        if (serviceTarget(holder) === serviceTarget(name) && owner !== own) return holder;
        if (!(await this.#slices.run(() => this.#heldBefore(revision, holder, address)))) return holder;
      }
    }
    return undefined;
  }

  /** False if a bounded search cannot tell. */
  #heldBefore(revision: number, { id, namespace, service }: InstanceName, address: string): boolean {
    const { state } = this.#replica;
    if (revision <= state.historyFloor || revision > state.position.revision) return false;
    let left: number = apiLimits.discoverScanViewsMax;
    for (const { before, name } of state.changes(namespace, service, revision - 1, state.position.revision)) {
      if (name.id === id) return before !== undefined && addressesOf(before).includes(address);
      if (--left === 0) return false;
    }
    return true;
  }

  /** The state may change between two steps. */
  *#services(): Generator<ServiceName, void, undefined> {
    const nextNamespace = (after: string): string | undefined =>
      this.#replica.state.namespaces('', after, 1).namespaces[0]?.namespace;
    for (let namespace = nextNamespace(''); namespace !== undefined; namespace = nextNamespace(namespace)) {
      for (let after = '', more = true; more;) {
        const page = this.#replica.state.services(namespace, '', after, pageSize);
        yield* page.services;
        after = page.services.at(-1)?.service ?? '';
        ({ more } = page);
      }
    }
  }
}

function ownerOf({ meta, spec }: rollcall.v1.InstanceView.$Properties): Addressed['owner'] {
  const isCopy = originOf(spec?.metadata ?? {}) !== undefined;
  return sourceFields({ consul: spec?.consul ?? '', isCopy, leaseId: meta?.leaseId ?? 0, weight: 0 }).owner;
}

function addressesOf(view: Uint8Array): readonly string[] {
  return addressesIn(rollcall.v1.InstanceView.decode(view).spec);
}

/** Services without a port may share a machine. */
function addressesIn(spec: rollcall.v1.InstanceView['spec']): readonly string[] {
  return (spec?.endpoints ?? []).flatMap(({ address, port }) => (port ? `${address?.toLowerCase()} ${port}` : []));
}
