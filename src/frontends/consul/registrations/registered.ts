import { nodeService } from '../../../base/instances/placed-id.ts';
import type { Clock } from '../../../base/clock.ts';
import { untilCalled } from '../../../base/until-called.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { type InstanceReader, StateFollower } from '../../../registry/health/state-follower.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { FormerRegistration } from './registration.ts';
import { hasConsulFields, type StoredNode, consulFieldsOf } from './consul-fields.ts';

/** The index entry of a registration. */
export interface Registered {
  readonly name: InstanceName;
  /** The Consul service id. */
  readonly id: string;
  readonly node: string;
  readonly nodeAddress: string;
  /** The instance's address. */
  readonly address: string;
  readonly checkIds: readonly string[];
  /** The service ids that its alias checks follow. */
  readonly aliases: readonly string[];
  readonly nodeMaintenance: string | undefined;
  /** Set if this registration is the record of its node. */
  readonly record?: StoredNode;
}

export function registeredOf(name: InstanceName, { spec, written }: FormerRegistration): Registered {
  return {
    name,
    id: written.id,
    node: written.node.name,
    nodeAddress: written.node.address,
    address: spec.endpoints?.[0]?.address ?? '',
    checkIds: written.checks.map(({ id }) => id),
    aliases: written.checks.flatMap(({ alias }) => alias ?? []),
    nodeMaintenance: written.nodeMaintenance,
    // Permissions for this service are permissions for nodes.
    ...(name.service === nodeService ? { record: written.node } : {}),
  };
}

const indexes = new WeakMap<Replica, RegisteredInstances>();

/** The one index of a member. It is built at its first use, since most clusters have no Consul clients. */
export function registeredIn(replica: Replica, clock: Clock): RegisteredInstances {
  const index = indexes.get(replica) ?? new RegisteredInstances(replica, clock);
  indexes.set(replica, index);
  return index;
}

/** Indexes Consul registrations by service id, check id and node, since requests name those and not the service. */
export class RegisteredInstances implements InstanceReader {
  /** By namespace, service and id of Rollcall. */
  readonly #all = new Map<string, Registered>();
  readonly #byId = new Map<string, Set<Registered>>();
  readonly #byCheck = new Map<string, Set<Registered>>();
  readonly #byNode = new Map<string, Set<Registered>>();
  readonly #byLowerCaseNode = new Map<string, Set<Registered>>();
  readonly #byNodeAddress = new Map<string, Set<Registered>>();
  readonly #byAlias = new Map<string, Set<Registered>>();
  readonly #listeners: ((changed: Registered) => void)[] = [];
  readonly #records = new Map<string, Registered>();
  #found = new Set<string>();
  #isWhole = false;
  readonly #waiting = new Set<() => void>();

  constructor(replica: Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>, clock: Clock) {
    new StateFollower({ replica, clock, readers: [this], isOfInterest: hasConsulFields }).read();
  }

  get isWhole(): boolean {
    return this.#isWhole;
  }

  /** Resolves once the index covers the whole applied state. */
  async whole(signal: AbortSignal): Promise<void> {
    while (!this.#isWhole) {
      await untilCalled<void>((listener) => {
        this.#waiting.add(listener);
        return () => this.#waiting.delete(listener);
      }, signal);
    }
  }

