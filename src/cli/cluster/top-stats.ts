import type { MemberReport } from '../../client/types.ts';
import type { SurveyedMember, ClusterView } from './cluster-status.ts';
import { mostUpToDate, lagOf, reportsOf } from './cluster-status.ts';
import { lastContactText, roleText } from './status-command.ts';
import { formatBytes } from '../../base/text/quantities.ts';
import { formatDuration } from '../values.ts';

/** The state of the cluster at one moment. */
export interface TopSample {
  /** Monotonic time. */
  readonly atMs: number;
  readonly view: ClusterView;
}

export interface TopMember {
  readonly surveyed: SurveyedMember;
  /** Entries applied per second; undefined if it did not respond twice. */
  readonly appliedPerSecond: number | undefined;
}

/** Statistics computed from two consecutive samples. */
export interface TopStats {
  readonly view: ClusterView;
  readonly intervalMs: number;
  /** The member with the highest applied index; undefined if none responds. */
  readonly best: MemberReport | undefined;
  /** Revisions per second: changes of the registry. */
  readonly writesPerSecond: number | undefined;
  /** Summed over all responding members. */
  readonly watches: number;
  readonly sessionStreams: number;
  readonly members: readonly TopMember[];
}

/** Pure. A member that was restarted or restored between the two has no rate. */
export function topStats(before: TopSample, now: TopSample): TopStats {
  const intervalMs = now.atMs - before.atMs;
  const reports = reportsOf(now.view.surveyed);
  const earlier = reportsOf(before.view.surveyed);
  const best = mostUpToDate(reports);
  const first = mostUpToDate(earlier);
  const isSame = best?.clusterId === first?.clusterId;
  return {
    view: now.view,
    intervalMs,
    best,
    writesPerSecond: isSame ? rate(first?.revision, best?.revision, intervalMs) : undefined,
    watches: reports.reduce((sum, { watches }) => sum + watches, 0),
    sessionStreams: reports.reduce((sum, { sessionStreams }) => sum + sessionStreams, 0),
    members: now.view.surveyed.map((surveyed) => {
      const { report } = surveyed;
      const same = earlier.find(({ directoryId, boot }) => directoryId === report?.directoryId && boot === report.boot);
      return { surveyed, appliedPerSecond: rate(same?.appliedIndex, report?.appliedIndex, intervalMs) };
    }),
  };
}

function rate(from: number | undefined, to: number | undefined, ms: number): number | undefined {
  if (from === undefined || to === undefined || to < from || ms <= 0) return undefined;
  return ((to - from) * 1_000) / ms;
}

/** Fits 80 characters: wider tables are cut off at the edge of the terminal. */
export const topHeader = ['ID', 'ROLE', 'APPLIED/S', 'LAG', 'WATCHES', 'STREAMS', 'HEARD', 'DISK FREE', 'UP'];

export function topRow({ surveyed, appliedPerSecond }: TopMember): string[] {
  const { report, memberId } = surveyed;
  const lag = lagOf(surveyed);
  const heard = lastContactText(surveyed);
  return [
    memberId ?? surveyed.address,
    roleText(surveyed),
    rateText(appliedPerSecond),
    lag === undefined ? '' : String(lag),
    report === undefined ? '' : String(report.watches),
    report === undefined ? '' : String(report.sessionStreams),
    heard,
    report === undefined ? '' : formatBytes(report.diskFreeBytes),
    // Seconds are enough for people.
    report === undefined ? '' : formatDuration(Math.floor(report.uptimeMs / 1_000) * 1_000),
  ];
}

/** The lines above the table. */
export function topLines(figures: TopStats): string[] {
  const { view, best, writesPerSecond, watches, sessionStreams } = figures;
  const { leader, clusters } = view;
  const who = leader === undefined ? 'no leader with a majority' : `leader ${leader.memberId} in term ${leader.term}`;
  return [
    [
      who,
      respondingText(view),
      ...(clusters.length > 1 ? [`the members belong to ${clusters.length} clusters`] : []),
    ].join('; '),
    [
      `writes/s ${rateText(writesPerSecond) || '-'}`,
      `revision ${best?.revision ?? '-'}`,
      `instances ${best?.instances ?? '-'}`,
      `services ${best?.services ?? '-'}`,
    ].join('  '),
    [
      `sessions ${best?.sessions ?? '-'}`,
      `leases ${best?.leases ?? '-'}`,
      `watches ${watches}`,
      `session streams ${sessionStreams}`,
    ].join('  '),
  ];
}

/** Addresses that no member lists are counted separately, since they may not belong to the cluster. */
function respondingText({ surveyed }: ClusterView): string {
  const responding = reportsOf(surveyed).length;
  const members = surveyed.filter(({ memberId }) => memberId !== undefined).length;
  const others = surveyed.length - members;
  const silent = others === 0 ? '' : `, ${others} other ${others === 1 ? 'address does' : 'addresses do'} not`;
  return `${responding} of ${members} members answer${silent}`;
}

/** Small rates with a decimal: `0.4`, `12`, `3456`. */
export function rateText(perSecond: number | undefined): string {
  if (perSecond === undefined) return '';
  return perSecond > 0 && perSecond < 10 ? perSecond.toFixed(1) : String(Math.round(perSecond));
}
