import type { Clock } from '../../base/clock.ts';
import { groupBy } from '../../base/group-by.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import {
  isCallable,
  isOffered,
  metaOf,
  socketsOf,
  specOf,
  statusOf,
} from '../../core/state-machine/codecs/view-codec.ts';
import type { ChangeEvent, InstanceName } from '../../core/state-machine/types.ts';
import { isCrash, isFromRun } from '../../domain/instances/exit-reason.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { serviceTarget } from '../api/allowed-commands.ts';
import { stateOf } from '../api/registry/health-tally.ts';
import { type Finding, namesOf, problemLimits } from './finding.ts';
import { type Place, placeOf } from './placement.ts';

export interface Loss extends Place {
  readonly createdMs: number;
  /** How its program has ended; '': its lease has expired. */
  readonly crash: string;
  /** Instances that had started by then have not replaced it. */
  readonly unreplacedMs?: number;
}

export interface Flaps {
  readonly instance: string;
  /** The latest ones. */
  readonly timesMs: readonly number[];
  readonly how: string;
  /** If it has deregistered itself the last time. */
  readonly left: Place | undefined;
}

export interface Departure {
  readonly startMs: number;
  readonly leftMs: number;
}

export type Recorded<Value> = Value & { readonly target: string; readonly atMs: number };

/** A member that is further behind is replaying old changes. */
const currentMsMax = 10_000;
const departuresMax = 20;
const statusDraining = 3;

/** Like `stateOf`, but the checks of an instance that is stopping, or in Consul's maintenance mode, may fail. */
export function judgedStateOf(view: Uint8Array): ReturnType<typeof stateOf> {
  const state = stateOf(view);
  return state === 'failing' && statusOf(specOf(view)) === statusDraining ? undefined : state;
}

/** A caller without a session changes its weight or metadata by registering again, as through the gateway. */
function isUpdate(before: Uint8Array, after: Uint8Array): boolean {
  const [former, present] = [specOf(before), specOf(after)];
  const hasMoved = JSON.stringify(socketsOf(former)) !== JSON.stringify(socketsOf(present));
  return !hasMoved && Buffer.compare(former, present) !== 0;
}

/** Records that are forgotten after some time. Each namespace has its own limit. */
class Recent<Value> {
  readonly #keptMs: number;
  readonly #byNamespace = new Map<string, Map<string, Recorded<Value>>>();
  #size = 0;

  constructor(keptMs: number) {
    this.#keptMs = keptMs;
  }

