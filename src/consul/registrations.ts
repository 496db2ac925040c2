import { serviceTarget } from '../api/allowed-commands.ts';
import { needFeature } from '../api/caught-up.ts';
import { checkSpec } from '../api/parse-spec.ts';
import type { TrafficApi } from '../api/traffic-types.ts';
import type { Caller, RegistryApi } from '../api/types.ts';
import type { Access } from '../auth/access.ts';
import type { Clock } from '../base/clock.ts';
import { RollcallError } from '../base/errors.ts';
import { rollcall } from '../gen/rollcall.js';
import type { Replica } from '../replica/types.ts';
import type { InstanceName } from '../state-machine/types.ts';
import { following } from './aliases.ts';
import { Fields } from './body.ts';
import type { DefinedCheck } from './check-definition.ts';
import { BadRequest } from './parameters.ts';
import { type Registered, RegisteredInstances } from './registered.ts';
import {
  checksIn,
  type Definition,
  type FormerRegistration,
  type Registration,
  type Spec,
  specOf,
  withChecks,
} from './registration.ts';
import { repeated } from './repeated.ts';
import { nodeService, type Status, type Written, type WrittenNode, writtenIn } from './written.ts';

export interface RegistrationsOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly registry: Pick<RegistryApi, 'register' | 'update' | 'deregister'>;
  readonly replica: Replica;
  readonly traffic: Pick<TrafficApi, 'reportHealth'>;
}

/** Who calls, and on which node it is. */
export interface AgentCaller {
  readonly caller: Caller;
  readonly namespace: string;
  readonly node: string;
  /** The address that it calls from. */
  readonly address: string;
  readonly signal: AbortSignal;
}

type Calling = Pick<AgentCaller, 'caller' | 'signal'>;

/** A registration that is being changed. */
export interface Changing extends Pick<Registration, 'written'> {
  readonly checks: readonly DefinedCheck[];
}

interface Changeable extends Changing {
  /** Since its last change. */
  readonly ageMs: number;
}

interface Present extends FormerRegistration {
  readonly incarnation: number;
  readonly modifyRevision: number;
  readonly modifyTimeMs: number;
  readonly isPersistent: boolean;
}

/** Something else has changed the instance meanwhile: read it again. */
const meanwhile: ReadonlySet<string> = new Set([
  'ALREADY_REGISTERED',
  'CHANGED_MEANWHILE',
  'SUPERSEDED',
  'UNKNOWN_INSTANCE',
]);
/** What a check says besides its status is written this often. */
const outputEveryMs = 60_000;

/** There is none with this id. */
export class Unknown extends Error {}

/**
 * Registrations by clients of Consul. Each is a persistent instance: these programs trust that a registration stays
 * until they remove it, and many never register again.
 */
export class Registrations {
  readonly #options: RegistrationsOptions;
  readonly registered: RegisteredInstances;

  constructor(options: RegistrationsOptions) {
    this.#options = options;
    this.registered = new RegisteredInstances(options.replica, options.clock);
  }

