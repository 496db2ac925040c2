import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import { clientLimits } from '../../client/limits.ts';
import type { MemberKind, MemberReport, PeerReport } from '../../client/types.ts';

/** The result of a status request to one address. */
export interface StatusResult {
  readonly address: string;
  /** Named by the user or by a member. */
  readonly expected: boolean;
  readonly report: MemberReport | undefined;
  readonly error: string | undefined;
  /** Set if the member is up but denied the caller access. */
  readonly rejection?: ClientError;
}

/** A member, or an address that did not respond. */
export interface SurveyedMember extends StatusResult {
  /** '' if other members report no client address for it. */
  readonly address: string;
  /** The member that responded, or that others report there; undefined if unknown. */
  readonly memberId: string | undefined;
  /** undefined if unknown. */
  readonly cluster: FoundCluster | undefined;
}

/** The reports of all responding members of one cluster. */
export interface FoundCluster {
  /** '' during bootstrap. */
  readonly clusterId: string;
  readonly reports: readonly MemberReport[];
  /** A leader in contact with a majority, if any. */
  readonly leader: MemberReport | undefined;
  /** The report that describes unresponsive members: the leader's, or else the most up-to-date one. */
  readonly witness: MemberReport;
}

export interface ClusterView {
  readonly surveyed: readonly SurveyedMember[];
  /** More than one: the addresses belong to different clusters. */
  readonly clusters: readonly FoundCluster[];
  /** The leader of the first cluster that has one. */
  readonly leader: MemberReport | undefined;
}

/**
 * Queries each address, and then the members listed in the responses, once each. Rejects if every responding member
 * denies access.
 *
 * @param given The user specified `addresses`, so those that do not respond are reported.
 */
export async function surveyCluster(
  client: RollcallClient,
  addresses: readonly string[],
  given: boolean,
  timeoutMs: number,
  withActivity: boolean = false,
): Promise<ClusterView> {
  const surveyed = new Map<string, StatusResult>();
  const options = { timeoutMs, withActivity };
  let next = addresses.map((address) => ({ address, expected: given }));
  while (next.length > 0) {
    for (const each of await Promise.all(next.map((one) => survey(client, one, options))))
      surveyed.set(each.address, each);
    next = namedBy([...surveyed.values()])
      .filter((address) => surveyed.get(address)?.expected !== true)
      .slice(0, clientLimits.addressesMax - surveyed.size)
      .flatMap((address) => {
        const before = surveyed.get(address);
        if (before === undefined) return [{ address, expected: true }];
        surveyed.set(address, { ...before, expected: true });
        return [];
      });
  }
  const responses = [...surveyed.values()];
  const rejection = responses.find((response) => response.rejection !== undefined)?.rejection;
  if (rejection !== undefined && reportsOf(responses).length === 0) throw rejection;
  return viewOf(responses);
}

/** Pure: combines the responses of all addresses. */
export function viewOf(all: readonly StatusResult[]): ClusterView {
  const responses = onceEach(all);
  const clusters = clustersOf(reportsOf(responses));
  return {
    surveyed: [...named(responses, clusters), ...unsurveyed(clusters)].sort((a, b) =>
      rowOrder(a) < rowOrder(b) ? -1 : 1,
    ),
    clusters,
    leader: clusters.find(({ leader }) => leader !== undefined)?.leader,
  };
}

export function reportsOf(surveyed: readonly StatusResult[]): MemberReport[] {
  return surveyed.flatMap(({ report }) => (report === undefined ? [] : [report]));
}

/** The member with the highest applied index. */
export function mostUpToDate(reports: readonly MemberReport[]): MemberReport | undefined {
  return reports.toSorted((a, b) => b.appliedIndex - a.appliedIndex)[0];
}

/** Whether a member votes, according to the leader or else any member. */
export function kindOf(surveyed: SurveyedMember): MemberKind {
  const own = surveyed.report?.members.find((member) => member.memberId === surveyed.memberId);
  return (peerOf(surveyed) ?? own)?.kind ?? 'unknown';
}

export function isReadReplica(member: SurveyedMember): boolean {
  return peerOf(member)?.readReplica === true;
}

/**
 * How many committed entries are missing in the state of a member, or in the log of a silent one; undefined if unknown.
 */
export function lagOf({ memberId, report, cluster }: SurveyedMember): number | undefined {
  if (cluster === undefined || report?.role === 'forming' || report?.role === 'starting') return undefined;
  const committed = Math.max(0, ...cluster.reports.map(({ commitIndex }) => commitIndex));
  if (report !== undefined) return Math.max(0, committed - report.appliedIndex);
  const peer = cluster.leader?.members.find((member) => member.memberId === memberId);
  // The leader has had no contact with it in this term.
  return peer === undefined || peer.matchIndex === 0 ? undefined : Math.max(0, committed - peer.matchIndex);
}

