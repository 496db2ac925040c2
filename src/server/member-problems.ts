import type { Clock } from '../base/clock.ts';
import { groupBy } from '../base/group-by.ts';
import { counted } from '../base/text/quantities.ts';
import { matchAll } from '../core/filter/compile-filter.ts';
import type { Replica } from '../core/replica/types.ts';
import { thresholds } from '../domain/problems/thresholds.ts';
import { namesOf, shortName } from '../domain/service-target.ts';
import { checkLimitations } from '../frontends/consul/consul-health.ts';
import { existingIndexIn } from '../frontends/consul/registrations/registered.ts';
import type { OmittedInstances } from '../frontends/dns/hosts/omitted-instances.ts';
import { serviceTarget } from '../registry/auth/permissions.ts';
import { stateOf } from '../registry/health/health-tally.ts';
import { type Finding, finding } from '../registry/problems/finding.ts';
import { ownIdentityFindings, ruleFindings } from '../registry/problems/identity-findings.ts';
import { Incidents } from '../registry/problems/incidents.ts';
import { type OwnFacts, ProblemMonitor } from '../registry/problems/monitor.ts';
import {
  callerFindings,
  peerFindings,
  remoteFindings,
  statusFindings,
  StuckWatchers,
} from '../registry/problems/own-findings.ts';
import { QuorumProbe } from '../registry/problems/quorum-probe.ts';
import { mostImportant } from '../registry/problems/tracker.ts';
import type { MemberServices, MemberServicesOptions } from './member-services.ts';

export interface MemberProblemsOptions extends Pick<MemberServicesOptions, 'tls' | 'version'> {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly stateBytesMax: number;
  readonly services: MemberServices;
  readonly omitted: Pick<OmittedInstances, 'byService'>;
  /** What the process around the member knows. Default: nothing. */
  readonly processFacts?: (() => OwnFacts) | undefined;
  readonly onError: (error: unknown) => void;
}

/** Of one kind. They must not fill a member's findings, which would be a gap. */
const noticesMax = 50;
const noFacts: OwnFacts = { findings: [], settings: [], lastBackupMs: 0, backupEveryMs: 0 };

/** Connects the parts of a member to its monitor. */
export function problemMonitor(options: MemberProblemsOptions): ProblemMonitor {
  const { clock, replica, services, tls } = options;
  const rejections = rejectionsOf(options);
  const stuck = new StuckWatchers();
  const probe = new QuorumProbe(replica, clock);
  const ownFacts = (): OwnFacts => {
    const [facts, status, nowMs] = [options.processFacts?.() ?? noFacts, replica.status(), clock.wallMs()];
    const whileServing =
      status.phase === 'serving'
        ? [
            ...peerFindings(replica, status),
            ...(status.leader === '' ? [] : probe.findings()),
            ...permissionFindings(options),
            ...remoteFindings(services.clusters, nowMs),
            ...frontEndFindings(options),
            ...uncheckedFindings(services),
            ...callerFindings(services.traffic.follows),
            ...stuck.findings(services.hub),
            ...ownIdentityFindings(replica, services.identity, nowMs),
          ]
        : [];
    return {
      ...facts,
      findings: [
        ...statusFindings(status, tls?.validity(), nowMs),
        ...facts.findings.flatMap((each) => (each.kind === 'lookups-fail' ? failedLookups(each, services) : each)),
        ...rejections(),
        ...whileServing,
      ],
    };
  };
  return new ProblemMonitor({
    ...options,
    ownFacts,
    guards: services.traffic.guards,
    ruleFindings: () => ruleFindings(replica, services.view),
    uses: services.access.rules.uses,
    edges: async () => (await services.traffic.map.read('', () => true)).arrows,
    calls: () => services.traffic.recentCalls.ofAllServices(),
  });
}

