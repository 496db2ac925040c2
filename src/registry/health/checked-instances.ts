import { isDeepStrictEqual } from 'node:util';
import { idHashOf } from '../../domain/routing/choose-instances.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { StoredCondition } from '../../core/state-machine/codecs/condition-codec.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import { metaOf, specOf, specRevisionOf, statusOf } from '../../core/state-machine/codecs/view-codec.ts';
import { type Check, checkOf } from './check.ts';
import { checkName, type SeparateCheck, type SeparateChecks } from './separate-checks.ts';
import type { InstanceReader } from './state-follower.ts';

/** One incarnation of an instance, or one of its separate checks, for as long as it is checked in the same way. */
export interface CheckedInstance {
  readonly name: InstanceName;
  readonly key: string;
  /** Set for a separate check. */
  readonly checkId?: string;
  /** The hash of the instance's key, so that the same members run all its checks. */
  readonly hash: number;
  readonly incarnation: number;
  /** See specRevisionOf. */
  readonly specRevision: number;
  /** Undefined: the check was removed, and only its recorded failure is left. */
  readonly check: Check | undefined;
  /** As recorded in the state; 0: healthy. */
  readonly failure: number;
  /** The instance is removed after failing for this long. Undefined: it is healthy, or is never removed. */
  readonly removeAfterMs: number | undefined;
  /** It was registered, or got this check, while this member ran. */
  readonly isNews: boolean;
}

/** A `failure` of an instance that starts, and waits for its check to pass. No CheckFailure has this number. */
export const awaitedPass = 0x100;

const { INSTANCE_STATUS_DOWN: statusDown, INSTANCE_STATUS_STARTING: statusStarting } = rollcall.v1.InstanceStatus;

/** Follows the instances that are checked. */
export interface CheckedListener {
  added?(instance: CheckedInstance): void;
  /** The spec or the recorded failure changed, but the check did not. */
  changed?(instance: CheckedInstance): void;
  removed?(instance: CheckedInstance): void;
}

type Kept = { -readonly [Field in keyof CheckedInstance]: CheckedInstance[Field] } & { reading: number };

/** Neither part of a name can have a slash. */
export function instanceKey({ namespace, service, id }: InstanceName): string {
  return `${namespace}/${service}/${id}`;
}

/** The instances of the applied state that have a check or a recorded failure. */
export class CheckedInstances implements InstanceReader {
  readonly #instances = new Map<string, Kept>();
  readonly #listeners: CheckedListener[] = [];
  /** Counts how often the whole state was read. */
  #reading = 0;
  #isWhole = false;
  readonly #separate: Pick<SeparateChecks, 'of'> | undefined;
  /** The keys of separate checks, by the key of their instance. */
  readonly #checkKeys = new Map<string, Set<string>>();

  constructor(separate?: Pick<SeparateChecks, 'of'>) {
    this.#separate = separate;
  }

  /** Whether the scan of the state is complete. */
  get isWhole(): boolean {
    return this.#isWhole;
  }

  get size(): number {
    return this.#instances.size;
  }

  get(key: string): CheckedInstance | undefined {
    return this.#instances.get(key);
  }

  /** The entry with this key, or the separate checks of the instance with it. */
  under(key: string): readonly CheckedInstance[] {
    return [key, ...(this.#checkKeys.get(key) ?? [])].flatMap((each) => this.#instances.get(each) ?? []);
  }

  all(): Iterable<CheckedInstance> {
    return this.#instances.values();
  }

  listen(listener: CheckedListener): void {
    this.#listeners.push(listener);
  }

  /** Runs for every registration, and most have no check. */
  put(name: InstanceName, view: Uint8Array, condition: StoredCondition | undefined, isNews: boolean): void {
    const separate = this.#separate?.of(view);
    if (separate !== undefined) return this.#putSeparate(name, view, separate, isNews);
    const check = checkOf(view);
    const recorded = condition?.failure ?? 0;
    if (check === undefined && recorded === 0) return this.gone(name);
    const key = instanceKey(name);
    const meta = metaOf(view);
    const status = statusOf(specOf(view));
    const isAwaited = status === statusStarting && check?.probes?.isAwaited === true;
    const failure = recorded || (isAwaited ? awaitedPass : 0);
    const isOut = failure > 0 || status === statusStarting || status === statusDown;
    const removeAfterMs = isOut && meta.leaseId === 0 ? check?.removeAfterMs : undefined;
    if (this.#checkKeys.has(key)) this.gone(name);
    const { incarnation } = meta;
    this.#put({ name, key, incarnation, specRevision: specRevisionOf(meta), check, failure, removeAfterMs, isNews });
  }

  #putSeparate(name: InstanceName, view: Uint8Array, checks: readonly SeparateCheck[], isNews: boolean): void {
    const meta = metaOf(view);
    const common = { name, incarnation: meta.incarnation, specRevision: specRevisionOf(meta), isNews };
    const byKey = new Map(checks.map((check) => [instanceKey(checkName(name, check.id)), check]));
    for (const known of this.under(instanceKey(name))) if (!byKey.has(known.key)) this.#remove(known);
    for (const [key, { id, ...state }] of byKey) this.#put({ ...common, ...state, key, checkId: id });
    if (byKey.size > 0) this.#checkKeys.set(instanceKey(name), new Set(byKey.keys()));
  }

  #put(instance: Omit<CheckedInstance, 'hash'>): void {
    const { check, failure, incarnation, key, removeAfterMs, specRevision } = instance;
    const known = this.#instances.get(key);
    if (known !== undefined && known.incarnation === incarnation && isDeepStrictEqual(known.check, check)) {
      known.reading = this.#reading;
      if (known.specRevision === specRevision && known.failure === failure) return;
      known.specRevision = specRevision;
      known.failure = failure;
      known.removeAfterMs = removeAfterMs;
      for (const listener of this.#listeners) listener.changed?.(known);
      return;
    }
    if (known !== undefined) this.#remove(known);
    const added: Kept = { ...instance, hash: idHashOf(instanceKey(instance.name)), reading: this.#reading };
    this.#instances.set(key, added);
    for (const listener of this.#listeners) listener.added?.(added);
  }

  gone(name: InstanceName): void {
    if (this.#instances.size === 0) return;
    for (const known of this.under(instanceKey(name))) this.#remove(known);
  }

  rereads(): void {
    this.#reading += 1;
    this.#isWhole = false;
  }

  hasReread(): void {
    for (const instance of this.#instances.values()) if (instance.reading !== this.#reading) this.#remove(instance);
    this.#isWhole = true;
  }

  #remove(instance: CheckedInstance): void {
    this.#instances.delete(instance.key);
    const siblings = this.#checkKeys.get(instanceKey(instance.name));
    siblings?.delete(instance.key);
    if (siblings?.size === 0) this.#checkKeys.delete(instanceKey(instance.name));
    for (const listener of this.#listeners) listener.removed?.(instance);
  }
}
