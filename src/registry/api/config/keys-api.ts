import { type Access, notOwned } from '../../auth/access.ts';
import { checkCredential } from '../../auth/current-credential.ts';
import { anonymous } from '../../auth/identity.ts';
import type { Permissions } from '../../auth/permissions.ts';
import { InvariantError } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import {
  decodeStepsResult,
  encodeKeyCommand,
  type KeyCommand,
} from '../../../core/state-machine/tables/config-commands.ts';
import {
  configKeyIn,
  configKeysIn,
  configVersionsIn,
  configTableName,
  heldScope,
} from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigKey } from '../../../core/state-machine/tables/config-types.ts';
import {
  type KeySession,
  keySessionIn,
  keySessionsScope,
  leaseMsOf,
  type OpenedKeySession,
} from '../../../core/state-machine/tables/key-sessions.ts';
import {
  isReadStep,
  type KeyStep,
  ownKeys,
  readSteps,
  stepLimits,
  type StepsCommand,
  type StepsResult,
} from '../../../core/state-machine/tables/key-steps.ts';
import type { TableHistory } from '../../../core/state-machine/interfaces.ts';
import { recordsWith } from '../../../core/state-machine/tables/table.ts';
import type { Admission } from '../admission.ts';
import { checkOwner, type CommandSubject } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { needFeature } from '../caught-up.ts';
import { changeOrTimeout, type FollowedReplica } from '../change-or-timeout.ts';
import { checkKey, checkKeyLevel, checkKeyPrefix, checkKeyLimit, checkKeyValue } from './key-checks.ts';
import { untilFresh } from '../fresh-state.ts';
import { ClusterAge } from '../cluster-age.ts';
import { restoredPauseMs } from '../locks/locks-api.ts';
import { retried, type RetriedWrites } from '../retried-writes.ts';
import { visibleRecords } from '../visible-records.ts';
import { tableChange } from '../table-change.ts';
import type { Caller, RegistryApi } from '../types.ts';

export interface KeysApiOptions {
  readonly replica: FollowedReplica;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly access: Access;
  readonly registry: Pick<RegistryApi, 'renewLease'>;
  readonly writes: RetriedWrites;
}

export interface StepsRequest {
  readonly namespace: string;
  readonly steps: readonly KeyStep[];
}

export interface StepsResponse extends StepsResult {
  /** The revision of the write or read. */
  readonly revision: number;
}

const methods = { open: 'consul/OpenSession', list: 'consul/ListSessions' } as const;
const sessionPermissions: Permissions = {
  [methods.open]: { on: 'some', verb: 'configure', kind: 'key' },
  [methods.list]: { on: 'some', verb: 'read', kind: 'key' },
};

/** The end of a session frees its keys within milliseconds, unless the leader fails just then. */
const freedMsMax = 5_000;

/** Consul-style key operations, and the sessions that lock keys. */
export class KeysApi {
  readonly #options: KeysApiOptions;
  readonly #age: ClusterAge;

  constructor(options: KeysApiOptions) {
    this.#options = options;
    this.#age = new ClusterAge(options.replica, options.clock);
    options.access.permit(sessionPermissions);
  }

  async make(request: StepsRequest, caller: Caller): Promise<StepsResponse> {
    const { access } = this.#options;
    const { namespace } = request;
    const response = await this.#make(request, caller);
    if (!access.guardsSecrets) return response;
    // A row does not say whether its key is secret. A key that the transaction has deleted still has its versions.
    const table = this.#table;
    const read = response.rows.filter(({ value }) => value.length > 0);
    const keys = read.flatMap(
      ({ key }) => configKeyIn(table, namespace, key) ?? configVersionsIn(table, namespace, key).at(-2) ?? [],
    );
    access.readKeys('ConfigTxn', caller, namespace, keys);
    return response;
  }

