import { serviceTarget } from '../../../registry/auth/permissions.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { checkLimits } from '../../../domain/limits/check-limits.ts';
import { printedName } from '../../../registry/api/rejection.ts';
import type { Caller } from '../../../registry/api/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { commandLimits } from '../../../core/state-machine/codecs/command-shapes.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { InstanceChange, InstanceName } from '../../../core/state-machine/types.ts';
import { specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { TooLarge } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import { instanceFailure, withCheckStates } from './check-state.ts';
import { type Registered, type RegisteredInstances, registeredOf } from './registered.ts';
import { nodeRecordName } from './registration.ts';
import { validatedSpec } from './service-fields.ts';
import {
  checksIn,
  type Editable,
  encodedSpec,
  mayAwaitPass,
  type Registration,
  type Spec,
  withChecks,
  withCutOutputs,
  withoutState,
  withResults,
} from './stored-checks.ts';
import { type ConsulFields, type Instance, consulFieldsOf } from './consul-fields.ts';

export interface DraftOptions {
  readonly access: Access;
  readonly caller: Caller;
  readonly namespace: string;
  readonly registered: RegisteredInstances;
  readonly state: Registry;
  /** Limits the growth of check outputs, so that a cluster at capacity still accepts status updates. */
  readonly cutsOutputs?: boolean;
}

export type DraftInstance = Registration & Pick<Instance, 'condition' | 'meta'>;

export type Edit = (current: Editable) => Editable;

/** A `report` of the owner, and a status that is `derived` from another instance, change only the state of checks. */
export type EditKind = 'definition' | 'report' | 'derived';

interface Entry {
  readonly name: InstanceName;
  readonly stored: DraftInstance | undefined;
  readonly storedSpec: Uint8Array | undefined;
  /** Undefined if the instance does not exist after the edits. */
  current: DraftInstance | undefined;
  currentSpec: Uint8Array | undefined;
  isStatusOnly: boolean;
}

/** Edits of registrations, on top of the applied state. Create, edit and read it within one turn of the event loop. */
export class RegistrationDraft {
  readonly options: DraftOptions;
  /** Edits to try once the command is applied. They change something only after a race. */
  readonly followUps: ((after: RegistrationDraft) => void)[] = [];
  /** Every instance that was read: each becomes a condition of the command. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;
  #hasLongerOutputs = false;

  constructor(options: DraftOptions) {
    this.options = options;
  }

  /** Work on a whole node continues in another command once this is true. */
  get isFull(): boolean {
    return this.#entries.size >= commandLimits.itemsMax / 4 || this.#bytes >= commandLimits.specBytesMax / 2;
  }

  /** Whether `cutsOutputs` would change the draft. */
  get hasLongerOutputs(): boolean {
    return this.#hasLongerOutputs;
  }

  /** Whether each check gets its own state. An edit converts a registration from below that feature level. */
  get isSeparate(): boolean {
    return levelAllows(this.options.state.featureLevel, 'separate-checks');
  }

  recordOf(node: string): ConsulFields | undefined {
    const name = nodeRecordName(this.options.namespace, node);
    return name && this.get(name)?.written;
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

  put(name: InstanceName, wanted: Spec, kind: EditKind = 'definition'): void {
    const moreMax = this.isSeparate ? checkLimits.moreMax : checkLimits.moreMaxBelowLevel9;
    if (kind === 'definition' && (wanted.moreChecks?.length ?? 0) > moreMax) {
      throw new BadRequest(`Invalid check: members run at most ${moreMax + 1} checks of one service or node`);
    }
    const wantedBytes = kind === 'definition' ? validatedSpec(wanted) : encodedSpec(wanted);
    const entry = this.#changeable(name);
    const cut = entry.stored && withCutOutputs(wanted, entry.stored.written);
    const spec = (this.options.cutsOutputs === true && cut) || wanted;
    const bytes = spec === wanted ? wantedBytes : encodedSpec(spec);
    if (cut !== undefined && spec === wanted) {
      this.#hasLongerOutputs = true;
      entry.isStatusOnly = false;
    }
    this.#bytes += bytes.length;
    // The instance becomes persistent.
    entry.current = instanceOf(name, { ...entry.stored, meta: { ...entry.stored?.meta, leaseId: 0 }, spec }, false);
    entry.currentSpec = bytes;
    entry.isStatusOnly &&= kind !== 'definition' || this.#addsNoDefinition(entry.stored, entry.current);
  }

  /** Does nothing if the instance does not exist. */
  edit(name: InstanceName, edit: Edit, kind: EditKind = 'definition'): void {
    const { current } = this.#changeable(name);
    if (current === undefined) return;
    const edited = edit({ written: current.written, checks: checksIn(current) });
    this.put(name, kind === 'derived' ? withResults(current, edited) : withChecks(current.spec, edited), kind);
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
      return instance === undefined || changeOf(entry, this.isSeparate).kind === 'verify'
        ? []
        : registeredOf(entry.name, instance);
    });
  }

  /** The items of the command. */
  items(): readonly InstanceChange[] {
    const items = [...this.#entries.values()].map((entry) => changeOf(entry, this.isSeparate));
    const bytes = items.reduce((sum, item) => sum + ('spec' in item ? item.spec.length : 0), 0);
    if (bytes > commandLimits.specBytesMax) throw tooLarge();
    return items;
  }

  /** External monitors report a status by registering again, and the maintenance of a node needs its record. */
  #addsNoDefinition(stored: DraftInstance | undefined, current: DraftInstance): boolean {
    if (stored !== undefined) return definitionSize(current) <= definitionSize(stored);
    const { checks, isNode, node } = current.written;
    const { namespace, registered } = this.options;
    return isNode === true && checks.length === 0 && registered.onNode(namespace, node.name).length > 0;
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
    const stored = view && instanceOf(name, rollcall.v1.InstanceView.decode(view), this.isSeparate);
    const storedSpec = view && specOf(view);
    const entry = { name, stored, storedSpec, current: stored, currentSpec: storedSpec, isStatusOnly: true };
    this.#entries.set(printedName(name), entry);
    return entry;
  }
}

