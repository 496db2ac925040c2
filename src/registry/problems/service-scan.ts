import { groupBy } from '../../base/group-by.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { missingTableName, servicesWithMissing } from '../../core/state-machine/tables/missing-table.ts';
import { walkServices } from '../../core/state-machine/walk-state.ts';
import { namesOf } from '../../domain/service-target.ts';
import { serviceTarget } from '../auth/permissions.ts';
import type { ClusterCalls, ServiceTally } from '../call-stats/recent-calls.ts';
import { callFindings } from './call-findings.ts';
import { type CalledService } from './called-service.ts';
import { type Finding, isOutage, isSymptom, problemLimits, shortened } from './finding.ts';
import type { InstanceEvents } from './instance-events.ts';
import { busyFindings, idleFindings, strayFindings } from './load-findings.ts';
import { pageMax, withSuspects } from './placement.ts';
import { withChanges } from './recent-changes.ts';
import { inspectService } from './service-findings.ts';
import { failsTooOften } from '../call-stats/symptoms.ts';
import { UsualCalls } from './usual-calls.ts';

export interface Scanned {
  readonly findings: readonly Finding[];
  /** Namespaces that have more findings than were collected. */
  readonly truncated: ReadonlySet<string>;
}

/** Finds the problems of all services. It keeps nothing of a healthy service, and reads it only after a change. */
export class ServiceScan {
  readonly #state: () => Registry;
  readonly #events: InstanceEvents;
  readonly usual = new UsualCalls();
  /** Services that are inspected again without a change. */
  #open = new Set<string>();
  #scannedTo = -1;

  constructor(replica: Pick<Replica, 'onReplaced' | 'state'>, events: InstanceEvents) {
    this.#state = () => replica.state;
    this.#events = events;
    replica.onReplaced(() => (this.#scannedTo = -1));
  }

  *run(calls: ClusterCalls['services'], listed: readonly Finding[], nowMs: number): Generator<void, Scanned> {
    const state = this.#state;
    this.#events.adopt(listed, state(), nowMs);
    const [losses, returns, flaps, removals, departures] = [
      this.#events.losses.byService(),
      this.#events.returns.byService(),
      this.#events.flaps.byService(),
      this.#events.removals.byService(),
      this.#events.departures.byService(),
    ];
    const missing = servicesWithMissing(state().table(missingTableName), problemLimits.findingsMax).map(serviceTarget);
    const failing = [...calls].flatMap(([target, tally]) => (failsTooOften(tally) ? target : []));
    const emptied = [...removals.keys(), ...flaps.keys()].filter((target) => isEmpty(state(), target));
    const expiries = new Map(
      listed
        .filter(({ endedMs, instance, lost }) => lost && instance === '' && endedMs === 0)
        .map((each) => [each.target, each]),
    );
    const openBy = groupBy(
      listed.filter(({ endedMs }) => endedMs === 0),
      ({ target }) => target,
    );
    const due = new Set([...expiries.keys(), ...this.#open, ...losses.keys(), ...emptied, ...missing, ...failing]);
    const { revision } = state().position;
    const collected = new Collected();
    const open = new Set<string>();
    for (const [target, isChanged] of this.#targets(new Set([...due, ...calls.keys()]))) {
      yield;
      const tally = calls.get(target);
      const isDue = isChanged || due.has(target);
      if ((!isDue && tally === undefined) || !collected.accepts(target)) continue;
      const outage = openBy.get(target)?.find((each) => isOutage(each) && each.cause === '');
      const recent = {
        losses: losses.get(target)?.filter(({ wasStarting }) => !wasStarting || outage) ?? [],
        returns: returns.get(target) ?? [],
        flaps: flaps.get(target) ?? [],
        departures: departures.get(target)?.[0]?.all ?? [],
        expiry: expiries.get(target),
        wasRemoved: removals.has(target),
        outage,
      };
      const own = isDue ? yield* inspectService({ state, target, calls: tally, nowMs, ...recent }) : undefined;
      const found = [...(own?.findings ?? [])];
      if (open.size < problemLimits.collectedMax && (own?.isUnsettled || found.length > 0)) open.add(target);
      if (tally !== undefined) {
        const called = this.#called(target, tally, openBy.get(target) ?? [], nowMs);
        found.push(...this.#ofCalls(called, own?.findings ?? []));
        const explained = new Set(found.map(({ instance }) => instance));
        found.push(...(yield* idleFindings(state, called)).filter(({ instance }) => !explained.has(instance)));
      }
      const all = withChanges(found, openBy.get(target) ?? [], state(), nowMs);
      collected.add(all.filter(({ instance }) => instance === ''));
      collected.add(
        yield* withSuspects(
          state,
          target,
          all.filter(({ instance }) => instance !== ''),
        ),
      );
    }
    this.#open = open;
    this.#scannedTo = collected.truncated.size === 0 && open.size < problemLimits.collectedMax ? revision : -1;
    return collected;
  }

  #ofCalls(called: CalledService, others: readonly Finding[]): Finding[] {
    const lost = others.find(({ kind }) => kind === 'instances-flap' || kind === 'instances-down');
    // If no part of the calls stands out, a lost instance is the likeliest cause.
    const found = callFindings(called).map((each) =>
      lost && isSymptom(each) && each.cause === ''
        ? {
            ...each,
            cause: 'loss',
            evidence: shortened(`${each.evidence}; instance ${lost.instance}: ${lost.evidence}`),
          }
        : each,
    );
    const isUnusual = found.some((each) => each.isUnusual);
    this.usual.learn(called.target, called.tally, isUnusual, called.nowMs);
    return [...found, ...strayFindings(called), ...busyFindings(called)];
  }

  #called(target: string, tally: ServiceTally, listed: readonly Finding[], nowMs: number): CalledService {
    const { namespace, service } = namesOf(target);
    const viewOf = (id: string): Uint8Array | undefined => this.#state().view(namespace, service, id);
    return { target, tally, listed, nowMs, viewOf, usual: this.usual.of(target) };
  }

  /** Each of these services and of the changed ones, once, and whether it has changed. Others may be among them. */
  *#targets(wanted: Set<string>): Generator<readonly [string, boolean]> {
    const since = this.#scannedTo;
    for (const summary of since === this.#state().position.revision ? [] : walkServices(this.#state, pageMax)) {
      const target = serviceTarget(summary);
      wanted.delete(target);
      yield [target, summary.modifyRevision > since];
    }
    for (const target of wanted) yield [target, false];
  }
}

function isEmpty(state: Registry, target: string): boolean {
  const { namespace, service } = namesOf(target);
  return state.services(namespace, service, '', 1).services[0]?.service !== service;
}

class Collected implements Scanned {
  readonly findings: Finding[] = [];
  readonly truncated = new Set<string>();
  readonly #counts = new Map<string, number>();

  accepts(target: string): boolean {
    const { namespace } = namesOf(target);
    const { collectedMax, findingsMax } = problemLimits;
    if (this.findings.length < collectedMax && (this.#counts.get(namespace) ?? 0) < findingsMax) return true;
    this.truncated.add(namespace);
    return false;
  }

  add(findings: readonly Finding[]): void {
    for (const each of findings) {
      if (!this.accepts(each.target)) return;
      const { namespace } = namesOf(each.target);
      this.#counts.set(namespace, (this.#counts.get(namespace) ?? 0) + 1);
      this.findings.push(each);
    }
  }
}
