import type { Clock, Timer } from '../../base/clock.ts';
import { priorities } from '../../domain/routing/routing.ts';
import { addressKeyOf } from '../../domain/routing/shared-addresses.ts';
import { clientLimits } from '../limits.ts';
import type { InstanceFilter } from '../types.ts';
import type { RoutedEndpoint, RoutingAnswer } from './routing-answer.ts';

/** No check or drain reaches kept targets. While all fail, they retain this part of their shares, to show a recovery. */
const trialShare = 0.1;

interface KeptTarget extends RoutedEndpoint {
  /** Set if `id` was changed to keep it unique. */
  readonly originalId?: string;
}

/**
 * After a change of the cluster id, keeps the targets that the new cluster does not know: a restored or empty cluster
 * knows less than its callers. Each keeps its share, and the new answer divides the rest.
 * @internal
 */
export class KeptTargets {
  readonly #clock: Clock;
  readonly #onExpired: () => void;
  /** Tags and metadata may name a role, such as primary, which two instances must not have at once. */
  readonly #selectsRole: boolean;
  readonly #failing = new Set<string>();
  #last: RoutingAnswer | undefined;
  #kept: readonly KeptTarget[] = [];
  /** The sum of the shares of priority 0 before the change. */
  #total = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, filter: InstanceFilter | undefined, onExpired: () => void) {
    this.#clock = clock;
    this.#onExpired = onExpired;
    this.#selectsRole = [filter, ...(filter?.except ?? [])].some(
      (each) => each?.tags?.length || each?.metadata?.length,
    );
  }

  get size(): number {
    return this.#kept.length;
  }

  /** Applies the next routing answer. */
  update(answer: RoutingAnswer): void {
    if (this.#last?.failsOpen && this.#last.clusterId !== answer.clusterId) this.#keep();
    this.#last = answer;
    if (!answer.failsOpen || answer.drained?.tooMany || (this.#selectsRole && answer.targets.length > 0))
      this.#kept = [];
    if (this.#kept.length === 0) return;
    const addresses = new Set(answer.targets.map(addressKeyOf));
    const ids = new Set(answer.targets.map(({ id }) => id));
    const drained = new Set(answer.drained?.ids);
    this.#kept = this.#kept
      .filter((target) => !addresses.has(addressKeyOf(target)) && !drained.has(target.originalId ?? target.id))
      // A backup may have the same id at a former address.
      .map((target) =>
        ids.has(target.id)
          ? { originalId: target.id, ...target, id: `${target.id}@${target.address}:${target.port}` }
          : target,
      );
  }

  /** The targets of the last answer, and the kept ones in groups of their own. */
  targets(): readonly RoutedEndpoint[] {
    const fresh = this.#last?.targets ?? [];
    if (this.#kept.length === 0) return fresh;
    const works = this.#kept.some(({ id, priority }) => priority === priorities.called && !this.#failing.has(id));
    const kept = works ? this.#kept : this.#kept.map((each) => ({ ...each, share: each.share * trialShare }));
    const scale = (this.#total - calledShare(kept)) / calledShare(fresh);
    const groups = fresh.reduce((count, { group }) => Math.max(count, group + 1), 0);
    const scaled = fresh.map((target) => {
      if (scale <= 0) return { ...target, priority: Math.max(target.priority, priorities.lastResort) };
      return target.priority === priorities.called ? { ...target, share: target.share * scale } : target;
    });
    return [...scaled, ...kept.map((target) => ({ ...target, group: groups + target.group }))];
  }

  /**
   * Returns the ids that a retry must skip. After a target of the new cluster fails, the retry goes to a kept target,
   * since a restored backup may list many dead instances.
   */
  exceptions(tried: ReadonlySet<string> | undefined): ReadonlySet<string> | undefined {
    if (tried === undefined || !this.#kept.some(({ id, priority }) => priority === priorities.called && !tried.has(id)))
      return tried;
    const fresh = this.#last?.targets.map(({ id }) => id) ?? [];
    return fresh.some((id) => tried.has(id)) ? new Set([...tried, ...fresh]) : tried;
  }

  /** Returns whether the shares may have changed. */
  setFailing(id: string, isFailing: boolean): boolean {
    if (!isFailing) return this.#failing.delete(id);
    if (this.#failing.has(id) || !this.#kept.some((target) => target.id === id)) return false;
    this.#failing.add(id);
    return true;
  }

  /** Returns whether the target was kept until now. */
  drop(id: string): boolean {
    const { size } = this;
    this.#kept = this.#kept.filter((target) => target.id !== id);
    return this.size < size;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #keep(): void {
    // A second cluster change does not extend how long targets are kept.
    if (this.#kept.length === 0) {
      const expire = (): void => {
        if (this.#kept.length === 0) return;
        this.#kept = [];
        this.#onExpired();
      };
      this.#timer?.cancel();
      this.#timer = this.#clock.setTimer(clientLimits.keptTargetsMs, expire, { unref: true });
    }
    this.#failing.clear();
    this.#kept = this.targets();
    this.#total = calledShare(this.#kept);
  }
}

function calledShare(targets: readonly RoutedEndpoint[]): number {
  return targets.reduce((sum, { priority, share }) => (priority === priorities.called ? sum + share : sum), 0);
}
