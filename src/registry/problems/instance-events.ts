import { statusStarting } from '../../domain/instance-status.ts';
import type { Clock } from '../../base/clock.ts';
import { groupBy } from '../../base/group-by.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import {
  isOffered,
  metaOf,
  socketsOf,
  specOf,
  storedConditionOf,
  statusOf,
  versionAndZoneOf,
} from '../../core/state-machine/codecs/view-codec.ts';
import type { ChangeEvent, InstanceName } from '../../core/state-machine/types.ts';
import { isCrash, isFromRun } from '../../domain/released-texts.ts';
import { pendingFailure } from '../../domain/instances/check-failures.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { namesOf } from '../../domain/service-target.ts';
import { serviceTarget } from '../auth/permissions.ts';
import { stateOf } from '../health/health-tally.ts';
import { hasMoved, isStopping, judgedStateOf, mishapOf, mishapTexts, takenFromSessions } from '../health/mishaps.ts';
import { type Finding, hasCause, problemLimits } from './finding.ts';
import { type Place, placeOf } from './placement.ts';

export interface Loss extends Place {
  readonly createdMs: number;
  /** How its program has ended; '': its lease has expired. */
  readonly crash: string;
  /** It had not become ready, so its loss only prolongs an outage. */
  readonly wasStarting?: boolean;
  /** Instances that had started by then have not replaced it. */
  readonly unreplacedMs?: number;
}

export interface Flaps {
  readonly instance: string;
  /** The latest ones. */
  readonly timesMs: readonly number[];
  readonly how: string;
  /** Once is enough. */
  readonly isCertain: boolean;
  /** If it was deregistered the last time. */
  readonly left: Place | undefined;
}

export interface Departure {
  readonly version: string;
  readonly startMs: number;
  readonly leftMs: number;
}

/** A lost instance has registered again. That continues its first life, and so replaces no further instance. */
export interface Return {
  readonly startMs: number;
  readonly firstMs: number;
}

export type Recorded<Value> = Value & { readonly target: string; readonly atMs: number };

