import { peerMessage } from '../../base/encoding/peer-message.ts';
import type { Replica } from '../../core/replica/types.ts';
import { warmUpMarkOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry, ServiceName } from '../../core/state-machine/interfaces.ts';
import { policyOf, policyTableName, warmUpMsOf } from '../../core/state-machine/tables/policy-table.ts';
import { latencyBuckets, noLatency, timedCalls } from '../../domain/latency.ts';
import { type Guard, guardLimits } from '../../domain/routing/guarded-route.ts';
import { namesOf } from '../../domain/service-target.ts';
import * as wire from '../../gen/peer-queries.ts';
import { fromPeer, sumOf, toPeer, without } from '../call-stats/figures.ts';
import type { CallDigest, InstanceTally } from '../call-stats/tallies.ts';
import { type PeerQuery, requestAll } from '../../core/replica/request-all.ts';
import { addInstances, allFailed, instancesMax } from './bad-instances.ts';
import { addSides, noSide, type Side } from './comparison.ts';

/** The calls to a guarded service that have not been compared yet. */
export interface ServiceCalls {
  readonly target: string;
  /** Identifies the guard. */
  readonly startTimeMs: number;
  readonly canary: Side;
  /** The versions that ran when the guard began, and those that have appeared since. */
  readonly others: Side;
  readonly newer: Side;
  readonly reporters: readonly string[];
  readonly instances: readonly wire.GuardedInstance[];
}

/** Of one response, which then has less than 1 MiB. The leader then requests the others. */
const servicesMax = 80;
/** Keeps the sums of all members exact. */
const callsMax = 2 ** 40;
/** Enough for all policies and their reserve. */
const pagesMax = 25;

const max = {
  services: servicesMax,
  reporters: guardLimits.reportersMax,
  counts: latencyBuckets,
  instances: instancesMax,
};
const messages: PeerQuery<wire.GuardedCallsRequest, wire.GuardedCallsResponse> = {
  query: peerMessage('guarded calls request', {
    write: wire.writeGuardedCallsRequest,
    read: wire.readGuardedCallsRequest,
  }),
  response: peerMessage('guarded calls', {
    write: wire.writeGuardedCallsResponse,
    read: (reader) => wire.readGuardedCallsResponse(reader, max),
  }),
};

/** Keeps this member's reports about guarded services until the leader takes them, so each counts at most once. */
export class GuardedCalls {
  readonly #replica: Replica;
  readonly #services = new Map<string, ServiceCalls>();

