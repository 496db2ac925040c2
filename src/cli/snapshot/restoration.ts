import { isDeepStrictEqual } from 'node:util';
import { semaphoreFlags } from '../../base/key-flags.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { fromView } from '../../client/convert.ts';
import type { Instance, InstanceInput } from '../../client/types.ts';
import { rollcall } from '../../gen/rollcall.js';
import { configTableName, configVersionOf, isLock } from '../../core/state-machine/tables/config-table.ts';
import { parseKey } from '../../core/state-machine/keys.ts';
import { putValueOf } from '../../core/state-machine/tables/table-store.ts';
import { metaOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { StateChange } from '../../core/storage/state/state-store.ts';
import { batchesOf, presentOf, type Step as KeyStep, stepOf, writeKeys } from '../config/config-import.ts';
import { exactFlagsOf } from '../config/entry-flags.ts';
import type { FileKey } from '../config/key-parts.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import type { LeasedService, Step } from './restore-plan.ts';

/** What is compared and written at once. */
const bounds = {
  /** Their present values are read one by one, at the same time. */
  keysMax: 64,
  /** Of one call, as members have it. */
  instancesMax: 1_000,
  /** The same in bytes, with room for the rest of the request. */
  instanceBytesMax: 900 * 1024,
  /** Services that are read at the same time. */
  servicesMax: 64,
} as const;

export interface RestorationOptions {
  readonly client: RollcallClient;
  readonly dryRun: boolean;
  readonly reason: string;
  /** Undefined: all. */
  readonly namespace: string | undefined;
  /** Beginnings of names; undefined: none of this kind. */
  readonly keys: string | undefined;
  readonly services: string | undefined;
  /** @param refusal Why the cluster did not take it. */
  readonly onStep: (step: Step, refusal: CliError | undefined) => Promise<void>;
}

/** What is registered of a service, by `nameOf`. */
interface RegisteredService {
  readonly name: string;
  readonly registered: ReadonlyMap<string, Instance>;
}

interface SavedKey extends FileKey {
  readonly isLock: boolean;
}

const keyOutcomes = { created: 'added', changed: 'changed', unchanged: 'unchanged' } as const;

/** Writes what is missing or different in a running cluster, some hundred records at a time. */
export class Restoration {
  /** The instances that were left out, since they belong to a lease. */
  readonly leased: LeasedService[] = [];
  readonly #options: RestorationOptions;
  #keys: SavedKey[] = [];
  #keysOf = '';
  #instances: Instance[] = [];
  #instanceBytes = 0;
  /** The service that was read last may go on in the next batch. */
  #service: RegisteredService | undefined;

  constructor(options: RestorationOptions) {
    this.#options = options;
  }

  /** Takes the records in the order of the backup. A promise: wait for it before the next one. */
  take({ key, value }: StateChange): void | Promise<void> {
    const parsed = parseKey(key);
    if (value === undefined) return undefined;
    const { keys, namespace: wanted, services } = this.#options;
    if (parsed.kind === 'instance') {
      const { namespace, service } = parsed.name;
      if (services === undefined || !service.startsWith(services) || namespace !== (wanted ?? namespace))
        return undefined;
      return metaOf(value).leaseId === 0 ? this.#takeInstance(value) : this.#countLeased(namespace, service);
    }
    if (parsed.kind !== 'table-record' || parsed.table !== configTableName || !parsed.scope.startsWith('=')) {
      return undefined;
    }
    const namespace = parsed.scope.slice(1);
    if (keys === undefined || !parsed.id.startsWith(keys) || namespace !== (wanted ?? namespace)) return undefined;
    const version = configVersionOf(putValueOf(value));
    if ((version.hold?.leaseId ?? 0) !== 0) {
      const problem = 'a session held it at the time of the backup';
      return this.#options.onStep({ kind: 'key', namespace, name: parsed.id, outcome: 'skipped', problem }, undefined);
    }
    const { flags, isSecret: secret, value: content } = version;
    return this.#takeKey(namespace, { key: parsed.id, value: content, flags, secret, isLock: isLock(version) });
  }

  async finish(): Promise<void> {
    await this.#writeInstances();
    await this.#writeKeys();
  }

  async #takeKey(namespace: string, key: SavedKey): Promise<void> {
    if (this.#keys.length === bounds.keysMax || namespace !== this.#keysOf) await this.#writeKeys();
    this.#keysOf = namespace;
    this.#keys.push(key);
  }

  #countLeased(namespace: string, service: string): void {
    const last = this.leased.at(-1);
    const counted = last?.namespace === namespace && last.service === service ? this.leased.pop() : undefined;
    this.leased.push({ namespace, service, instances: (counted?.instances ?? 0) + 1 });
  }

  #takeInstance(view: Uint8Array): void | Promise<void> {
    this.#instances.push(fromView(rollcall.v1.InstanceView.decode(view)));
    this.#instanceBytes += view.length;
    const isFull = this.#instances.length === bounds.instancesMax || this.#instanceBytes >= bounds.instanceBytesMax;
    return isFull ? this.#writeInstances() : undefined;
  }

  async #writeKeys(): Promise<void> {
    const { client, dryRun, onStep, reason } = this.#options;
    const [keys, namespace] = [this.#keys, this.#keysOf];
    this.#keys = [];
    if (keys.length === 0) return;
    const present = await presentOf(client, namespace, keys);
    const steps: KeyStep[] = [];
    for (const key of keys) {
      const step = stepOf(key, present.get(key.key));
      if (step.outcome !== 'unchanged' && (key.isLock || step.before?.lock === true))
        await this.#writeLock(namespace, step);
      else steps.push(step);
    }
    const changes = steps.filter(({ outcome }) => outcome !== 'unchanged');
    const tell = async (some: typeof steps, refusals?: Refusals<(typeof steps)[number]>): Promise<void> => {
      for (const step of some) {
        const record = { kind: 'key', namespace, name: step.after.put, outcome: keyOutcomes[step.outcome] } as const;
        await onStep(record, refusals?.get(step));
      }
    };
    await tell(steps.filter(({ outcome }) => outcome === 'unchanged'));
    for (const batch of batchesOf(changes)) {
      const write = async (some: readonly (typeof steps)[number][]): Promise<void> => {
        const failure = await writeKeys(client, namespace, some, new Map(), reason);
        if (failure !== undefined) throw failure;
      };
      await tell(batch, dryRun ? undefined : await refusalsOf(batch, write));
    }
  }

  /** Overwriting a lock that is in use could give it a second holder, so the write is conditional. */
  async #writeLock(namespace: string, { after, before, outcome }: KeyStep): Promise<void> {
    const { client, dryRun, onStep, reason } = this.#options;
    let problem = before === undefined ? '' : lockProblemOf(before);
    const refusals = await refusalsOf(dryRun || problem !== '' ? [] : [after], async (then) => {
      const compare = { [after.put]: before?.version ?? 0 };
      const { succeeded } = await client.config.txn({ namespace, compare, then, checkSchema: false, reason });
      if (!succeeded) problem = 'it is a lock, and changed during the restore';
    });
    const step = { kind: 'key', namespace, name: after.put, problem } as const;
    await onStep({ ...step, outcome: problem === '' ? keyOutcomes[outcome] : 'skipped' }, refusals.get(after));
  }

  async #writeInstances(): Promise<void> {
    const { client, dryRun, onStep } = this.#options;
    const wanted = this.#instances;
    this.#instances = [];
    this.#instanceBytes = 0;
    const registered = await this.#registeredOf(wanted);
    const steps = wanted.map((instance) => {
      const before = registered.get(nameOf(instance));
      const { namespace, service, id } = instance;
      const step = {
        kind: 'instance',
        namespace,
        name: `${service}/${id}`,
        outcome: outcomeOf(instance, before),
      } as const;
      return { step, instance, before };
    });
    const changes = steps.filter(({ step }) => step.outcome === 'added' || step.outcome === 'changed');
    const write = async (some: readonly (typeof steps)[number][]): Promise<void> => {
      // With these conditions, no process loses an id that it has taken meanwhile.
      const instances = some.map(({ before, instance }) => ({
        ...inputOf(instance),
        ...(before === undefined ? { ifAbsent: true } : { ifIncarnation: before.incarnation }),
      }));
      await client.batchRegister({ instances, lifetime: { persistent: true } });
    };
    const refusals = dryRun ? undefined : await refusalsOf(changes, write);
    for (const each of steps) await onStep(each.step, refusals?.get(each));
  }

  /** What is registered now of the services of these instances. */
  async #registeredOf(wanted: readonly Instance[]): Promise<ReadonlyMap<string, Instance>> {
    const all = new Map<string, Instance>();
    const services = [...new Map(wanted.map((instance) => [serviceOf(instance), instance])).values()];
    for (let at = 0; at < services.length; at += bounds.servicesMax) {
      const some = services.slice(at, at + bounds.servicesMax);
      const found = await Promise.all(some.map((each) => this.#registered(each)));
      for (const { registered } of found) for (const [name, instance] of registered) all.set(name, instance);
      this.#service = found.at(-1);
    }
    return all;
  }

  async #registered({ namespace, service }: Instance): Promise<RegisteredService> {
    const name = serviceOf({ namespace, service });
    if (this.#service?.name === name) return this.#service;
    const { instances } = await this.#options.client.discover({ namespace, service });
    return { name, registered: new Map(instances.map((each) => [nameOf(each), each])) };
  }
}

