import type { Clock } from '../../../base/clock.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { isCallable, warmUpMarkOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { ChangeEvent, InstanceName } from '../../../core/state-machine/types.ts';
import type { BusyCaller, FlappingService, MemberActivity } from '../../../gen/responses.ts';
import type { Access } from '../../auth/access.ts';
import { anonymous } from '../../auth/identity.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { aspectOf } from '../registry/service-changes.ts';
import type { Caller } from '../types.ts';

export const activityLimits = {
  requestWindowMs: 10_000,
  changeWindowMs: 60_000,
  /** Callers, and instances, in one window. */
  countedMax: 1_000,
  reportedMax: 20,
  /** An orderly start and stop has fewer: it becomes ready, drains and leaves. */
  flappingChangesMin: 4,
} as const;

/** The origin is address:port, except for DNS. */
export type CountRequest = (
  via: 'grpc' | 'xds' | 'http' | 'consul' | 'dns',
  caller: Pick<Caller, 'actor' | 'origin'>,
) => void;

interface ActivityOptions {
  readonly replica: Pick<Replica, 'onApplied'>;
  readonly access: Pick<Access, 'sees'>;
  readonly clock: Clock;
}

const { changeWindowMs, countedMax, flappingChangesMin, reportedMax, requestWindowMs } = activityLimits;

interface Counted<Subject> {
  readonly subject: Subject;
  count: number;
}

/**
 * Counts events by key, in the current time window and the one before. A full window forgets its less frequent half,
 * so frequent keys survive any number of rare ones, and no count is too high.
 */
export class RecentCounts<Subject> {
  readonly #windowMs: number;
  readonly #keysMax: number;
  readonly #startMs: number;
  #window = 0;
  #current = new Map<string, Counted<Subject>>();
  #previous = new Map<string, Counted<Subject>>();

  constructor(windowMs: number, keysMax: number, startMs: number) {
    this.#windowMs = windowMs;
    this.#keysMax = keysMax;
    this.#startMs = startMs;
  }

  add(key: string, subject: Subject, nowMs: number): void {
    this.#advance(nowMs);
    const known = this.#current.get(key);
    if (known !== undefined) {
      known.count += 1;
      return;
    }
    if (this.#current.size >= this.#keysMax) {
      this.#current = new Map([...this.#current].sort((a, b) => b[1].count - a[1].count).slice(0, this.#keysMax / 2));
    }
    this.#current.set(key, { subject, count: 1 });
  }

  /** The most frequent first, and the time that the counts cover. */
  read(nowMs: number): { readonly counts: readonly Counted<Subject>[]; readonly periodMs: number } {
    this.#advance(nowMs);
    const sums = new Map(this.#previous);
    for (const [key, { count, subject }] of this.#current) {
      sums.set(key, { subject, count: count + (sums.get(key)?.count ?? 0) });
    }
    const periodMs = Math.ceil(nowMs - this.#startMs - Math.max(0, this.#window - 1) * this.#windowMs);
    return { counts: [...sums.values()].sort((a, b) => b.count - a.count), periodMs };
  }

  #advance(nowMs: number): void {
    const window = Math.floor((nowMs - this.#startMs) / this.#windowMs);
    if (window === this.#window) return;
    this.#previous = window === this.#window + 1 ? this.#current : new Map<string, Counted<Subject>>();
    this.#current = new Map();
    this.#window = window;
  }
}

/** The busiest callers of this member, and the services that flap. This state is not replicated. */
export class Activity {
  readonly #access: ActivityOptions['access'];
  readonly #clock: Clock;
  readonly #requests: RecentCounts<Omit<BusyCaller, 'requests'>>;
  readonly #changes: RecentCounts<InstanceName>;

  constructor({ access, clock, replica }: ActivityOptions) {
    this.#access = access;
    this.#clock = clock;
    this.#requests = new RecentCounts(requestWindowMs, countedMax, clock.monotonicMs());
    this.#changes = new RecentCounts(changeWindowMs, countedMax, clock.monotonicMs());
    replica.onApplied(({ events }) => this.#countChanges(events));
  }

  readonly countRequest: CountRequest = (via, { actor: identity, origin }) => {
    const address = via === 'dns' ? origin : withoutPort(origin);
    this.#requests.add(`${via} ${address} ${identity}`, { via, identity, address }, this.#clock.monotonicMs());
  };

  /** Only a caller who may read all services sees other callers. */
  report(caller: Caller): MemberActivity {
    const nowMs = this.#clock.monotonicMs();
    const [requests, changes] = [this.#requests.read(nowMs), this.#changes.read(nowMs)];
    const seesAll = this.#access.sees(caller, '*');
    const isOwn = ({ address, identity }: Omit<BusyCaller, 'requests'>): boolean =>
      identity === caller.actor && (identity !== anonymous || address === withoutPort(caller.origin));
    const callers = requests.counts.filter(({ subject }) => seesAll || isOwn(subject)).slice(0, reportedMax);
    const services = new Map<string, FlappingService & { readonly changes: number }>();
    for (const { count, subject } of changes.counts) {
      const target = serviceTarget(subject);
      if (count < flappingChangesMin || !this.#access.sees(caller, target)) continue;
      const sum = services.get(target) ?? { instances: 0, changes: 0, ...subject };
      services.set(target, { ...sum, instances: sum.instances + 1, changes: sum.changes + count });
    }
    return {
      callers: callers.map(({ count, subject }) => ({ requests: count, ...subject })),
      callersPeriodMs: requests.periodMs,
      flapping: [...services.values()].sort((a, b) => b.changes - a.changes).slice(0, reportedMax),
      flappingPeriodMs: changes.periodMs,
    };
  }

  #countChanges(events: readonly ChangeEvent[]): void {
    const nowMs = this.#clock.monotonicMs();
    const oldestMs = this.#clock.wallMs() - 2 * changeWindowMs;
    for (const event of events) {
      const { before, by, name } = event;
      // New instances cost nothing. Old changes arrive while the member catches up.
      if (before === undefined || (by !== undefined && by.wallMs < oldestMs)) continue;
      if (event.kind === 'put' && (aspectOf(event) === 'route' || isWarmUpStep(before, event.view))) continue;
      this.#changes.add(`${serviceTarget(name)}/${name.id}`, name, nowMs);
    }
  }
}

function isWarmUpStep(before: Uint8Array, view: Uint8Array): boolean {
  const former = warmUpMarkOf(before);
  return former !== undefined && former.percent < (warmUpMarkOf(view)?.percent ?? 100) && isCallable(view);
}

function withoutPort(origin: string): string {
  const colon = origin.lastIndexOf(':');
  return colon < 0 ? origin : origin.slice(0, colon);
}
