import { mayHaveAlias } from '../../../registry/api/alias-marker.ts';
import { printedName } from '../../../registry/api/rejection.ts';
import { RollcallError } from '../../../base/errors.ts';
import { levelAllows } from '../../../base/feature-levels.ts';
import type { InstanceReader } from '../../../registry/health/state-follower.ts';
import type { LeaderTask } from '../../../core/replica/leader-task.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { updateAliases } from './aliases.ts';
import { TooLarge } from '../body.ts';
import type { Registered } from './registered.ts';
import { RegistrationWriter, type RegistrationWriterOptions } from './registration-writer.ts';

/** Instances that are updated at the same time. */
const inFlightMax = 64;
const { signal } = new AbortController();

/**
 * Updates alias checks when their target changes without a request of their owner, such as by a failed probe. It
 * indexes nothing until the state contains an alias check.
 */
export class AliasUpdater implements LeaderTask, InstanceReader {
  readonly #options: RegistrationWriterOptions;
  /** Instances whose alias checks may be out of date. */
  readonly #pending = new Map<string, InstanceName>();
  #writer: RegistrationWriter | undefined;
  #isNeeded = false;
  #isLeader = false;
  #inFlight = 0;
  /** The revision of the permissions and the feature level when all alias checks were last queued. */
  #queuedAt = '';

  constructor(options: RegistrationWriterOptions) {
    this.#options = options;
  }

  put(_name: InstanceName, view: Uint8Array): void {
    this.#isNeeded ||= mayHaveAlias(view);
  }

  lead(): void {
    this.#isLeader = true;
    this.#queuedAt = '';
  }

  follow(): void {
    this.#isLeader = false;
  }

  applied(): void {
    // The index of registrations reports the changes.
  }

  tick(): void {
    if (!this.#isNeeded) return;
    const { access, replica } = this.#options;
    // Below feature level 9, the leader may run a version without this task.
    if (!this.#isLeader && this.#isUpgraded) {
      this.#pending.clear();
      return;
    }
    this.#writer ??= this.#start();
    const now = `${access.revision} ${replica.state.featureLevel}`;
    if (this.#queuedAt !== now) this.#queue(this.#writer.registered.withAliases());
    this.#queuedAt = now;
    for (const [key, name] of this.#pending) {
      if (this.#inFlight === inFlightMax) return;
      this.#pending.delete(key);
      void this.#update(this.#writer, name);
    }
  }

  get #isUpgraded(): boolean {
    return levelAllows(this.#options.replica.state.featureLevel, 'atomic-consul-writes');
  }

  #start(): RegistrationWriter {
    const writer = new RegistrationWriter(this.#options);
    writer.registered.onChange((changed) => {
      if (changed.aliases.length > 0) this.#queue([changed]);
      this.#queue(writer.registered.withAliasOf(changed.name.namespace, changed.node, changed.id));
    });
    return writer;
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