/** Why the present key must not be overwritten; '' if it may. */
function lockProblemOf(present: ConfigEntry): string {
  if (present.lock !== true) return '';
  if (present.held === undefined) return 'it is a lock, and this member is too old to say whether it is held';
  if (present.held) return 'a session holds it now';
  return exactFlagsOf(present) === semaphoreFlags ? 'it lists the current holders of a semaphore' : '';
}

type Refusals<T> = ReadonlyMap<T, CliError>;

/** What is wrong with a record, not with the cluster. */
const refusalCodes: ReadonlySet<number> = new Set([exitCodes.usage, exitCodes.denied, exitCodes.conflict]);

/** Writes what the cluster takes. It refuses a batch as a whole, so that is halved until the reason stands alone. */
async function refusalsOf<T>(batch: readonly T[], write: (some: readonly T[]) => Promise<void>): Promise<Refusals<T>> {
  const [first] = batch;
  if (first === undefined) return new Map();
  try {
    await write(batch);
    return new Map();
  } catch (error) {
    const refusal = error instanceof ClientError ? cliErrorOf(error) : error;
    if (!(refusal instanceof CliError) || !refusalCodes.has(refusal.exitCode) || refusal.mayHaveApplied) throw refusal;
    if (batch.length === 1) return new Map([[first, refusal]]);
    const half = Math.ceil(batch.length / 2);
    const before = await refusalsOf(batch.slice(0, half), write);
    return new Map([...before, ...(await refusalsOf(batch.slice(half), write))]);
  }
}

function serviceOf({ namespace, service }: Pick<Instance, 'namespace' | 'service'>): string {
  return `${namespace}/${service}`;
}

function nameOf(instance: Instance): string {
  return `${serviceOf(instance)}/${instance.id}`;
}

function outcomeOf(instance: Instance, before: Instance | undefined): Step['outcome'] {
  if (before === undefined) return 'added';
  if (before.leaseId !== 0) return 'kept';
  return isDeepStrictEqual(inputOf(before), inputOf(instance)) ? 'unchanged' : 'changed';
}

/** What its owner has registered. */
function inputOf(instance: Instance): InstanceInput {
  const { check, consul, endpoints, id, metadata, moreChecks, namespace, region, service, status } = instance;
  const { tags, version, weight, zone } = instance;
  return {
    namespace,
    service,
    id,
    endpoints,
    version,
    weight,
    tags,
    metadata,
    region,
    zone,
    // A status that this version does not know needs a feature level that it refuses.
    ...(status === 'unrecognised' ? {} : { status }),
    ...(check === undefined ? {} : { check }),
    ...(moreChecks === undefined ? {} : { moreChecks }),
    ...(consul === undefined ? {} : { consul }),
  };
}
