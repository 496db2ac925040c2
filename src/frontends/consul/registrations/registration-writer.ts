import type { CommandSubject } from '../../../registry/api/allowed-commands.ts';
import { serviceTarget } from '../../../registry/auth/permissions.ts';
import { needFeature } from '../../../registry/api/caught-up.ts';
import { printedName } from '../../../registry/api/rejection.ts';
import { conflicts, retried, type RetriedWrites } from '../../../registry/api/retried-writes.ts';
import type { Caller } from '../../../registry/api/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import { checkCredential } from '../../../registry/auth/current-credential.ts';
import { must } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { CommandBody, InstanceChange } from '../../../core/state-machine/types.ts';
import { metaOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { updateAffectedAliases } from './aliases.ts';
import { updateAffectedServices } from './node-status.ts';
import { NotFound } from '../request.ts';
import { type RegisteredInstances, registeredIn } from './registered.ts';
import { RegistrationDraft } from './registration-draft.ts';

export interface RegistrationWriterOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly replica: Replica;
  readonly writes: RetriedWrites;
}

export interface WriteContext {
  readonly caller: Caller;
  readonly namespace: string;
  readonly signal: AbortSignal;
  /** For the history. */
  readonly reason?: string;
}

/**
 * Turns edits of registrations into one conditional command. The edits are computed after a read barrier, and again
 * if `apply` finds that an instance they depend on has changed.
 */
export class RegistrationWriter {
  readonly registered: RegisteredInstances;
  readonly #options: RegistrationWriterOptions;

  constructor(options: RegistrationWriterOptions) {
    this.#options = options;
    this.registered = registeredIn(options.replica, options.clock);
  }

  /** Resolves once `registered` has every registration that was acknowledged before the call. */
  async caughtUp(signal: AbortSignal): Promise<void> {
    const { clock, replica } = this.#options;
    await retried(() => replica.readBarrier(), clock);
    await this.registered.whole(signal);
  }

  /** @param edit May run several times. If it throws, nothing is written. */
  async write(context: WriteContext, edit: (draft: RegistrationDraft) => void): Promise<void> {
    const { followUps } = await this.#commit(context, edit);
    const followUp = (draft: RegistrationDraft): void => followUps.forEach((each) => each(draft));
    const trial = this.#newDraft(context);
    followUp(trial);
    if (trial.changed().length === 0) return;
    // The request has taken effect, so a failed follow-up must not fail it. The next registration of the id retries it.
    await this.#commit(context, followUp).catch((error: unknown) => {
      if (!(error instanceof RollcallError)) throw error;
    });
  }

  #newDraft({ caller, namespace }: WriteContext, cutsOutputs: boolean = false): RegistrationDraft {
    const { access, replica } = this.#options;
    return new RegistrationDraft({
      access,
      caller,
      namespace,
      cutsOutputs,
      registered: this.registered,
      state: replica.state,
    });
  }

  /** Resolves with the draft of the last attempt. */
  async #commit(context: WriteContext, edit: (draft: RegistrationDraft) => void): Promise<RegistrationDraft> {
    const { caller, signal } = context;
    const { access, clock, replica } = this.#options;
    await needFeature(replica, 'service', 'several-checks');
    const committed = new Set<string>();
    let hasLongerOutputs = false;
    const attemptWith = async (cutsOutputs: boolean): Promise<RegistrationDraft> => {
      await this.caughtUp(signal);
      checkCredential(access, caller);
      const { state } = replica;
      const draft = this.#newDraft(context, cutsOutputs);
      edit(draft);
      updateAffectedServices(draft);
      updateAffectedAliases(draft);
      ({ hasLongerOutputs } = draft);
      const items = draft.items().filter(({ name }) => !committed.has(printedName(name)));
      for (const [body, changes] of commandsFor(items, state)) {
        await this.#execute(body, changes, context);
        for (const { name } of changes) committed.add(printedName(name));
      }
      return draft;
    };
    // If memory is full, truncate outputs rather than lose statuses: a large outage can produce many long outputs.
    const attempt = (): Promise<RegistrationDraft> =>
      attemptWith(false).catch((error: unknown) => {
        if (hasLongerOutputs && error instanceof RollcallError && error.reason === 'OVERLOADED')
          return attemptWith(true);
        throw error;
      });
    return retried(attempt, clock, conflicts).catch((error: unknown) => {
      // Below feature level 9, a second attempt misses the instance that the first one has removed.
      if (!(error instanceof NotFound && committed.size > 0)) throw error;
      return this.#newDraft(context);
    });
  }

  async #execute(
    body: CommandBody,
    changes: readonly InstanceChange[],
    { caller, reason = '' }: WriteContext,
  ): Promise<void> {
    const { replica, writes } = this.#options;
    const { revision } = await writes.execute({ body, caller, reason, subject: subjectOf(changes) });
    // Reads below `agent/` take no barrier, and should show the caller's own write.
    await replica.waitForRevision(revision).catch((error: unknown) => {
      if (!(error instanceof RollcallError)) throw error;
    });
  }
}

function commandsFor(
  items: readonly InstanceChange[],
  state: Registry,
): readonly (readonly [body: CommandBody, changes: readonly InstanceChange[]])[] {
  const changes = items.filter(({ kind }) => kind !== 'verify');
  if (changes.length === 0) return [];
  if (levelAllows(state.featureLevel, 'atomic-consul-writes')) return [[{ kind: 'change-instances', items }, changes]];
  return changes.map((change) => [commandBelowLevel9(change, state), [change]]);
}

function commandBelowLevel9(change: InstanceChange, state: Registry): CommandBody {
  const { ifRevision, name } = change;
  const view = state.view(name.namespace, name.service, name.id);
  const meta = view && metaOf(view);
  const incarnation = meta?.incarnation ?? 0;
  if (change.kind !== 'put') return { kind: 'deregister', name, incarnation };
  const { spec } = change;
  if (meta?.leaseId === 0) return { kind: 'update-at', name, spec, incarnation, modifyRevision: ifRevision };
  const lifetime = { kind: 'persistent' } as const;
  return { kind: 'register', name, spec, lifetime, ifAbsent: meta === undefined, ifIncarnation: incarnation };
}

function subjectOf(changes: readonly InstanceChange[]): CommandSubject {
  const { ifRevision, kind, name } = must(changes[0], 'a change');
  return {
    method: kind === 'remove' ? 'Deregister' : ifRevision === 0 ? 'Register' : 'Update',
    services: () => changes.map((change) => serviceTarget(change.name)),
    target: changes.length === 1 ? printedName(name) : `${printedName(name)} and ${changes.length - 1} more`,
  };
}
