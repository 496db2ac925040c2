import type { Access } from '../../auth/access.ts';
import type { Identity } from '../../auth/identity.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import { inTurns } from '../../../base/in-turns.ts';
import type { ServiceDetails } from '../../../domain/instances/health-counts.ts';
import { checkOf } from '../../health/check.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { Registry, ServiceName, ServiceSummary } from '../../../core/state-machine/interfaces.ts';
import { isCallable, isOffered, metaOf, storedConditionOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { walkServices, walkViews } from '../../../core/state-machine/walk-state.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { ServiceTally } from '../../health/health-tally.ts';

/** How many instances a service has, and how many of them can be called. */
export interface ServiceCount extends ServiceName, ServiceDetails {
  readonly registered: number;
  readonly callable: number;
  /** No instance is callable, but some are excluded only by a failing check. */
  readonly degraded: boolean;
}

export interface ServicesCounted {
  /** Every change up to here is counted. */
  readonly revision: number;
  readonly services: readonly ServiceCount[];
}

export interface ServiceCountsOptions {
  readonly replica: Replica;
  readonly access: Access;
  readonly clock: Clock;
  /** Default `serviceCountLimits`. */
  readonly limits?: ServiceCountLimits;
}

export interface ServiceCountLimits {
  /** How long a service without instances is still reported, so that its alert does not resolve unnoticed. */
  readonly goneMsMax: number;
  /** The maximum number of such empty services. */
  readonly goneMax: number;
}

export const serviceCountLimits: ServiceCountLimits = { goneMsMax: 7 * 86_400_000, goneMax: 10_000 };

/** Changes within this window cause one notification. */
const gatherMs = 200;
/** Services or instances that are read at once. */
const pageMax = 250;

interface Counted {
  readonly count: ServiceCount;
  readonly modifyRevision: number;
  /** When the count changes through the passage of time alone. */
  readonly dueMs: number;
}

/** A failing instance that will be removed automatically is counted only this long; alerts concern the others. */
const failingMsMax = 3_600_000;

/** Counts the instances of all services, including recently emptied ones. Only changed services are recounted. */
export class ServiceCounts {
  readonly #options: ServiceCountsOptions;
  readonly #limits: ServiceCountLimits;
  /** By `namespace/service`, as last counted. */
  #present: ReadonlyMap<string, Counted> = new Map();
  /** Services without instances; the first is forgotten first. */
  readonly #gone = new Map<string, { readonly count: ServiceCount; readonly untilMs: number }>();
  /** A replaced state may have different instances at the same revision. */
  #isStateNew = true;
  #counting: Promise<ServicesCounted> | undefined;
  #countedTo = -1;
  #dueMs = Number.POSITIVE_INFINITY;
  readonly #followers = new Set<() => void>();
  #due: Timer | undefined;

  constructor(options: ServiceCountsOptions) {
    this.#options = options;
    this.#limits = options.limits ?? serviceCountLimits;
    options.replica.onReplaced(() => {
      this.#isStateNew = true;
      this.#changed();
    });
    options.replica.onApplied(({ events }) => {
      if (events.length > 0) this.#changed();
    });
  }

  /** Calls the listener shortly after changes. Returns a function that unsubscribes. */
  follow(listener: () => void): () => void {
    this.#followers.add(listener);
    return () => this.#followers.delete(listener);
  }

  /** Counts for the services that the caller may read. Rejects if it may read none, or this member does not serve. */
  async of(caller: Identity): Promise<ServicesCounted> {
    const { access, clock, replica } = this.#options;
    replica.assertServing();
    access.check('ListServices', caller);
    this.#counting ??= this.#counted().finally(() => {
      this.#counting = undefined;
    });
    const counted = await this.#counting;
    if (access.enforcement !== 'on') return counted;
    return { ...counted, services: await inTurns(seenBy(access, caller, counted.services), clock) };
  }

  /** Concurrent readers share one scan of the state. */
  async #counted(): Promise<ServicesCounted> {
    const { clock, replica } = this.#options;
    const { revision } = replica.state.position;
    const isDue = this.#dueMs <= clock.wallMs();
    if (revision !== this.#countedTo || this.#isStateNew || isDue) await inTurns(this.#count(replica.state), clock);
    this.#countedTo = revision;
    return { revision, services: [...Array.from(this.#present.values(), ({ count }) => count), ...this.#stillGone()] };
  }

  #changed(): void {
    if (this.#followers.size === 0 || this.#due !== undefined) return;
    this.#due = this.#options.clock.setTimer(gatherMs, () => {
      this.#due = undefined;
      for (const listener of this.#followers) listener();
    });
  }

  *#count(state: Registry): Generator<void, void> {
    const before = this.#present;
    const isNew = this.#isStateNew;
    this.#isStateNew = false;
    const present = new Map<string, Counted>();
    const nowMs = this.#options.clock.wallMs();
    for (const summary of walkServices(() => state, pageMax)) {
      const key = serviceTarget(summary);
      const known = isNew ? undefined : before.get(key);
      const isUnchanged = known?.modifyRevision === summary.modifyRevision && known.dueMs > nowMs;
      present.set(key, isUnchanged ? known : yield* counted(state, summary, nowMs));
      this.#gone.delete(key);
      yield;
    }
    const former: ServiceName[] = [];
    for (const [key, { count }] of before) if (!present.has(key)) former.push(count);
    // Some may have left before this member started.
    for (const name of isNew ? [...former, ...state.remembered()] : former) {
      yield;
      const key = serviceTarget(name);
      if (present.has(key) || this.#gone.has(key)) continue;
      const found = yield* counted(state, { ...name, modifyRevision: 0 }, nowMs);
      // It may have come back during the count.
      if (found.count.registered > 0) present.set(key, found);
      else this.#addGone(state, found.count);
    }
    this.#present = present;
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (const { dueMs } of present.values()) if (dueMs < this.#dueMs) this.#dueMs = dueMs;
  }

  #addGone(state: Registry, count: ServiceCount): void {
    const nowMs = this.#options.clock.wallMs();
    const [last] = state.latestChanges(count.namespace, count.service, state.position.revision + 1);
    const untilMs = (last?.by?.wallMs ?? nowMs) + this.#limits.goneMsMax;
    if (untilMs <= nowMs) return;
    this.#gone.set(serviceTarget(count), { count, untilMs });
    const [first] = this.#gone.keys();
    if (this.#gone.size > this.#limits.goneMax && first !== undefined) this.#gone.delete(first);
  }

  #stillGone(): ServiceCount[] {
    const nowMs = this.#options.clock.wallMs();
    for (const [key, { untilMs }] of this.#gone) if (untilMs <= nowMs) this.#gone.delete(key);
    return Array.from(this.#gone.values(), ({ count }) => count);
  }
}

function* counted(
  state: Registry,
  { namespace, service, modifyRevision }: Omit<ServiceSummary, 'instances'>,
  nowMs: number,
): Generator<void, Counted> {
  const tally = new ServiceTally();
  let isAnyOffered = false;
  let dueMs = Number.POSITIVE_INFINITY;
  for (const views of walkViews(() => state, { namespace, service }, pageMax)) {
    for (const view of views) {
      const untilMs = countedUntil(view);
      if (untilMs > nowMs && untilMs < dueMs) dueMs = untilMs;
      if (untilMs <= nowMs) continue;
      tally.add(view);
      isAnyOffered ||= isOffered(view);
    }
    // A page is valid only until the next change, so its steps are counted afterwards.
    for (const _ of views) yield;
  }
  const { callable, registered } = tally.total;
  const degraded = callable === 0 && isAnyOffered;
  return { count: { namespace, service, registered, callable, degraded, ...tally.details() }, modifyRevision, dueMs };
}

function countedUntil(view: Uint8Array): number {
  if (isCallable(view)) return Number.POSITIVE_INFINITY;
  const { leaseId, modifyTimeMs } = metaOf(view);
  if (leaseId !== 0 || checkOf(view)?.removeAfterMs === undefined) return Number.POSITIVE_INFINITY;
  return (storedConditionOf(view)?.failingSinceMs || modifyTimeMs) + failingMsMax;
}

function* seenBy(
  access: Access,
  caller: Identity,
  counts: readonly ServiceCount[],
): Generator<void, readonly ServiceCount[]> {
  const seen: ServiceCount[] = [];
  for (const count of counts) {
    if (access.sees(caller, serviceTarget(count))) seen.push(count);
    yield;
  }
  return seen;
}
