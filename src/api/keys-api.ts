import type { Access } from '../auth/access.ts';
import type { Permissions } from '../auth/permissions.ts';
import { InvariantError } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import { invalidField, RollcallError } from '../base/errors.ts';
import { decodeStepsResult, encodeKeyCommand, type KeyCommand } from '../state-machine/config-commands.ts';
import { configTableName } from '../state-machine/config-table.ts';
import {
  type KeySession,
  keySessionIn,
  keySessionsIn,
  keySessionsScope,
  leaseMsOf,
  type OpenedKeySession,
} from '../state-machine/key-sessions.ts';
import {
  isReadStep,
  type KeyStep,
  readSteps,
  stepBounds,
  type StepsCommand,
  type StepsResult,
} from '../state-machine/key-steps.ts';
import type { TableHistory } from '../state-machine/interfaces.ts';
import type { Admission } from './admission.ts';
import { type CommandSubject, writeAllowed } from './allowed-commands.ts';
import { apiBounds } from './bounds.ts';
import { needFeature } from './caught-up.ts';
import { changeOrTime, type FollowedReplica } from './change-or-time.ts';
import { checkKey, checkKeyPrefix, checkKeyRoom, checkKeyValue } from './key-checks.ts';
import { untilFresh } from './fresh-state.ts';
import { restoredPauseMs } from './locks-api.ts';
import { tableChange } from './table-change.ts';
import type { Caller, RegistryApi } from './types.ts';

export interface KeysApiOptions {
  readonly replica: FollowedReplica;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly access: Access;
  readonly registry: Pick<RegistryApi, 'renewLease' | 'revokeLease'>;
}

export interface StepsRequest {
  readonly namespace: string;
  readonly steps: readonly KeyStep[];
}

export interface StepsAnswer extends StepsResult {
  /** At which they were made, or read. */
  readonly revision: number;
}

/** Keys as clients of Consul change them, and the sessions that hold some. */
export interface KeysApi {
  make(request: StepsRequest, caller: Caller): Promise<StepsAnswer>;
  /** Resolves with its lease. */
  openSession(session: Omit<KeySession, 'leaseId'>, caller: Caller): Promise<number>;
  /** Undefined: there is no such session. */
  renewSession(leaseId: number, caller: Caller): Promise<OpenedKeySession | undefined>;
  /** Resolves once its keys are free. */
  endSession(leaseId: number, caller: Caller): Promise<void>;
  /** Those that live, from the applied state. @param leaseId Only that of this lease; undefined: all. */
  sessions(caller: Caller, leaseId: number | undefined): readonly OpenedKeySession[];
}

const methods = { open: 'consul/OpenSession', list: 'consul/ListSessions' } as const;
const sessionPermissions: Permissions = {
  [methods.open]: { on: 'some', verb: 'configure', kind: 'key' },
  [methods.list]: { on: 'some', verb: 'read', kind: 'key' },
};

/** The end of a session frees its keys within milliseconds, unless the leader fails just then. */
const freedMsMax = 5_000;

export class ReplicatedKeysApi implements KeysApi {
  readonly #options: KeysApiOptions;

  constructor(options: KeysApiOptions) {
    this.#options = options;
    options.access.permit(sessionPermissions);
  }

  async make({ namespace, steps }: StepsRequest, caller: Caller): Promise<StepsAnswer> {
    checkSteps(steps);
    const { access, admission, replica } = this.#options;
    const { restored } = replica.state;
    const command: StepsCommand = {
      kind: 'steps',
      namespace,
      locksFromMs: restored === undefined ? 0 : restored.replicatedTimeMs + restoredPauseMs,
      revisionMin: restored?.revision ?? 0,
      steps,
    };
    const reads = targetsOf(namespace, steps.filter(isReadStep));
    const writes = targetsOf(
      namespace,
      steps.filter((step) => !isReadStep(step)),
    );
    if (writes.length === 0) {
      return admission.run('read', caller, async () => {
        await untilFresh(replica, { consistency: 'linearizable', minRevision: 0 });
        access.check('ConfigGet', caller, () => reads);
        return { ...readSteps(this.#table, command), revision: replica.state.position.revision };
      });
    }
    const [first = '', ...others] = writes;
    return this.#write(command, caller, {
      method: 'ConfigTxn',
      services: () => {
        if (reads.length > 0) access.check('ConfigGet', caller, () => reads);
        return writes;
      },
      target: others.length === 0 ? first : `${first} and ${others.length} more`,
    });
  }