  /** `make` runs only if there is capacity. */
  set(name: InstanceName, atMs: number, make: (known: Value | undefined) => Value): void {
    const own = this.#byNamespace.get(name.namespace) ?? new Map<string, Recorded<Value>>();
    const key = `${name.service}/${name.id}`;
    const known = own.get(key);
    if (known === undefined) {
      if (own.size >= problemLimits.findingsMax || this.#size >= problemLimits.collectedMax) return;
      this.#size += 1;
    }
    this.#byNamespace.set(name.namespace, own.set(key, { target: serviceTarget(name), atMs, ...make(known) }));
  }

  has({ id, namespace, service }: InstanceName): boolean {
    return this.#byNamespace.get(namespace)?.has(`${service}/${id}`) === true;
  }

  delete({ id, namespace, service }: InstanceName): void {
    if (this.#byNamespace.get(namespace)?.delete(`${service}/${id}`)) this.#size -= 1;
  }

  prune(nowMs: number): void {
    for (const [namespace, own] of this.#byNamespace) {
      for (const [key, { atMs }] of own) if (nowMs - atMs >= this.#keptMs && own.delete(key)) this.#size -= 1;
      if (own.size === 0) this.#byNamespace.delete(namespace);
    }
  }

  byService(): ReadonlyMap<string, readonly Recorded<Value>[]> {
    return groupBy(
      [...this.#byNamespace.values()].flatMap((own) => [...own.values()]),
      ({ target }) => target,
    );
  }
}

/** What has recently happened to instances. Every member records it, so that a new leader knows it too. */
export class InstanceEvents {
  readonly losses = new Recent<Loss>(thresholds.recentMs);
  readonly flaps = new Recent<Flaps>(thresholds.flapsWithinMs);
  /** One record for each service from which a long-lived instance was deregistered. */
  readonly removals = new Recent<object>(thresholds.recentMs);
  /** For each service, the youngest of its deregistered instances. They may have replaced lost ones. */
  readonly departures = new Recent<{ readonly all: readonly Departure[] }>(thresholds.recentMs);
  /** This member has seen all changes since then, Unix ms. */
  completeSinceMs: number;

  constructor(replica: Pick<Replica, 'ageMs' | 'onApplied' | 'onReplaced'>, clock: Clock) {
    this.completeSinceMs = clock.wallMs();
    replica.onReplaced(() => (this.completeSinceMs = clock.wallMs()));
    replica.onApplied(({ events }) => {
      if (events.length === 0) return;
      const nowMs = clock.wallMs();
      if (replica.ageMs() > currentMsMax) this.completeSinceMs = nowMs;
      else for (const event of events) this.#record(event, nowMs);
    });
  }

  prune(nowMs: number): void {
    for (const each of [this.losses, this.flaps, this.removals, this.departures]) each.prune(nowMs);
  }

  /** Restores the records behind open findings that this member has missed, so that the usual remedies end them. */
  adopt(listed: readonly Finding[], state: Registry, nowMs: number): void {
    for (const {
      endedMs,
      evidence,
      host,
      instance,
      kind,
      lastStartMs,
      lost,
      sinceMs,
      target,
      version,
      zone,
    } of listed) {
      if (endedMs > 0 || sinceMs >= this.completeSinceMs || nowMs - sinceMs >= thresholds.recentMs) continue;
      const name = { id: instance, ...namesOf(target) };
      if (kind === 'service-removed' && !this.removals.has(name)) this.removals.set(name, sinceMs, () => ({}));
      if (!lost || instance === '' || this.losses.has(name)) continue;
      if (state.view(name.namespace, name.service, instance) !== undefined) continue;
      const [crash, unreplacedMs] = [isCrash(evidence) ? evidence : '', lastStartMs || sinceMs];
      this.losses.set(name, sinceMs, () => ({ createdMs: 0, crash, unreplacedMs, host, instance, version, zone }));
    }
  }

  /** Whether an instance may still flap, by changes that this member has missed. */
  mayFlap({ instance, sinceMs, target }: Finding, state: Registry, nowMs: number): boolean {
    const { completeSinceMs } = this;
    const isRecent = nowMs - completeSinceMs < thresholds.flapsWithinMs && nowMs - sinceMs < thresholds.recentMs;
    if (sinceMs >= completeSinceMs || !isRecent) return false;
    const name = { id: '', ...namesOf(target) };
    const view = state.view(name.namespace, name.service, instance);
    return view === undefined ? !this.departures.has(name) && !this.removals.has(name) : stateOf(view) !== 'drained';
  }

  /** Runs for every change. */
  #record(event: ChangeEvent, nowMs: number): void {
    const { before, name } = event;
    if (before === undefined) return this.losses.delete(name);
    const { createTimeMs: createdMs, leaseId } = metaOf(before);
    if (event.kind === 'put') {
      if (!isCallable(before)) return;
      if (judgedStateOf(event.view) === 'failing') this.#flapped(name, 'it has gone down', nowMs);
      else if (leaseId !== 0 && metaOf(event.view).leaseId !== leaseId && !isUpdate(before, event.view))
        this.#flapped(name, 'a new registration has replaced it', nowMs);
    } else if (event.cause !== 'lease-expired' && !isCrash(event.reason)) {
      const service = { ...name, id: '' };
      if (leaseId === 0 || nowMs - createdMs > thresholds.longLivedMs) this.removals.set(service, nowMs, () => ({}));
      const isShortLived = leaseId !== 0 && nowMs - createdMs < thresholds.shortLivedMs && !isFromRun(event.reason);
      if (isShortLived && stateOf(before) !== 'drained')
        this.#flapped(name, 'it has deregistered soon after its start', nowMs, placeOf(before));
      if (judgedStateOf(before) === 'failing') return;
      this.departures.set(service, nowMs, (known) => ({
        all: [{ startMs: createdMs, leftMs: nowMs }, ...(known?.all ?? [])]
          .sort((a, b) => b.startMs - a.startMs)
          .slice(0, departuresMax),
      }));
    } else if (isOffered(before) || judgedStateOf(before) === 'failing') {
      const crash = isCrash(event.reason) ? event.reason : '';
      this.losses.set(name, nowMs, () => ({ createdMs, crash, ...placeOf(before) }));
      if (isCallable(before)) this.#flapped(name, crash ? 'it has crashed' : 'its lease has expired', nowMs);
    }
  }

  #flapped(name: InstanceName, how: string, nowMs: number, left?: Place): void {
    this.flaps.set(name, nowMs, (known) => ({
      instance: name.id,
      how,
      left,
      timesMs: [...(known?.timesMs ?? []), nowMs].slice(-thresholds.flaps),
    }));
  }
}