  constructor(replica: Replica) {
    this.#replica = replica;
    replica.onQuery('guarded-calls', async () => {
      const services = [...this.#services.values()].slice(0, servicesMax);
      for (const { target } of services) this.#services.delete(target);
      return messages.response.encode({
        services: services.map((each) => ({
          ...each,
          canary: wireSide(each.canary),
          others: wireSide(each.others),
          newer: wireSide(each.newer),
        })),
      });
    });
  }

  /** Records one report. */
  add(digests: readonly CallDigest[], identity: string): void {
    const { state } = this.#replica;
    const table = state.table(policyTableName);
    for (const digest of table.count('route') === 0 ? [] : digests) {
      const { target, version } = digest;
      const { namespace, service } = namesOf(target);
      const { guard, shares = [] } = policyOf(table, 'route', { namespace, service })?.policy ?? {};
      if (guard?.state !== 'watching' || (guard.reporters.length > 0 && !guard.reporters.includes(identity))) continue;
      // A version that was rolled back is no measure.
      if (shares.some((share) => share.version === version && share.percent === 0)) continue;
      const isWarming = warmingIn(state, { namespace, service });
      const { startTimeMs } = guard;
      const side = version === guard.version ? 'canary' : isNewer(guard, version) ? 'newer' : 'others';
      const sides = { canary: noSide, others: noSide, newer: noSide, [side]: sideOf(digest, isWarming) };
      const known = this.#services.get(target);
      const sum = addCalls(known?.startTimeMs === startTimeMs ? known : undefined, {
        target,
        startTimeMs,
        ...sides,
        reporters: sides.canary.calls > 0 ? [identity] : [],
        instances: version === guard.version ? instancesOf(digest, isWarming) : [],
      });
      if (sizeOf(sum.canary) + sizeOf(sum.others) + sizeOf(sum.newer) <= callsMax) this.#services.set(target, sum);
    }
  }

  /** Takes the calls from all members that respond. */
  async takeAll(): Promise<ServiceCalls[]> {
    const taken: wire.GuardedServiceCalls[] = [];
    for (let page = 0, hasMore = true; hasMore && page < pagesMax; page++) {
      const responses = await requestAll(this.#replica, 'guarded-calls', messages, {});
      taken.push(...responses.flatMap(({ response }) => response?.services ?? []));
      hasMore = responses.some(({ response }) => response?.services.length === servicesMax);
    }
    const sideIn = (side: wire.PeerFigures | undefined): Side => ({
      warmingCalls: side?.warmingCalls ?? 0,
      pauses: side?.pauses ?? noLatency,
      openBodies: side?.openBodies ?? noLatency,
      ...fromPeer(side),
    });
    return taken.map((each) => ({
      ...each,
      canary: sideIn(each.canary),
      others: sideIn(each.others),
      newer: sideIn(each.newer),
    }));
  }
}

export function isNewer({ baseline, version: canary }: Guard, version: string): boolean {
  return (
    version !== canary && baseline !== undefined && baseline.versions.length > 0 && !baseline.versions.includes(version)
  );
}

function wireSide(side: Side): wire.PeerFigures {
  const { openBodies, pauses, warmingCalls } = side;
  return { ...toPeer(side), pauses, openBodies, warmingCalls };
}

function sizeOf({ calls, openBodies, pauses }: Side): number {
  return calls + timedCalls(pauses) + timedCalls(openBodies);
}

export function addCalls(known: ServiceCalls | undefined, more: ServiceCalls): ServiceCalls {
  if (known === undefined) return more;
  return {
    ...known,
    canary: addSides(known.canary, more.canary),
    others: addSides(known.others, more.others),
    newer: addSides(known.newer, more.newer),
    reporters: addReporters(known.reporters, more.reporters),
    instances: addInstances(known.instances, more.instances),
  };
}

export function addReporters(known: readonly string[], more: readonly string[]): string[] {
  return [...new Set([...known, ...more])].slice(0, guardLimits.reportersMax);
}

type InstanceTest = (instance: InstanceTally) => boolean;

const isRemote: InstanceTest = ({ id }) => id.includes('/');

function warmingIn(state: Registry, name: ServiceName): InstanceTest {
  const hasWarmUp = warmUpMsOf(state.table(policyTableName), name) > 0;
  return ({ id }) => {
    const view = hasWarmUp ? state.view(name.namespace, name.service, id) : undefined;
    return view !== undefined && warmUpMarkOf(view) !== undefined;
  };
}

function instancesOf({ instances = [] }: CallDigest, isWarming: InstanceTest): wire.GuardedInstance[] {
  const quickestOf = (each: InstanceTally): number => {
    const { counts, first } = each.latency;
    if (each.errors + (each.reasons?.abandoned ?? 0) === each.calls) return allFailed;
    return isWarming(each) || !counts.some(Boolean) ? 0 : first + counts.findIndex(Boolean);
  };
  const local = instances.filter((each) => !isRemote(each));
  return addInstances(
    local.map((each) => ({ id: each.id, calls: each.calls, quickest: quickestOf(each) })),
    [],
  );
}

/** Leaves out the calls to other clusters, and those that found no instance. */
function sideOf(digest: CallDigest, isWarming: InstanceTest): Side {
  const { instances = [], openBodies = noLatency, pauses = noLatency, version } = digest;
  const warming = sumOf(instances.filter(isWarming));
  // Without a version, only an id shows that a call has reached an instance.
  const local =
    version === ''
      ? sumOf(instances.filter((each) => !isRemote(each)))
      : without(fromPeer(digest), sumOf(instances.filter(isRemote)));
  return { ...local, pauses, openBodies, warmingCalls: warming.calls, latency: without(local, warming).latency };
}