/** Failed lookups count for a minute, but those without a tag end with the outage. */
function failedLookups(found: Finding, { view }: MemberServices): Finding[] {
  const { callable, registered } = view.read({
    endpoint: '',
    protocol: '',
    matcher: matchAll,
    ...namesOf(found.target),
  });
  if (callable > 0) return found.name === found.target ? [] : [found];
  // If one were down, the service's own problem would take the place of this one.
  const why = registered === 0 ? 'none is registered' : 'its instances are drained, in maintenance or not ready';
  return [{ ...found, evidence: `${found.evidence}; ${why}` }];
}

function uncheckedFindings({ health }: MemberServices): Finding[] {
  const found = Array.from(groupBy(health.unchecked(), serviceTarget), ([target, own]) =>
    finding('checks-stopped', {
      target,
      title: `instances of ${shortName(target)} are not checked`,
      evidence: `${own[0].why}, so at least ${counted(own.length, 'instance')}, such as ${own[0].id}, may be down`,
    }),
  );
  return mostImportant(found, noticesMax);
}

function rejectionsOf({ clock, services }: MemberProblemsOptions): () => Iterable<Finding> {
  const incidents = new Incidents(clock);
  const seen = new Map<string, number>();
  return () => {
    for (const [name, { limit, rejections }] of services.quotas.all) {
      // The quotas of call figures reject no caller, and appear as a gap.
      if (rejections === (seen.get(name) ?? 0) || name.startsWith('call_')) continue;
      seen.set(name, rejections);
      incidents.note('overloaded', `clients are rejected at the limit of ${name}`, `the limit is ${limit}`, name);
    }
    return incidents.findings();
  };
}

function* permissionFindings({ clock, services, tls }: MemberProblemsOptions): Generator<Finding> {
  const { administrators, alwaysEnforces, enforcement, uses } = services.access.rules;
  if (tls !== undefined && enforcement !== 'on') {
    yield finding('permissions-off', {
      title: 'permissions are not enforced',
      evidence: 'every client may change every service and setting',
    });
  }
  if (enforcement === 'on' && !alwaysEnforces && !administrators.has('anonymous')) {
    yield finding('permissions-volatile', {
      title: 'a loss of all data would turn permissions off',
      evidence: 'auth.enforce is not set',
    });
  }
  const remote = tls === undefined ? uses.lastRemoteToken : undefined;
  if (remote !== undefined && clock.wallMs() - remote.usedMs < thresholds.recentMs) {
    yield finding('plaintext-tokens', {
      title: 'tokens cross the network without TLS',
      evidence: `${remote.actor} came from ${remote.address}`,
    });
  }
}

function* frontEndFindings({ omitted, replica }: MemberProblemsOptions): Generator<Finding> {
  for (const [target, evidence] of omitted.byService()) {
    yield finding('instance-omitted', {
      target,
      evidence,
      title: `DNS or xDS callers do not get all instances of ${shortName(target)}`,
    });
  }
  const warning = [...(existingIndexIn(replica)?.warning ?? [])].flatMap(([target, all]) => {
    const { namespace, service } = namesOf(target);
    const own = [...all].filter(({ name }) => {
      const view = replica.state.view(namespace, service, name.id);
      return view !== undefined && stateOf(view) !== 'drained';
    });
    const [first] = own;
    if (first === undefined) return [];
    const isAll = own.length >= (replica.state.services(namespace, service, '', 1).services[0]?.instances ?? 0);
    return finding('checks-warn', {
      target,
      severity: isAll ? 'warning' : 'notice',
      title: `a check of ${shortName(target)} warns`,
      evidence: `queries with ?passing ${isAll ? 'find nothing, since they ' : ''}leave out ${counted(own.length, 'instance')}, such as ${first.name.id}`,
    });
  });
  yield* mostImportant(warning, noticesMax);
  for (const [target, evidence] of checkLimitations(replica, () => true, noticesMax)) {
    yield finding('check-limited', {
      target,
      evidence,
      title: `members do not fully honour a check of ${shortName(target)}`,
    });
  }
}
