import { pendingFailure } from '../../domain/instances/check-failures.ts';
import { type HealthCounts, type ServiceDetails, serviceDetailsMax } from '../../domain/instances/health-counts.ts';
import { hostOf } from '../../core/state-machine/codecs/host-of.ts';
import {
  isCallable,
  specOf,
  statusOf,
  storedConditionOf,
  versionAndZoneOf,
} from '../../core/state-machine/codecs/view-codec.ts';
import { rollcall } from '../../gen/rollcall.js';

export type Tally = Record<keyof HealthCounts, number>;
type InstanceState = 'callable' | 'drained' | 'failing' | undefined;

const statusDown: number = rollcall.v1.InstanceStatus.INSTANCE_STATUS_DOWN;

export function emptyTally(): Tally {
  return { registered: 0, callable: 0, failing: 0, drained: 0 };
}

/** Undefined: starting or stopping. A drain wins over a failure, since maintenance makes checks fail. */
export function stateOf(view: Uint8Array): InstanceState {
  if (isCallable(view)) return 'callable';
  const condition = storedConditionOf(view);
  if (condition?.drain !== undefined) return 'drained';
  const hasFailed = (condition?.failure ?? 0) > 0 && condition?.failure !== pendingFailure;
  return hasFailed || statusOf(specOf(view)) === statusDown ? 'failing' : undefined;
}

export function addTo(tally: Tally, state: InstanceState): void {
  tally.registered += 1;
  if (state !== undefined) tally[state] += 1;
}

/** Counts the instances of one service, also by version and by cause of failure. */
export class ServiceTally {
  readonly total = emptyTally();
  readonly #versions = new Map<string, Tally>();
  readonly #failures = new Map<string, ServiceDetails['failures'][number]>();

  add(view: Uint8Array): void {
    const state = stateOf(view);
    const spec = specOf(view);
    const { version, zone } = versionAndZoneOf(spec);
    addTo(this.total, state);
    const ofVersion = this.#versions.get(version) ?? emptyTally();
    addTo(ofVersion, state);
    if (this.#versions.size < serviceDetailsMax) this.#versions.set(version, ofVersion);
    if (state !== 'failing') return;
    const host = hostOf(spec);
    const failure = storedConditionOf(view)?.failure ?? 0;
    const key = `${failure} ${host} ${zone}`;
    const instances = (this.#failures.get(key)?.instances ?? 0) + 1;
    if (instances > 1 || this.#failures.size < serviceDetailsMax) {
      this.#failures.set(key, { host, zone, failure, instances });
    }
  }

  details(): ServiceDetails {
    const { drained, failing } = this.total;
    const versions = Array.from(this.#versions, ([version, tally]) => ({ version, ...tally }));
    return { failing, drained, versions, failures: [...this.#failures.values()] };
  }
}