  withId(namespace: string, id: string): readonly Registered[] {
    return [...(this.#byId.get(keyOf(namespace, id)) ?? [])];
  }

  withIdOnNode(namespace: string, node: string, id: string): readonly Registered[] {
    // A fleet may use one id on every node, or one node for every id.
    const [byId, byNode] = [this.#byId.get(keyOf(namespace, id)), this.#byNode.get(keyOf(namespace, node))];
    if (byId === undefined || byNode === undefined) return [];
    return [...(byId.size < byNode.size ? byId : byNode)].filter((each) => each.id === id && each.node === node);
  }

  /** The registrations of a node that have an alias check of this service id. */
  withAliasOf(namespace: string, node: string, id: string): readonly Registered[] {
    return [...(this.#byAlias.get(JSON.stringify([namespace, node, id])) ?? [])];
  }

  withAliases(): readonly Registered[] {
    return [...this.#byAlias.values()].flatMap((set) => [...set]);
  }

  /** Calls the listener for each registration that is added, changed or removed. */
  onChange(listener: (changed: Registered) => void): void {
    this.#listeners.push(listener);
  }

  withCheck(namespace: string, checkId: string): readonly Registered[] {
    return [...(this.#byCheck.get(keyOf(namespace, checkId)) ?? [])];
  }

  onNode(namespace: string, node: string): readonly Registered[] {
    return [...(this.#byNode.get(keyOf(namespace, node)) ?? [])];
  }

  recordOf(namespace: string, node: string): StoredNode | undefined {
    return this.#records.get(keyOf(namespace, node))?.record;
  }

  /** Ignores case, as DNS does. */
  nodeNamed(namespace: string, name: string): StoredNode | undefined {
    const [first] = this.#byLowerCaseNode.get(keyOf(namespace, name.toLowerCase())) ?? [];
    return first && (this.recordOf(namespace, first.node) ?? { name: first.node, address: first.nodeAddress });
  }

  nodesAt(namespace: string, address: string): readonly StoredNode[] {
    const names = new Set(Array.from(this.#byNodeAddress.get(keyOf(namespace, address)) ?? [], ({ node }) => node));
    const nodes = Array.from(names, (name) => this.recordOf(namespace, name) ?? { name, address });
    return nodes.filter((node) => node.address === address);
  }

  /** One registration of each node. */
  nodes(namespace: string): readonly Registered[] {
    return [...this.#byNode].flatMap(([key, [first]]) =>
      first !== undefined && key.startsWith(keyOf(namespace, '')) ? [first] : [],
    );
  }

  put(name: InstanceName, view: Uint8Array): void {
    const spec = rollcall.v1.InstanceSpec.decode(specOf(view));
    const written = consulFieldsOf({ spec });
    this.gone(name);
    if (written === undefined) return;
    const key = keyOf(name.namespace, `${name.service}/${name.id}`);
    const registered = registeredOf(name, { spec, written });
    this.#all.set(key, registered);
    if (registered.record !== undefined) this.#records.set(keyOf(name.namespace, registered.node), registered);
    if (!this.#isWhole) this.#found.add(key);
    for (const [index, text] of this.#places(registered)) {
      const set = index.get(text) ?? new Set();
      index.set(text, set.add(registered));
    }
    for (const listener of this.#listeners) listener(registered);
  }

  gone(name: InstanceName): void {
    if (this.#all.size === 0) return;
    const key = keyOf(name.namespace, `${name.service}/${name.id}`);
    const registered = this.#all.get(key);
    if (registered === undefined) return;
    this.#all.delete(key);
    const place = keyOf(name.namespace, registered.node);
    if (this.#records.get(place) === registered) this.#records.delete(place);
    for (const [index, text] of this.#places(registered)) {
      const set = index.get(text);
      set?.delete(registered);
      if (set?.size === 0) index.delete(text);
    }
    for (const listener of this.#listeners) listener(registered);
  }

  rereads(): void {
    this.#isWhole = false;
    this.#found = new Set();
  }

  hasReread(): void {
    for (const [key, { name }] of this.#all) if (!this.#found.has(key)) this.gone(name);
    this.#found = new Set();
    this.#isWhole = true;
    for (const listener of this.#waiting) listener();
  }

  *#places({ aliases, checkIds, id, name: { namespace }, node, nodeAddress }: Registered) {
    yield [this.#byId, keyOf(namespace, id)] as const;
    yield [this.#byNode, keyOf(namespace, node)] as const;
    yield [this.#byLowerCaseNode, keyOf(namespace, node.toLowerCase())] as const;
    yield [this.#byNodeAddress, keyOf(namespace, nodeAddress)] as const;
    for (const alias of aliases) yield [this.#byAlias, JSON.stringify([namespace, node, alias])] as const;
    for (const check of new Set(checkIds)) yield [this.#byCheck, keyOf(namespace, check)] as const;
  }
}

/** No namespace has a slash. */
function keyOf(namespace: string, name: string): string {
  return `${namespace}/${name}`;
}
