import type { MemberReport } from '../../client/types.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { tableLines } from '../output/output.ts';
import { mostUpToDate } from './cluster-status.ts';
import { rateText } from './top-stats.ts';

type TopActivity = Pick<JsonFields<'rollcall.top.v1'>, 'callers' | 'flapping'>;

/** With three members, both tables fit a terminal of 24 lines. */
const rowsMax = 5;

/** Sums the callers of all members. Each member sees every change, so one report names the flapping services. */
export function topActivity(reports: readonly MemberReport[]): TopActivity {
  const callers = new Map<string, TopActivity['callers'][number]>();
  for (const activity of reports.flatMap((report) => report.activity ?? [])) {
    for (const { address, identity, requests, via } of activity.callers) {
      const key = `${via} ${address} ${identity}`;
      const requestsPerSecond =
        (callers.get(key)?.requestsPerSecond ?? 0) + rate(requests, activity.callersPeriodMs, 1_000);
      callers.set(key, { identity, address, via, requestsPerSecond });
    }
  }
  const { flapping = [], flappingPeriodMs = 0 } =
    mostUpToDate(reports.filter(({ activity }) => activity))?.activity ?? {};
  return {
    callers: [...callers.values()].sort((a, b) => b.requestsPerSecond - a.requestsPerSecond),
    flapping: flapping.map(({ changes, ...service }) => ({
      ...service,
      changesPerMinute: rate(changes, flappingPeriodMs, 60_000),
    })),
  };
}

/** Does not extrapolate from the short period of a member that has just started. */
function rate(count: number, periodMs: number, unitMs: number): number {
  return (count * unitMs) / Math.max(periodMs, unitMs);
}

export function activityLines({ callers, flapping }: TopActivity): string[] {
  return [
    ...section(
      ['REQUESTS/S', 'VIA', 'FROM', 'CALLER'],
      callers.map((each) => [rateText(each.requestsPerSecond), each.via, each.address, each.identity]),
    ),
    ...section(
      ['CHANGES/MIN', 'FLAPPING SERVICE', 'INSTANCES', 'WORST'],
      flapping.map((each) => [
        rateText(each.changesPerMinute),
        `${each.namespace}/${each.service}`,
        String(each.instances),
        each.id,
      ]),
    ),
  ];
}

function section(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  return rows.length === 0 ? [] : ['', ...tableLines(header, rows.slice(0, rowsMax))];
}
