import { printedName } from '../../../registry/api/rejection.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import type { InstanceReader } from '../../../registry/health/state-follower.ts';
import type { LeaderTask, LeaderTaskContext } from '../../../core/replica/leader-task.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { updateAliases } from './aliases.ts';
import { TooLarge } from '../body.ts';
import { hasConsulFields } from './consul-fields.ts';
import { updateNodeStatus } from './node-status.ts';
import type { Registered, RegisteredInstances } from './registered.ts';
import { RegistrationWriter, type RegistrationWriterOptions } from './registration-writer.ts';

/** Instances that are updated at the same time. */
const inFlightMax = 64;
const { signal } = new AbortController();

/**
 * Updates alias checks and the services of a node when their source changes without a request of their owner, such as
 * by a failed probe. It indexes nothing until the state contains a Consul registration.
 */
export class StatusUpdater implements InstanceReader {
  readonly #options: RegistrationWriterOptions;
  /** Instances whose derived statuses may be out of date. */
  readonly #pending = new Map<string, InstanceName>();
  /** Changes since the last tick. */
  readonly #changed = new Map<string, Registered>();
  #writer: RegistrationWriter | undefined;
  #isNeeded = false;
  #isLeader = false;
  #inFlight = 0;
  /** The revision of the permissions and the feature level when all instances were last examined. */
  #queuedAt = '';

  constructor(options: RegistrationWriterOptions) {
    this.#options = options;
  }

  put(_name: InstanceName, view: Uint8Array): void {
    this.#isNeeded ||= hasConsulFields(view);
  }

  leaderTask({ onError }: LeaderTaskContext): LeaderTask {
    return {
      lead: () => ([this.#isLeader, this.#queuedAt] = [true, '']),
      follow: () => (this.#isLeader = false),
      // The index of registrations reports the changes.
      applied: () => undefined,
      tick: () => this.#tick(onError),
    };
  }

  #tick(onError: LeaderTaskContext['onError']): void {
    if (!this.#isNeeded) return;
    const { access, replica } = this.#options;
    // Below feature level 9, the leader may run a version without this task.
    if (!this.#isLeader && this.#isUpgraded) {
      this.#pending.clear();
      this.#changed.clear();
      return;
    }
    this.#writer ??= this.#start();
    const now = `${access.revision} ${replica.state.featureLevel}`;
    const { registered } = this.#writer;
    if (!registered.isWhole) {
      this.#queuedAt = '';
      return;
    }
    if (this.#queuedAt !== now) for (const each of registered.all()) this.#examine(registered, each);
    this.#queuedAt = now;
    for (const changed of this.#changed.values()) {
      const affected =
        changed.record === undefined ? [changed] : registered.onNode(changed.name.namespace, changed.node);
      for (const each of affected) this.#examine(registered, each);
    }
    this.#changed.clear();
    for (const [key, name] of this.#pending) {
      if (this.#inFlight === inFlightMax) return;
      this.#pending.delete(key);
      this.#update(this.#writer, name).catch(onError);
    }
  }

  get #isUpgraded(): boolean {
    return levelAllows(this.#options.replica.state.featureLevel, 'atomic-consul-writes');
  }

  #start(): RegistrationWriter {
    const writer = new RegistrationWriter(this.#options);
    const { registered } = writer;
    registered.onChange((changed) => {
      if (!registered.isWhole) this.#queuedAt = '';
      else {
        this.#changed.set(printedName(changed.name), changed);
        this.#queue(registered.withAliasOf(changed.name.namespace, changed.node, changed.id));
      }
    });
    return writer;
  }

  #examine(registered: RegisteredInstances, instance: Registered): void {
    const { aliases, hasStaleCondition, name, node, nodeDigest } = instance;
    const isStale = hasStaleCondition || nodeDigest !== registered.recordEntry(name.namespace, node)?.nodeDigest;
    if (aliases.length > 0 || (isStale && this.#isUpgraded)) this.#queue([instance]);
  }

  #queue(instances: readonly Pick<Registered, 'name'>[]): void {
    for (const { name } of instances) this.#pending.set(printedName(name), name);
  }

  async #update(writer: RegistrationWriter, name: InstanceName): Promise<void> {
    const { memberId } = this.#options.replica;
    const caller = { actor: `member:${memberId}`, origin: memberId };
    this.#inFlight += 1;
    try {
      await writer.write({ caller, namespace: name.namespace, signal }, (draft) => {
        if (draft.isSeparate) updateNodeStatus(draft, name);
        const instance = draft.get(name);
        const aliases = instance?.written.checks.filter(({ alias }) => alias !== undefined) ?? [];
        // A write would take a leased instance from its owner.
        if (aliases.length === 0 || Number(instance?.meta?.leaseId ?? 0) !== 0) return;
        // Older versions copy the target's probe instead of a status, and need it for as long as one can start.
        if (this.#isUpgraded || aliases.every(({ status }) => status !== undefined)) updateAliases(draft, name);
      });
    } catch (error) {
      if (!(error instanceof RollcallError || error instanceof TooLarge)) throw error;
      if (error instanceof RollcallError && error.reason !== 'INVALID_FIELD') this.#queue([{ name }]);
    } finally {
      this.#inFlight -= 1;
    }
  }
}
