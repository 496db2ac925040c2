import { serviceTarget } from '../../../registry/api/allowed-commands.ts';
import { checkSpec } from '../../../registry/api/registry/parse-spec.ts';
import { printedName } from '../../../registry/api/rejection.ts';
import type { Caller } from '../../../registry/api/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { commandLimits } from '../../../core/state-machine/codecs/command-shapes.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { InstanceChange, InstanceName } from '../../../core/state-machine/types.ts';
import { specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { TooLarge } from '../body.ts';
import type { DefinedCheck } from './check-definition.ts';
import { type Registered, type RegisteredInstances, registeredOf } from './registered.ts';
import { checksIn, type FormerRegistration, type Registration, type Spec, withChecks } from './registration.ts';
import { type Instance, consulFieldsOf } from './consul-fields.ts';

export interface DraftOptions {
  readonly access: Access;
  readonly caller: Caller;
  readonly namespace: string;
  readonly registered: RegisteredInstances;
  readonly state: Registry;
}

export type DraftInstance = FormerRegistration & Pick<Instance, 'condition' | 'meta'>;

/** The editable parts of a registration. */
export interface Editable extends Pick<Registration, 'written'> {
  readonly checks: readonly DefinedCheck[];
}

interface Entry {
  readonly name: InstanceName;
  readonly stored: DraftInstance | undefined;
  readonly storedSpec: Uint8Array | undefined;
  /** Undefined if the instance does not exist after the edits. */
  current: DraftInstance | undefined;
  currentSpec: Uint8Array | undefined;
}

/** Edits of registrations, on top of the applied state. Create, edit and read it within one turn of the event loop. */
export class RegistrationDraft {
  readonly options: DraftOptions;
  /** Every instance that was read: each becomes a condition of the command. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  constructor(options: DraftOptions) {
    this.options = options;
  }

  /** Work on a whole node continues in another command once this is true. */
  get isFull(): boolean {
    return this.#entries.size >= commandLimits.itemsMax / 4 || this.#bytes >= commandLimits.specBytesMax / 2;
  }

  get(name: InstanceName): DraftInstance | undefined {
    return this.#entry(name).current;
  }

  /** The registrations of a node with this Consul id, including those that the draft adds. */
  withId(node: string, id: string): readonly Registered[] {
    const { namespace, registered } = this.options;
    const unread = registered.withIdOnNode(namespace, node, id).filter(({ name }) => !this.#has(name));
    const read = [...this.#entries.values()].flatMap(({ current, name }) =>
      current?.written.id === id && current.written.node.name === node ? registeredOf(name, current) : [],
    );
    return [...read, ...unread];
  }

  mayChange(name: InstanceName): boolean {
    return mayChange(this.options.access, this.options.caller, name);
  }

  /** Keeps the matches that the caller may change. If there are none, keeps all, so that the edit fails with 403. */
  preferChangeable(found: readonly Registered[]): readonly Registered[] {
    const changeable = found.filter(({ name }) => this.mayChange(name));
    return changeable.length > 0 ? changeable : found;
  }

  put(name: InstanceName, spec: Spec): void {
    const { bytes } = checkSpec(rollcall.v1.InstanceSpec.encode(spec).finish(), 'service', { isPortless: true });
    const entry = this.#changeable(name);
    entry.current = instanceOf(name, { ...entry.stored, spec });
    entry.currentSpec = bytes;
    this.#bytes += bytes.length;
  }

  /** Does nothing if the instance does not exist. */
  edit(name: InstanceName, edit: (current: Editable) => Editable): void {
    const { current } = this.#changeable(name);
    if (current === undefined) return;
    const { checks, written } = edit({ written: current.written, checks: checksIn(current.spec, current.written) });
    this.put(name, withChecks({ spec: current.spec, written }, checks));
  }

  remove(name: InstanceName): void {
    const entry = this.#changeable(name);
    this.#bytes += entry.storedSpec?.length ?? 0;
    entry.current = undefined;
    entry.currentSpec = undefined;
  }

  /** The registrations that the draft adds, changes or removes. */
  changed(): readonly Registered[] {
    return [...this.#entries.values()].flatMap((entry) => {
      const instance = entry.current ?? entry.stored;
      return instance === undefined || changeOf(entry).kind === 'verify' ? [] : registeredOf(entry.name, instance);
    });
  }

  /** The items of the command. */
  items(): readonly InstanceChange[] {
    const items = [...this.#entries.values()].map(changeOf);
    const bytes = items.reduce((sum, item) => sum + (item.kind === 'put' ? item.spec.length : 0), 0);
    if (bytes > commandLimits.specBytesMax) throw tooLarge();
    return items;
  }

  /** An edit that changes nothing needs the permission too. */
  #changeable(name: InstanceName): Entry {
    const { access, caller } = this.options;
    access.check('Register', caller, () => [serviceTarget(name)]);
    return this.#entry(name);
  }

  #has(name: InstanceName): boolean {
    return this.#entries.has(printedName(name));
  }

  #entry(name: InstanceName): Entry {
    const known = this.#entries.get(printedName(name));
    if (known !== undefined) return known;
    if (this.#entries.size === commandLimits.itemsMax) throw tooLarge();
    const view = this.options.state.view(name.namespace, name.service, name.id);
    const stored = view && instanceOf(name, rollcall.v1.InstanceView.decode(view));
    const storedSpec = view && specOf(view);
    const entry = { name, stored, storedSpec, current: stored, currentSpec: storedSpec };
    this.#entries.set(printedName(name), entry);
    return entry;
  }
}

export function mayChange(access: Access, { actor }: Caller, name: InstanceName): boolean {
  return access.enforcement !== 'on' || access.may(actor, 'register', serviceTarget(name));
}

function instanceOf({ id }: InstanceName, instance: Instance): DraftInstance {
  const { condition = null, meta = null, spec } = instance;
  const written = consulFieldsOf(instance) ?? { id, node: { name: '', address: '' }, checks: [] };
  return { spec: spec ?? {}, written, condition, meta };
}

function changeOf({ currentSpec, name, stored, storedSpec }: Entry): InstanceChange {
  const ifRevision = Number(stored?.meta?.modifyRevision ?? 0);
  if (currentSpec === storedSpec) return { kind: 'verify', name, ifRevision };
  if (currentSpec === undefined) return { kind: 'remove', name, ifRevision };
  const isUnchanged = stored !== undefined && Number(stored.meta?.leaseId ?? 0) === 0 && isSame(stored, currentSpec);
  return isUnchanged ? { kind: 'verify', name, ifRevision } : { kind: 'put', name, ifRevision, spec: currentSpec };
}

/** Encodes the stored spec again, since a change of its status may have reordered its fields. */
function isSame({ spec }: DraftInstance, bytes: Uint8Array): boolean {
  const stored = checkSpec(rollcall.v1.InstanceSpec.encode(spec).finish(), 'service', { isPortless: true });
  return Buffer.compare(stored.bytes, bytes) === 0;
}

function tooLarge(): TooLarge {
  const { itemsMax, specBytesMax } = commandLimits;
  return new TooLarge(`The request changes more than ${itemsMax} registrations or ${specBytesMax} bytes; split it`);
}