/** This member as seen by the leader, or else by any member. */
export function peerOf({ cluster, memberId }: SurveyedMember): PeerReport | undefined {
  if (cluster === undefined) return undefined;
  const { leader, reports } = cluster;
  for (const report of leader === undefined ? reports : [leader]) {
    const peer = report.members.find((member) => member.memberId === memberId);
    if (peer !== undefined) return peer;
  }
  return undefined;
}

async function survey(
  client: RollcallClient,
  { address, expected }: { readonly address: string; readonly expected: boolean },
  options: { readonly timeoutMs: number; readonly withActivity: boolean },
): Promise<StatusResult> {
  try {
    const report = await client.statusOf(address, options);
    return { address, expected, report, error: undefined };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const isRejection = error.code === 'UNAUTHENTICATED' || error.code === 'PERMISSION_DENIED';
    return { address, expected, report: undefined, error: error.message, ...(isRejection ? { rejection: error } : {}) };
  }
}

/** A bootstrapping member has no cluster id yet. If there is only one cluster, it counts as part of that. */
function clustersOf(reports: readonly MemberReport[]): FoundCluster[] {
  const ids = [...new Set(reports.map(({ clusterId }) => clusterId).filter((id) => id !== ''))].sort();
  const groups =
    ids.length > 1
      ? ids.map((id) => ({ clusterId: id, reports: reports.filter(({ clusterId }) => clusterId === id) }))
      : [{ clusterId: ids[0] ?? '', reports }];
  return groups.flatMap((group) => {
    const leader = leaderOf(group.reports);
    const referenceReport = leader ?? mostUpToDate(group.reports);
    return referenceReport === undefined ? [] : [{ ...group, leader, witness: referenceReport }];
  });
}

/**
 * Identifies unresponsive members from their cluster's membership. A member that responded at another address is not
 * silent: its advertised address may not work from here, as with published container ports.
 */
function named(responses: readonly StatusResult[], clusters: readonly FoundCluster[]): SurveyedMember[] {
  return responses.flatMap((response) => {
    const { report, address } = response;
    if (report !== undefined) {
      const cluster = clusters.find(({ reports }) => reports.includes(report));
      return { ...response, memberId: report.memberId, cluster };
    }
    for (const cluster of clusters) {
      const peer = cluster.witness.members.find(({ clientAddress }) => clientAddress === address);
      if (peer === undefined) continue;
      return hasResponded(cluster, peer.memberId) ? [] : { ...response, memberId: peer.memberId, cluster };
    }
    return { ...response, memberId: undefined, cluster: undefined };
  });
}

/** Members whose client address is unknown. */
function unsurveyed(clusters: readonly FoundCluster[]): SurveyedMember[] {
  const error = 'no other member knows its address for clients';
  return clusters.flatMap((cluster) =>
    cluster.witness.members
      .filter(({ memberId, clientAddress }) => clientAddress === '' && !hasResponded(cluster, memberId))
      .map(({ memberId }) => ({ address: '', memberId, cluster, expected: true, report: undefined, error })),
  );
}

function hasResponded({ reports }: FoundCluster, id: string): boolean {
  return reports.some(({ memberId }) => memberId === id);
}

function namedBy(surveyed: readonly StatusResult[]): string[] {
  const addresses = surveyed.flatMap(({ report }) => report?.members.map(({ clientAddress }) => clientAddress) ?? []);
  return [...new Set(addresses)].filter((address) => address !== '');
}

/** One row per member, even if it responded at several addresses, and one per expected address that failed. */
function onceEach(surveyed: readonly StatusResult[]): StatusResult[] {
  const rows = new Map<string, StatusResult>();
  for (const each of surveyed) {
    const { report, address, expected } = each;
    if (report === undefined && !expected) continue;
    const key = report === undefined ? `address ${address}` : `member ${report.clusterId}/${report.memberId}`;
    if (!rows.has(key)) rows.set(key, each);
  }
  return [...rows.values()];
}

/** Sorts by cluster and id, with unknown members last. A silent member stays with the cluster that names it. */
function rowOrder({ cluster, memberId, address }: SurveyedMember): string {
  return memberId === undefined ? `~ ${address}` : `${cluster?.clusterId ?? ''} ${memberId} ${address}`;
}

/** Ignores a deposed leader that still claims the role: it has a lower term, or no contact with a majority. */
function leaderOf(reports: readonly MemberReport[]): MemberReport | undefined {
  return reports
    .filter(({ role, fenced, members }) => {
      const voters = members.filter(({ kind }) => kind === 'voter' || kind === 'unknown');
      const heard = voters.filter(({ reachable }) => reachable).length;
      return role === 'leader' && !fenced && heard * 2 > voters.length;
    })
    .sort((a, b) => b.term - a.term)[0];
}
