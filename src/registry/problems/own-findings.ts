// What a member finds about itself. It needs neither a leader nor other members for this.
import type { Replica, ReplicaStatus } from '../../core/replica/types.ts';
import { resourceProblems } from '../../domain/problems/member-rules.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import type { Validity } from '../../domain/security/certificate-age.ts';
import { shortName } from '../../domain/service-target.ts';
import { fallbackLines, remoteProblems } from '../../format/remote-text.ts';
import { serviceTarget } from '../auth/permissions.ts';
import type { FollowHub } from '../api/follow/follow-hub.ts';
import type { ClusterView } from '../routing/cluster-view.ts';
import { activeFallbacks } from '../api/traffic/fallback-reports.ts';
import { type Finding, finding } from './finding.ts';
import type { WatchHub } from '../../core/watch/watch-hub.ts';

/** They must not fill a member's findings. */
const stuckMax = 50;

export function* statusFindings(
  status: ReplicaStatus,
  certificate: Validity | undefined,
  nowMs: number,
): Generator<Finding> {
  const { awaitedMembers, fenced, memberId, phase, splitMembers, waitingFor } = status;
  const who = `member ${memberId}`;
  if (fenced) {
    yield finding('fenced', {
      title: `${who} is fenced`,
      evidence: 'its state differs from that of the majority, so it serves nothing',
    });
  } else if (waitingFor !== '')
    yield finding('not-ready', { title: `${who} is not ready`, evidence: `it waits for ${waitingFor}` });
  if (phase !== 'serving') return;
  const { expiresMs = 0, validFromMs } = certificate ?? {};
  for (const [kind, title, evidence = ''] of resourceProblems(
    { certificateExpiresMs: expiresMs, certificateValidFromMs: validFromMs, ...status },
    nowMs,
  )) {
    const hasExpired = kind === 'certificate-expires' && expiresMs <= nowMs;
    yield finding(kind, {
      title: `${who} ${title}`,
      evidence,
      ...(hasExpired && { severity: 'critical' }),
    });
  }
  if (splitMembers.length > 0) {
    yield finding('several-clusters', {
      title: `a second cluster runs on ${splitMembers.join(', ')}`,
      evidence: 'clients get different data',
    });
  }
  for (const member of awaitedMembers.filter((id) => !splitMembers.includes(id))) {
    yield finding('not-joined', {
      member,
      title: `member ${member} has not joined`,
      evidence: `the cluster was restored on ${memberId}`,
    });
  }
}

/** Read replicas need only the leader. */
export function* peerFindings({ admin }: Replica, { memberId, peers }: ReplicaStatus): Generator<Finding> {
  const isVoter = (id: string): boolean =>
    admin.membership().members.some((each) => each.memberId === id && each.kind === 'voter');
  for (const { address, connected, memberId: name } of peers) {
    if (connected || !isVoter(name) || !isVoter(memberId)) continue;
    const title = `member ${memberId} cannot reach member ${name}`;
    yield finding('peer-unreachable', { name, title, evidence: `it has no connection to ${address}` });
  }
}

export function* callerFindings(follows: FollowHub): Generator<Finding> {
  for (const [target, { actor, origin }] of follows.overdue(thresholds.unacknowledgedMs)) {
    const title = `a caller of ${shortName(target)} has outdated instances`;
    yield finding('callers-stale', { target, title, evidence: `${actor} at ${origin} does not acknowledge changes` });
  }
}

/** Finds the watchers whose acknowledgements stand still, as when the command of `rollcall watch` fails. */
export class StuckWatchers {
  #last = new Set<string>();

  /** Compares with the last call. */
  findings(hub: Pick<WatchHub, 'lagging'>): Finding[] {
    const [before, stuck] = [this.#last, new Map<string, Finding>()];
    this.#last = new Set();
    for (const { acknowledgedRevision, identity, origin, target } of hub.lagging()) {
      const key = `${origin} ${target} ${acknowledgedRevision}`;
      this.#last.add(key);
      if (!before.has(key) || stuck.size >= stuckMax) continue;
      const title = `a watcher of ${shortName(target)} has outdated instances`;
      const evidence = `${identity} at ${origin} does not acknowledge changes`;
      stuck.set(target, finding('callers-stale', { target, title, evidence }));
    }
    return [...stuck.values()];
  }
}

export function* remoteFindings(clusters: ClusterView, nowMs: number): Generator<Finding> {
  const reports = clusters.reports();
  for (const report of reports) {
    const { name, problem } = report;
    const evidence = remoteProblems(report, nowMs).join('; ');
    const title = problem === '' ? `the access to cluster ${name} expires` : `cluster ${name} cannot be read`;
    if (evidence !== '') yield finding('remote', { name, title, evidence });
  }
  if (clusters.isOverlay) return;
  for (const report of activeFallbacks(clusters, reports)) {
    const target = serviceTarget(report);
    const evidence = fallbackLines(report).join('; ');
    yield finding('fallback-active', { target, evidence, title: `calls to ${shortName(target)} leave this cluster` });
  }
}
