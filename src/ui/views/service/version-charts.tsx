import { useMemo } from 'preact/hooks';
import { lateStarter, lateStartText } from '../../../format/late-start.ts';
import type { CountsJson, StatsJson } from '../../data/calls.ts';
import { useReport } from '../../data/report.ts';
import { latencyText, percentText, rateText } from '../../data/text.ts';
import { Chart, type ChartProps, colourOf } from './chart.tsx';

/** A history that has just begun fills at least this many steps of a chart. */
const stepsMin = 6;
/** These last steps still lack reports. That lowers a rate, but not a ratio. */
const openSteps = 2;

/** @param versions Their order gives the colours. */
export function VersionCharts({
  stats,
  versionless,
  versions,
}: {
  readonly stats: StatsJson;
  readonly versions: readonly string[];
  /** The label of the calls without a version. */
  readonly versionless: string;
}) {
  const charts = useMemo(() => chartsOf(stats, versions, versionless), [stats, versionless, JSON.stringify(versions)]);
  const members = useReport().members.map(({ memberId, uptimeMs }) => ({ memberId, uptimeMs: Number(uptimeMs) }));
  const late = lateStarter(members, Date.now() - 1_000 * (charts[0]?.times[0] ?? Infinity));
  // The step in which it started is incomplete too.
  const stepMs = Number(stats.stepMs);
  const completeFrom = late && (Math.ceil((Date.now() - late.uptimeMs) / stepMs) + 1) * (stepMs / 1_000);
  return (
    <>
      <div class="charts">
        {charts.map((chart) => (
          <Chart key={chart.title} {...chart} completeFrom={completeFrom} />
        ))}
      </div>
      {late && <p class="card-foot">The shaded period is incomplete: {lateStartText(late)}.</p>}
    </>
  );
}

function chartsOf(stats: StatsJson, versions: readonly string[], versionless: string): ChartProps[] {
  const stepSeconds = Number(stats.stepMs) / 1_000;
  const measured = stats.versions.toSorted((a, b) => versions.indexOf(a.version) - versions.indexOf(b.version));
  const totals = (measured[0]?.steps ?? []).map((_, i) =>
    measured.reduce((sum, { steps }) => sum + Number(steps[i]?.calls), 0),
  );
  const first = totals.findIndex((calls) => calls > 0);
  const from = Math.max(0, Math.min(first, totals.length - stepsMin));
  const end = Math.floor(Date.now() / 1_000 / stepSeconds) + 1;
  const times = totals.map((_, i) => (end - totals.length + i) * stepSeconds).slice(from);
  const chart = (
    title: string,
    format: ChartProps['format'],
    valueOf: (step: CountsJson, i: number) => number,
  ): ChartProps => ({
    title,
    format,
    times,
    isRatio: format === percentText,
    lines: measured.map(({ steps, version }) => ({
      label: version || versionless,
      colour: colourOf(versions.indexOf(version)),
      values: steps
        .map(valueOf)
        .slice(from)
        .map((value) => (Number.isNaN(value) ? null : value)),
    })),
  });
  return [
    measured.length > 1
      ? chart('Share of calls', percentText, ({ calls }, i) => Number(calls) / (totals[i] ?? 0))
      : chart('Calls', rateText, ({ calls }, i) =>
          i >= first && i < totals.length - openSteps ? Number(calls) / stepSeconds : Number.NaN,
        ),
    chart('Errors', percentText, ({ calls, errors }) => Number(errors) / Number(calls)),
    chart('Mean latency', latencyText, ({ calls, totalUs }) => Number(totalUs) / Number(calls) / 1_000),
  ];
}