  async openSession(session: Omit<KeySession, 'leaseId'>, caller: Caller): Promise<number> {
    const { access, admission, replica } = this.#options;
    await needFeature(replica, 'session', 'key-sessions');
    const subject = { method: methods.open, services: () => [], target: '' } as const;
    const granted = await admission.run('write', caller, () => {
      const body = { kind: 'grant-lease', ttlMs: leaseMsOf(session) } as const;
      return writeAllowed(access, replica, { body, caller, reason: '', requestId: '', subject });
    });
    if (granted.kind !== 'lease-granted') throw new InvariantError(`${methods.open} answered with ${granted.kind}`);
    const { leaseId } = granted;
    const { failures } = await this.#write({ kind: 'open-session', ...session, leaseId }, caller, subject);
    if (failures.length === 0) return leaseId;
    throw new RollcallError('NOT_PROPOSED', 'the session ended before it was there; open another one', {
      retryAfterMs: apiBounds.overloadedRetryAfterMs,
    });
  }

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

  async endSession(leaseId: number, caller: Caller): Promise<void> {
    const { clock, registry, replica } = this.#options;
    if ((await this.#sessionOf(leaseId)) === undefined) return;
    const { header } = await registry.revokeLease({ leaseId, requestId: '', reason: '' }, caller);
    await replica.waitForRevision(header.revision);
    const endMs = clock.monotonicMs() + freedMsMax;
    const { signal } = new AbortController();
    for (let ms = freedMsMax; ms > 0 && keySessionIn(this.#table, leaseId) !== undefined; ) {
      const { revision } = replica.state.position;
      await changeOrTime(replica, clock, { table: configTableName, scope: keySessionsScope, revision, ms, signal });
      ms = endMs - clock.monotonicMs();
    }
  }

  sessions(caller: Caller, only: number | undefined): readonly OpenedKeySession[] {
    const { access, replica } = this.#options;
    access.check(methods.list, caller);
    const one = only === undefined ? undefined : keySessionIn(this.#table, only);
    const found = only === undefined ? [...keySessionsIn(this.#table)] : one === undefined ? [] : [one];
    return found.filter(({ leaseId }) => replica.state.lease(leaseId)?.ended === false);
  }

  get #table(): TableHistory {
    return this.#options.replica.state.table(configTableName);
  }

  /** Another member may have opened it a moment ago. */
  async #sessionOf(leaseId: number): Promise<OpenedKeySession | undefined> {
    if (keySessionIn(this.#table, leaseId) === undefined) await this.#options.replica.readBarrier();
    return keySessionIn(this.#table, leaseId);
  }

  #write(command: KeyCommand, caller: Caller, subject: CommandSubject): Promise<StepsAnswer> {
    const { access, admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      await needFeature(replica, 'key', 'key-sessions');
      if (command.kind === 'steps') await checkKeyRoom(replica, command.namespace, writtenKeys(command.steps));
      const body = tableChange(configTableName, encodeKeyCommand(command), 'operations');
      const written = await writeAllowed(access, replica, { body, caller, reason: '', requestId: '', subject });
      if (written.kind !== 'table-changed') throw new InvariantError(`a change of keys answered with ${written.kind}`);
      return { ...decodeStepsResult(written.result), revision: written.revision };
    });
  }
}

function checkSteps(steps: readonly KeyStep[]): void {
  const { stepsMax } = stepBounds;
  if (steps.length > stepsMax) throw invalidField('operations', `are ${steps.length}, at most ${stepsMax} are allowed`);
  for (const step of steps) {
    if ('prefix' in step) checkKeyPrefix('key', step.prefix);
    else checkKey('key', step.key);
    if ('value' in step) checkKeyValue('value', step.value);
  }
}

/** As rules name them. */
function targetsOf(namespace: string, steps: readonly KeyStep[]): readonly string[] {
  const names = steps.map((step) => ('prefix' in step ? `${step.prefix}*` : step.key));
  return [...new Set(names)].map((name) => `${namespace}/${name}`);
}

function writtenKeys(steps: readonly KeyStep[]): readonly string[] {
  return steps.flatMap((step) => ('value' in step ? step.key : []));
}