  async #make({ namespace, steps }: StepsRequest, caller: Caller): Promise<StepsResponse> {
    checkSteps(steps);
    const { access, admission, replica } = this.#options;
    const reads = targetsOf(namespace, steps.filter(isReadStep));
    const writes = targetsOf(
      namespace,
      steps.filter((step) => !isReadStep(step)),
    );
    if (writes.length === 0) {
      return admission.run('read', caller, async () => {
        await untilFresh(replica, { consistency: 'linearizable', minRevision: 0 });
        checkCredential(access, caller);
        access.check('ConfigGet', caller, () => reads);
        return {
          ...readSteps(this.#table, this.#commandOf(namespace, steps)),
          revision: replica.state.position.revision,
        };
      });
    }
    const keys = steps.flatMap((step) => ('key' in step ? step.key : []));
    await checkKeyLevel(replica, keys);
    const [first = '', ...others] = writes;
    const subject: CommandSubject = {
      method: 'ConfigTxn',
      services: () => {
        if (reads.length > 0) access.check('ConfigGet', caller, () => reads);
        // Before the write, since a rejection must change nothing.
        access.checkSecrets(
          'ConfigTxn',
          caller,
          namespace,
          this.#returnedKeys(namespace, steps).take(stepLimits.scannedMax),
        );
        return writes;
      },
      target: others.length === 0 ? first : `${first} and ${others.length} more`,
    };
    for (const step of steps) if (step.kind === 'lock') await this.#checkSessionOwner(step.leaseId, caller);
    await needFeature(replica, 'key', 'key-sessions');
    const command = this.#commandOf(namespace, steps);
    return (await this.#excessBelowLevel9(command, caller, subject)) ?? this.#write(command, caller, subject);
  }

  *#returnedKeys(namespace: string, steps: readonly KeyStep[]): Generator<ConfigKey> {
    for (const step of steps.filter((each) => returnsValues([each]))) {
      if ('prefix' in step) {
        yield* configKeysIn(this.#table, namespace, step.prefix, '').filter(({ key }) => !ownKeys.test(key));
      } else {
        const found = configKeyIn(this.#table, namespace, step.key);
        if (found !== undefined) yield found;
      }
    }
  }

  /** Catch up first: the empty state of a joining member knows of no restore. */
  #commandOf(namespace: string, steps: readonly KeyStep[]): StepsCommand {
    const { restored } = this.#options.replica.state;
    return {
      kind: 'steps',
      namespace,
      locksFromMs: restored && this.#age.ms < restoredPauseMs ? restored.replicatedTimeMs + restoredPauseMs : 0,
      revisionMin: restored?.revision ?? 0,
      steps,
    };
  }

  async #checkSessionOwner(leaseId: number, caller: Caller): Promise<void> {
    const { access } = this.#options;
    if (access.enforcement === 'off' || (await this.#sessionOf(leaseId)) === undefined) return;
    if (!access.owns('ConfigTxn', caller, leaseId)) throw notOwned(leaseId);
  }

  /** Below feature level 9, `apply` would evaluate an oversized transaction to its end, on every member. */
  async #excessBelowLevel9(
    command: StepsCommand,
    caller: Caller,
    { method, services }: CommandSubject,
  ): Promise<StepsResponse | undefined> {
    const { access, replica } = this.#options;
    if (levelAllows(replica.state.featureLevel, 'atomic-consul-writes')) return undefined;
    if (!command.steps.some((step) => 'prefix' in step)) return undefined;
    await replica.readBarrier();
    access.check(method, caller, services);
    const failures = readSteps(this.#table, command).failures.filter(({ problem }) => problem === 'too-much');
    return failures.length === 0 ? undefined : { failures, rows: [], revision: replica.state.position.revision };
  }

  /** Resolves with its lease. */
  async openSession(session: Omit<KeySession, 'leaseId'>, caller: Caller): Promise<number> {
    const { replica, writes } = this.#options;
    await needFeature(replica, 'session', 'key-sessions');
    const subject = { method: methods.open, services: () => [], target: '' } as const;
    // If the second command fails, nobody learns of this lease, and it expires.
    const granted = await writes.execute({ body: { kind: 'grant-lease', ttlMs: leaseMsOf(session) }, caller, subject });
    if (granted.kind !== 'lease-granted') throw new InvariantError(`${methods.open} answered with ${granted.kind}`);
    const { leaseId } = granted;
    const { failures } = await this.#write({ kind: 'open-session', ...session, leaseId }, caller, subject);
    if (failures.length === 0) return leaseId;
    throw new RollcallError('NOT_PROPOSED', 'the session ended while it was being created; open another one', {
      retryAfterMs: apiLimits.overloadedRetryAfterMs,
    });
  }

  /** Undefined: there is no such session. */
  async renewSession(leaseId: number, caller: Caller): Promise<OpenedKeySession | undefined> {
    const session = await this.#sessionOf(leaseId);
    if (session === undefined) return undefined;
    try {
      await this.#options.registry.renewLease({ leaseId, clusterId: '' }, caller);
      return session;
    } catch (error) {
      if (error instanceof RollcallError && error.reason === 'UNKNOWN_LEASE') return undefined;
      throw error;
    }
  }

  /** Resolves once its keys are free. */
  async endSession(leaseId: number, caller: Caller): Promise<void> {
    const { access, clock, replica, writes } = this.#options;
    if ((await this.#sessionOf(leaseId)) === undefined) return;
    await checkOwner(access, { replica, caller, method: 'RevokeLease' }, leaseId);
    const revoked = await writes.execute({ body: { kind: 'revoke-lease', leaseId }, caller });
    await replica.waitForRevision(revoked.revision);
    const endMs = clock.monotonicMs() + freedMsMax;
    const { signal } = new AbortController();
    for (let ms = freedMsMax; keySessionIn(this.#table, leaseId) !== undefined;) {
      if (ms <= 0) {
        const message = 'the session has ended, but its keys are not released yet; retry to wait for them';
        throw new RollcallError('OUTCOME_UNKNOWN', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs });
      }
      const { revision } = replica.state.position;
      await changeOrTimeout(replica, clock, { table: configTableName, scope: keySessionsScope, revision, ms, signal });
      ms = endMs - clock.monotonicMs();
    }
  }

  /** Throws unless the caller may list sessions. */
  authorizeSessionList(caller: Caller): void {
    this.#options.access.check(methods.list, caller);
  }

  /** A caller sees its own sessions, and those that hold a key that it may read. */
  isSessionVisible({ leaseId, namespace }: KeySession, caller: Caller): boolean {
    const { access, replica } = this.#options;
    if (replica.state.lease(leaseId)?.ended !== false) return false;
    if (access.enforcement !== 'on' || access.may(caller, 'read', `${namespace}/*`, 'key')) return true;
    if ((replica.state.leaseOwner(leaseId) || anonymous) === caller.actor) return true;
    const [readable] = visibleRecords(access, caller, {
      namespace,
      prefix: '',
      kind: 'key',
      read: (prefix) => recordsWith(this.#table, heldScope(leaseId), `${namespace}/${prefix}`),
      nameOf: ({ id }) => id.slice(namespace.length + 1),
    });
    return readable !== undefined;
  }

  get #table(): TableHistory {
    return this.#options.replica.state.table(configTableName);
  }

  /** Another member may have opened it a moment ago. */
  async #sessionOf(leaseId: number): Promise<OpenedKeySession | undefined> {
    const { clock, replica } = this.#options;
    if (keySessionIn(this.#table, leaseId) === undefined) await retried(() => replica.readBarrier(), clock);
    return keySessionIn(this.#table, leaseId);
  }

  async #write(command: KeyCommand, caller: Caller, subject: CommandSubject): Promise<StepsResponse> {
    const { replica, writes } = this.#options;
    if (command.kind === 'steps') await checkKeyLimit(replica, command.namespace, writtenKeys(command.steps));
    const body = tableChange(configTableName, encodeKeyCommand(command), 'operations');
    const hasLargeResult = command.kind === 'steps' && returnsValues(command.steps);
    const written = await writes.execute({ body, caller, subject, hasLargeResult });
    if (written.kind !== 'table-changed') throw new InvariantError(`a change of keys answered with ${written.kind}`);
    return { ...decodeStepsResult(written.result), revision: written.revision };
  }
}

export function returnsValues(steps: readonly KeyStep[]): boolean {
  return steps.some(({ kind }) => kind.startsWith('get'));
}

function checkSteps(steps: readonly KeyStep[]): void {
  const { stepsMax } = stepLimits;
  if (steps.length > stepsMax) throw invalidField('operations', `are ${steps.length}, at most ${stepsMax} are allowed`);
  for (const step of steps) {
    if ('prefix' in step) checkKeyPrefix('key', step.prefix);
    else checkKey('key', step.key);
    if ('value' in step) checkKeyValue('value', step.value);
  }
}

/** The targets of the steps, as rules name them. */
function targetsOf(namespace: string, steps: readonly KeyStep[]): readonly string[] {
  const names = steps.map((step) => ('prefix' in step ? `${step.prefix}*` : step.key));
  return [...new Set(names)].map((name) => `${namespace}/${name}`);
}

function writtenKeys(steps: readonly KeyStep[]): readonly string[] {
  return steps.flatMap((step) => ('value' in step ? step.key : []));
}
