import { isDeepStrictEqual } from 'node:util';
import { semaphoreFlags } from '../../domain/settings/key-flags.ts';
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
import { batchesOf, planSteps, type Step as KeyStep, writeKeys } from '../config/config-import.ts';
import { exactFlagsOf } from '../config/entry-flags.ts';
import type { FileKey } from '../config/key-parts.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import type { LeasedService, Step } from './restore-plan.ts';

/** Batch size limits. */
const limits = {
  /** The current values of these keys are read with concurrent requests. */
  keysMax: 64,
  /** The server's limit per request. */
  instancesMax: 1_000,
  /** The server's size limit, minus headroom for the rest of the request. */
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
  /** Name prefixes; undefined: restore none of this kind. */
  readonly keys: string | undefined;
  readonly services: string | undefined;
  /** @param rejection Why the cluster rejected the record. */
  readonly onStep: (step: Step, rejection: CliError | undefined) => Promise<void>;
}

/** The registered instances of a service, keyed by `nameOf`. */
interface RegisteredService {
  readonly name: string;
  readonly registered: ReadonlyMap<string, Instance>;
}

interface SavedKey extends FileKey {
  readonly isLock: boolean;
}

const keyOutcomes = { created: 'added', changed: 'changed', unchanged: 'unchanged' } as const;

/** Writes missing or changed records to a running cluster, in batches. */
export class Restoration {
  /** The instances that were left out, since they belong to a lease. */
  readonly leased: LeasedService[] = [];
  readonly #options: RestorationOptions;
  #keys: SavedKey[] = [];
  #keysOf = '';
  #instances: Instance[] = [];
  #instanceBytes = 0;
  /** Caches the last service read, since its instances may continue in the next batch. */
  #service: RegisteredService | undefined;

  constructor(options: RestorationOptions) {
    this.#options = options;
  }

  /** Accepts records in backup order. If it returns a promise, await that before the next call. */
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
    const { flags, isSecret, value: content } = version;
    // As in a rollback, a key that has become secret stays secret.
    const secret = isSecret ? true : undefined;
    return this.#takeKey(namespace, { key: parsed.id, value: content, flags, secret, isLock: isLock(version) });
  }

  async finish(): Promise<void> {
    await this.#writeInstances();
    await this.#writeKeys();
  }

  async #takeKey(namespace: string, key: SavedKey): Promise<void> {
    if (this.#keys.length === limits.keysMax || namespace !== this.#keysOf) await this.#writeKeys();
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
    const isFull = this.#instances.length === limits.instancesMax || this.#instanceBytes >= limits.instanceBytesMax;
    return isFull ? this.#writeInstances() : undefined;
  }

  async #writeKeys(): Promise<void> {
    const { client, dryRun, onStep, reason } = this.#options;
    const [keys, namespace] = [this.#keys, this.#keysOf];
    this.#keys = [];
    if (keys.length === 0) return;
    const locks = new Set(keys.filter((key) => key.isLock).map(({ key }) => key));
    const steps: KeyStep[] = [];
    for (const step of await planSteps(client, namespace, keys)) {
      if (step.outcome !== 'unchanged' && (locks.has(step.after.put) || step.before?.lock === true))
        await this.#writeLock(namespace, step);
      else steps.push(step);
    }
    const changes = steps.filter(({ outcome }) => outcome !== 'unchanged');
    const report = async (some: typeof steps, rejections?: Rejections<(typeof steps)[number]>): Promise<void> => {
      for (const step of some) {
        const record = { kind: 'key', namespace, name: step.after.put, outcome: keyOutcomes[step.outcome] } as const;
        await onStep(record, rejections?.get(step));
      }
    };
    await report(steps.filter(({ outcome }) => outcome === 'unchanged'));
    for (const batch of batchesOf(changes)) {
      const write = async (some: readonly (typeof steps)[number][]): Promise<void> => {
        const failure = await writeKeys(client, namespace, some, new Map(), reason);
        if (failure !== undefined) throw failure;
      };
      await report(batch, dryRun ? undefined : await rejectionsOf(batch, write));
    }
  }

  /** Overwriting a lock that is in use could give it a second holder, so the write is conditional. */
  async #writeLock(namespace: string, { after, before, outcome }: KeyStep): Promise<void> {
    const { client, dryRun, onStep, reason } = this.#options;
    const problem = before === undefined ? '' : lockProblemOf(before);
    const rejections = await rejectionsOf(dryRun || problem !== '' ? [] : [after], async (then) => {
      const compare = { [after.put]: before?.version ?? 0 };
      const { succeeded } = await client.config.txn({ namespace, compare, then, checkSchema: false, reason });
      if (succeeded) return;
      throw new CliError(exitCodes.conflict, 'it is a lock, and changed during the restore', 'repeat the command');
    });
    const step = { kind: 'key', namespace, name: after.put, problem } as const;
    await onStep({ ...step, outcome: problem === '' ? keyOutcomes[outcome] : 'skipped' }, rejections.get(after));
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
      // The preconditions protect ids that a process has registered since the read.
      const instances = some.map(({ before, instance }) => ({
        ...inputOf(instance),
        ...(before === undefined ? { ifAbsent: true } : { ifIncarnation: before.incarnation }),
      }));
      await client.batchRegister({ instances, lifetime: { persistent: true } });
    };
    const rejections = dryRun ? undefined : await rejectionsOf(changes, write);
    for (const each of steps) await onStep(each.step, rejections?.get(each));
  }

  /** Reads the current instances of the services in `wanted`. */
  async #registeredOf(wanted: readonly Instance[]): Promise<ReadonlyMap<string, Instance>> {
    const all = new Map<string, Instance>();
    const services = [...new Map(wanted.map((instance) => [serviceOf(instance), instance])).values()];
    for (let at = 0; at < services.length; at += limits.servicesMax) {
      const some = services.slice(at, at + limits.servicesMax);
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

type Rejections<T> = ReadonlyMap<T, CliError>;

/** Exit codes that indicate a problem with a record rather than the cluster. */
const rejectionCodes: ReadonlySet<number> = new Set([exitCodes.usage, exitCodes.denied, exitCodes.conflict]);

/** Writes a batch and returns the rejected records. Batches fail as a whole, so a rejected one is bisected. */
async function rejectionsOf<T>(
  batch: readonly T[],
  write: (some: readonly T[]) => Promise<void>,
): Promise<Rejections<T>> {
  const [first] = batch;
  if (first === undefined) return new Map();
  try {
    await write(batch);
    return new Map();
  } catch (error) {
    const rejection = error instanceof ClientError ? cliErrorOf(error) : error;
    if (!(rejection instanceof CliError) || !rejectionCodes.has(rejection.exitCode) || rejection.mayHaveApplied)
      throw rejection;
    if (batch.length === 1) return new Map([[first, rejection]]);
    const half = Math.ceil(batch.length / 2);
    const before = await rejectionsOf(batch.slice(0, half), write);
    return new Map([...before, ...(await rejectionsOf(batch.slice(half), write))]);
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

/** The fields that the instance's owner registered. */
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
    // An unknown status implies a newer feature level, and such backups are rejected earlier.
    ...(status === 'unrecognised' ? {} : { status }),
    ...(check === undefined ? {} : { check }),
    ...(moreChecks === undefined ? {} : { moreChecks }),
    ...(consul === undefined ? {} : { consul }),
  };
}