  /** Nothing is written if the same is there already. */
  async register(definition: Definition, { caller, signal }: Calling): Promise<void> {
    const { registry, replica } = this.#options;
    await needFeature(replica, 'service', 'several-checks');
    const asked = specOf(definition, undefined);
    const name = nameOf(asked);
    this.#checkRight(name, caller);
    await this.registered.whole(signal);
    const nodeMaintenance = this.#nodeRecord(name.namespace, definition.node.name)?.nodeMaintenance;
    await this.#untilDone(async () => {
      const present = this.#present(name);
      const spec = checked(specOf({ ...definition, nodeMaintenance }, present));
      if (present?.isPersistent !== true) {
        const ifIncarnation = present?.incarnation ?? 0;
        const condition = { ifAbsent: present === undefined, ifIncarnation, requestId: '' };
        await registry.register({ spec, lifetime: { kind: 'persistent' }, ...condition }, caller);
      } else {
        await this.#update(present, spec, caller);
      }
    });
    const { node } = definition;
    for (const other of this.registered.withId(name.namespace, idOf(definition))) {
      const isSame = other.name.service === name.service && other.name.id === name.id;
      if (other.node === node.name && !isSame) await this.remove(other.name, caller);
    }
    // This member may not have applied it yet.
    if (asked.consul?.includes('"alias":') === true) await this.caughtUp(signal);
    await this.#follow({ id: idOf(definition), node: node.name }, name.namespace, { caller, signal });
  }

  /** @throws Unknown */
  async deregister(id: string, by: AgentCaller): Promise<void> {
    const { name, node } = await this.withId(id, by);
    await this.remove(name, by.caller);
    await this.#follow({ id, node }, name.namespace, by);
  }

  /** What the owner says of one check. @throws Unknown */
  async setStatus(checkId: string, status: Status, output: string, by: AgentCaller): Promise<void> {
    const { id, name, node } = await this.withCheck(checkId, by);
    let isTtl = false;
    await this.change(name, by.caller, ({ ageMs, checks, written: all }) => {
      const check = checks.find(({ written }) => written.id === checkId)?.written;
      isTtl = check?.type === 'ttl';
      if (check === undefined) throw new Unknown(`Unknown check ID ${JSON.stringify(checkId)}`);
      if (check.status === undefined) throw new BadRequest(`The members run the check ${JSON.stringify(checkId)}`);
      const isSame = check.status === status && (check.output ?? '') === output;
      // A text that changes with each report would be a write each time.
      const isEarly = check.status === status && (check.output ?? '') !== '' && ageMs < outputEveryMs;
      if (isSame || isEarly) return { checks, written: all };
      const written = { ...check, status, output };
      return { written: all, checks: checks.map((each) => (each.written === check ? { ...each, written } : each)) };
    });
    await this.#follow({ id, node }, name.namespace, by);
    const { clock, traffic } = this.#options;
    if (isTtl) await repeated(() => traffic.reportHealth({ name, failing: false, incarnation: 0 }, by.caller), clock);
  }

  /** Undefined reason: it is over. @throws Unknown */
  async setMaintenance(id: string, reason: string | undefined, by: AgentCaller): Promise<void> {
    const { name, node } = await this.withId(id, by);
    await this.change(name, by.caller, ({ checks, written }) => ({
      checks,
      written: { ...written, maintenance: reason },
    }));
    await this.#follow({ id, node }, name.namespace, by);
  }

  /** The same for a node with all that is registered on it, now and as long as it lasts. */
  async setNodeMaintenance(node: WrittenNode, reason: string | undefined, by: AgentCaller): Promise<void> {
    await this.registerNode(node, by);
    await this.caughtUp(by.signal);
    for (const { name } of this.registered.onNode(by.namespace, node.name)) {
      await this.change(name, by.caller, ({ checks, written }) => ({
        checks,
        written: { ...written, nodeMaintenance: reason },
      }));
    }
  }

  /** The record of a node itself. Returns its name. */
  async registerNode(
    node: WrittenNode,
    by: Pick<AgentCaller, 'caller' | 'namespace' | 'signal'>,
  ): Promise<InstanceName> {
    const fields = new Fields({ Name: nodeService, ID: node.name }, '');
    const { namespace } = by;
    const definition = { fields, namespace, node, isOfAgent: false, replacesChecks: false };
    await this.register(definition, by);
    return nameOf(specOf(definition, undefined));
  }

  /** Everything that was registered before the call is known. */
  async caughtUp(signal: AbortSignal): Promise<void> {
    const { clock, replica } = this.#options;
    await repeated(() => replica.readBarrier(), clock);
    await this.registered.whole(signal);
  }

  withId(id: string, by: AgentCaller): Promise<Registered> {
    return this.#one(`service ID ${JSON.stringify(id)}`, by, () => this.registered.withId(by.namespace, id));
  }

  withCheck(id: string, by: AgentCaller): Promise<Registered> {
    return this.#one(`check ID ${JSON.stringify(id)}`, by, () => this.registered.withCheck(by.namespace, id));
  }

  /** That of the caller, or else the only one. */
  async #one(what: string, by: AgentCaller, find: () => readonly Registered[]): Promise<Registered> {
    await this.registered.whole(by.signal);
    // Another member may have registered it a moment ago.
    if (find().length === 0) await this.caughtUp(by.signal);
    const all = find();
    const own = all.filter(({ address, node }) => node === by.node || address === by.address);
    const [found, other] = own.length > 0 ? own : all;
    if (found === undefined) throw new Unknown(`Unknown ${what}: nothing is registered with it`);
    if (other === undefined) return found;
    throw new BadRequest(
      `Several machines have registered ${what}, and the address of the caller does not say which one is meant: ` +
        'nothing was changed. Give each of them an id of its own',
    );
  }

  async change(name: InstanceName, caller: Caller, to: (present: Changeable) => Changing): Promise<void> {
    this.#checkRight(name, caller);
    await this.#untilDone(async () => {
      const present = this.#present(name);
      if (present === undefined) throw new Unknown('The instance was removed meanwhile');
      const ageMs = this.#options.clock.wallMs() - present.modifyTimeMs;
      const known = { written: present.written, checks: checksIn(present.spec, present.written) };
      const { checks, written } = to({ ...known, ageMs });
      await this.#update(present, checked(withChecks({ spec: present.spec, written }, checks)), caller);
    });
  }

  async #update(present: Present, spec: ReturnType<typeof checkSpec>, caller: Caller): Promise<void> {
    const { incarnation, modifyRevision: ifModifyRevision } = present;
    if (Buffer.compare(checked(present.spec).bytes, spec.bytes) === 0) return;
    await this.#options.registry.update({ spec, incarnation, ifModifyRevision, requestId: '' }, caller);
  }

  async remove({ id, namespace, service }: InstanceName, caller: Caller): Promise<void> {
    const { clock, registry } = this.#options;
    const order = { name: { namespace, service, id }, incarnation: 0, requestId: '', reason: '' };
    await repeated(() => registry.deregister(order, caller), clock);
  }

  /** Checks on its node that follow a service get its status, and those of the service that of others. */
  async #follow({ id, node }: Pick<Registered, 'id' | 'node'>, namespace: string, by: Calling): Promise<void> {
    const isFollowed = (): boolean => this.registered.onNode(namespace, node).some(({ aliases }) => aliases.length > 0);
    if (!isFollowed()) return;
    await this.caughtUp(by.signal);
    const onNode = this.registered.onNode(namespace, node);
    const targetOf = (wanted: string): FormerRegistration | undefined => {
      const target = onNode.find((each) => each.id === wanted);
      return target && this.#present(target.name);
    };
    for (const { aliases, id: own, name } of onNode) {
      for (const alias of own === id ? aliases : aliases.filter((each) => each === id)) {
        const follow = ({ checks, written }: Changing): Changing => ({
          written,
          checks: following(checks, alias, targetOf(alias)),
        });
        await this.change(name, by.caller, follow).catch((error: unknown) => {
          // Another program may have registered it.
          if (!(error instanceof RollcallError && error.code === 'PERMISSION_DENIED')) throw error;
        });
      }
    }
  }

  /** A change that turns out to be none needs it too. */
  #checkRight(name: InstanceName, caller: Caller): void {
    this.#options.access.check('Register', caller, () => [serviceTarget(name)]);
  }

  /** Reads what is there each time. */
  #untilDone(change: () => Promise<void>): Promise<void> {
    const { clock, replica } = this.#options;
    let isFirst = true;
    return repeated(
      async () => {
        if (!isFirst) await replica.readBarrier();
        isFirst = false;
        await change();
      },
      clock,
      meanwhile,
    );
  }

  #nodeRecord(namespace: string, node: string): Written | undefined {
    const record = this.registered.onNode(namespace, node).find(({ name }) => name.service === nodeService);
    return record && this.#present(record.name)?.written;
  }

  #present({ id, namespace, service }: InstanceName): Present | undefined {
    const view = this.#options.replica.state.view(namespace, service, id);
    if (view === undefined) return undefined;
    const instance = rollcall.v1.InstanceView.decode(view);
    const { meta, spec } = instance;
    const written = writtenIn(instance) ?? { id, node: { name: '', address: '' }, checks: [] };
    return {
      spec: spec ?? {},
      written,
      incarnation: Number(meta?.incarnation ?? 0),
      modifyRevision: Number(meta?.modifyRevision ?? 0),
      modifyTimeMs: Number(meta?.modifyTimeMs ?? 0),
      isPersistent: Number(meta?.leaseId ?? 0) === 0,
    };
  }
}

function checked(spec: Spec): ReturnType<typeof checkSpec> {
  return checkSpec(rollcall.v1.InstanceSpec.encode(spec).finish(), 'service', { isPortless: true });
}

function nameOf({ id, namespace, service }: Spec): InstanceName {
  return { namespace: namespace ?? '', service: service ?? '', id: id ?? '' };
}

function idOf({ fields }: Definition): string {
  return fields.text('ID') || fields.text('Name') || fields.text('Service');
}
