import type { Latency } from '../../domain/latency.ts';
import type { RequestOf } from '../calls/answers.ts';
import { clientLimits } from '../limits.ts';
import { CallCounter, type MeteredCalls } from './call-meter.ts';

/** @internal */
export interface MeteredService {
  readonly name: { readonly namespace: string; readonly service: string };
  readonly versions: MeteredCalls;
  readonly byKey?: boolean;
}

type Digests = Pick<RequestOf<'reportCalls'>, 'digests' | 'instances'>;

/** The calls of one digest. */
interface Group {
  readonly name: MeteredService['name'] & { readonly version?: string; readonly byKey?: true };
  readonly counters: readonly (readonly [id: string, counter: CallCounter])[];
}

const { reportedInstancesMax, watchesMax } = clientLimits;

/**
 * The digests of a report, within a member's limits.
 * @internal
 */
export function detailedDigests(services: readonly MeteredService[]): Digests {
  const versions = services.flatMap(byVersion);
  const groups = versions.length <= watchesMax ? versions : byService(services);
  const totals = groups.map((group) => ({ total: totalOf(group), ...group }));
  const called = totals.flatMap(({ counters, total }, digest) =>
    counters
      .filter(([id]) => id !== '')
      .map(([id, counter]) => ({ digest, id, counter, slowness: counter.meanUs / (total.meanUs || 1) })),
  );
  if (called.length > reportedInstancesMax) {
    called.sort((a, b) => b.counter.errors - a.counter.errors || b.slowness - a.slowness);
  }
  return {
    digests: totals.map(({ name, total }) => ({
      ...detailsOf(total),
      pauses: bucketsOf(total.pauses),
      openBodies: bucketsOf(total.openBodies),
      ...name,
      ...countsOf(total),
    })),
    instances: called.slice(0, reportedInstancesMax).map(({ counter, digest, id }) => {
      const { calls, clientErrors, errors } = counter;
      return { digest, id, calls, errors, clientErrors, ...detailsOf(counter) };
    }),
  };
}

/**
 * One digest for each service, which members of every release accept.
 * @internal
 */
export function totalDigests(services: readonly MeteredService[]): Digests {
  return { digests: byService(services).map((group) => ({ ...group.name, ...countsOf(totalOf(group)) })) };
}

/** Never empty, so that a service without calls stays on the map. */
function byVersion({ byKey, versions, ...service }: MeteredService): Group[] {
  const name = byKey ? { byKey, ...service.name } : service.name;
  if (versions.size === 0) return [{ name, counters: [] }];
  return Array.from(versions, ([version, ids]) => ({
    name: version ? { version, ...name } : name,
    counters: [...ids],
  }));
}

function byService(services: readonly MeteredService[]): Group[] {
  return services
    .slice(-watchesMax)
    .map((each) => ({ name: each.name, counters: byVersion(each).flatMap(({ counters }) => counters) }));
}

function totalOf({ counters }: Group): CallCounter {
  const total = new CallCounter();
  for (const [, counter] of counters) total.add(counter);
  return total;
}

function countsOf({ calls, clientErrors, errors, slowestUs, totalUs }: CallCounter) {
  return { calls, errors, clientErrors, totalUs, slowestUs };
}

function bucketsOf({ counts, first }: Latency) {
  return counts.length === 0 ? null : { first, counts: [...counts] };
}

function detailsOf({ latency, reasons }: CallCounter) {
  return { latency: bucketsOf(latency), ...(reasons && { reasons }) };
}