/** A member that is further behind is replaying old changes. */
const currentMsMax = 10_000;
const departuresMax = 20;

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

  get({ id, namespace, service }: InstanceName): Value | undefined {
    return this.#byNamespace.get(namespace)?.get(`${service}/${id}`);
  }

  has(name: InstanceName): boolean {
    return this.get(name) !== undefined;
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
  readonly returns = new Recent<Return>(thresholds.recentMs);
  readonly flaps = new Recent<Flaps>(thresholds.flapsWithinMs);
  /** One record for each service from which a long-lived instance was deregistered. */
  readonly removals = new Recent<object>(thresholds.recentMs);
  /** For each service, the youngest of its deregistered instances. They may have replaced lost ones. */
  readonly departures = new Recent<{ readonly all: readonly Departure[] }>(thresholds.recentMs);
  /** This member has seen all changes since then, Unix ms. */
  completeSinceMs: number;

  constructor(replica: Pick<Replica, 'ageMs' | 'onApplied' | 'onReplaced' | 'state'>, clock: Clock) {
    this.completeSinceMs = clock.wallMs();
    replica.onReplaced(() => (this.completeSinceMs = clock.wallMs()));
    replica.onApplied(({ events, sessions }) => {
      if (events.length === 0) return;
      const nowMs = clock.wallMs();
      if (replica.ageMs() > currentMsMax) return void (this.completeSinceMs = nowMs);
      const isTaken = takenFromSessions(sessions);
      for (const event of events) this.#record(event, nowMs, isTaken(event.name) ? replica.state : undefined);
    });
  }

  prune(nowMs: number): void {
    for (const each of [this.losses, this.returns, this.flaps, this.removals, this.departures]) each.prune(nowMs);
  }

  /** Restores the records behind open findings that this member has missed, so that the usual remedies end them. */
  adopt(listed: readonly Finding[], state: Registry, nowMs: number): void {
    for (const each of listed) {
      const { endedMs, evidence, host, instance, kind, lastStartMs, lost, sinceMs, target, version, zone } = each;
      if (endedMs > 0 || sinceMs >= this.completeSinceMs || nowMs - sinceMs >= thresholds.recentMs) continue;
      const name = { id: instance, ...namesOf(target) };
      if (kind === 'service-removed' && !this.removals.has(name)) this.removals.set(name, sinceMs, () => ({}));
      if (!lost || instance === '' || this.losses.has(name)) continue;
      if (isBack(state.view(name.namespace, name.service, instance))) continue;
      const [crash, unreplacedMs] = [hasCause(each, 'crash') ? evidence : '', lastStartMs || sinceMs];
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

  /**
   * Runs for every change.
   *
   * @param state Given if somebody else has taken the instance from its session.
   */
  #record(event: ChangeEvent, nowMs: number, state: Registry | undefined): void {
    const { before, name } = event;
    const loss = this.losses.get(name);
    if (event.kind === 'put' && loss !== undefined) {
      const startMs = metaOf(event.view).createTimeMs;
      this.returns.set(name, nowMs, (known) => ({ startMs, firstMs: known?.firstMs ?? loss.createdMs }));
      if (!isStarting(event.view)) this.losses.delete(name);
    }
    if (before === undefined) return;
    const mishap = mishapOf(event);
    if (event.kind === 'put' && state !== undefined && hasMoved(before, event.view)) {
      const how = `a process at ${addressOf(event.view)} has taken its id from one at ${addressOf(before)}`;
      return this.#flapped(name, how, nowMs, { isCertain: true });
    }
    if (mishap !== undefined) this.#flapped(name, mishapTexts[mishap], nowMs);
    if (event.kind === 'put') return;
    const { createTimeMs: createdMs, leaseId } = metaOf(before);
    const wasStarting = isStarting(before);
    if (event.cause !== 'lease-expired' && !isCrash(event.reason)) {
      const service = { ...name, id: '' };
      if (leaseId === 0 || nowMs - createdMs > thresholds.longLivedMs) this.removals.set(service, nowMs, () => ({}));
      const isShortLived = leaseId !== 0 && nowMs - createdMs < thresholds.shortLivedMs && !isFromRun(event.reason);
      if (isShortLived && stateOf(before) !== 'drained' && !isStopping(before)) {
        const how = state
          ? `${authorOf(event, state)} has deregistered it`
          : 'it has deregistered soon after its start';
        this.#flapped(name, how, nowMs, { left: placeOf(before) });
      }
      if (wasStarting || judgedStateOf(before) === 'failing') return;
      const { version } = versionAndZoneOf(specOf(before));
      this.departures.set(service, nowMs, (known) => ({
        all: [{ version, startMs: createdMs, leftMs: nowMs }, ...(known?.all ?? [])]
          .sort((a, b) => b.startMs - a.startMs)
          .slice(0, departuresMax),
      }));
    } else if (wasStarting || isOffered(before) || judgedStateOf(before) === 'failing') {
      const crash = isCrash(event.reason) ? event.reason : '';
      // If it was already lost while ready, a failed restart keeps that loss listed.
      const wasNeverReady = (known: Loss | undefined): boolean =>
        wasStarting && (known === undefined || !!known.wasStarting);
      this.losses.set(name, nowMs, (known) => ({
        ...placeOf(before),
        createdMs,
        crash,
        wasStarting: wasNeverReady(known),
      }));
    }
  }

  #flapped(name: InstanceName, how: string, nowMs: number, more?: Partial<Flaps>): void {
    this.flaps.set(name, nowMs, (known) => ({
      instance: name.id,
      how,
      left: undefined,
      isCertain: false,
      timesMs: [...(known?.timesMs ?? []), nowMs].slice(-thresholds.flaps),
      ...more,
    }));
  }
}

/** @param view Of the id of a lost instance. */
export function isBack(view: Uint8Array | undefined): boolean {
  return view !== undefined && !isStarting(view);
}

export function isStarting(view: Uint8Array): boolean {
  return statusOf(specOf(view)) === statusStarting || storedConditionOf(view)?.failure === pendingFailure;
}

function addressOf(view: Uint8Array): string {
  const [first] = socketsOf(specOf(view));
  return first === undefined ? 'no address' : `${first.address}:${first.port}`;
}

function authorOf({ name, revision }: ChangeEvent, state: Registry): string {
  const [{ by } = {}] = state.latestChanges(name.namespace, name.service, revision + 1);
  return by === undefined ? 'another client' : `another client, ${by.actor} at ${by.origin},`;
}