export function mayChange(access: Access, caller: Caller, name: InstanceName): boolean {
  return access.enforcement !== 'on' || access.may(caller, 'register', serviceTarget(name));
}

function instanceOf({ id }: InstanceName, instance: Instance, converts: boolean): DraftInstance {
  const { condition = null, meta = null, spec } = instance;
  const written = consulFieldsOf(instance) ?? { id, node: { name: '', address: '' }, checks: [] };
  const stored = { spec: spec ?? {}, written, condition, meta };
  if (!converts) return stored;
  return { ...stored, written: withCheckStates(instance, written, mayAwaitPass(stored.spec, checksIn(stored))) };
}

function definitionSize({ spec, written }: Registration): number {
  return encodedSpec(withoutState(spec, written)).length;
}

function changeOf(
  { current, currentSpec, isStatusOnly, name, stored, storedSpec }: Entry,
  isSeparate: boolean,
): InstanceChange {
  const ifRevision = Number(stored?.meta?.modifyRevision ?? 0);
  if (currentSpec === storedSpec) return { kind: 'verify', name, ifRevision };
  if (current === undefined || currentSpec === undefined) return { kind: 'remove', name, ifRevision };
  const storedFailure: number = stored?.condition?.failure ?? 0;
  const failure = isSeparate ? instanceFailure(current.written) : storedFailure;
  const isPersistent = stored !== undefined && Number(stored.meta?.leaseId ?? 0) === 0;
  // A change of the status may have reordered the fields of the stored spec.
  const isSame = isPersistent && Buffer.compare(encodedSpec(stored.spec), currentSpec) === 0;
  if (isSame && failure === storedFailure) return { kind: 'verify', name, ifRevision };
  const put = { name, ifRevision, spec: currentSpec };
  return isSeparate ? { kind: 'put-checked', ...put, failure, isStatusOnly, term: 0 } : { kind: 'put', ...put };
}

function tooLarge(): TooLarge {
  const { itemsMax, specBytesMax } = commandLimits;
  return new TooLarge(`The request changes more than ${itemsMax} registrations or ${specBytesMax} bytes; split it`);
}
