import { useMemo } from 'preact/hooks';
import type { RecentFigures, RecentStats } from '../../../client/traffic/map-types.ts';
import { changedByText, reviewText, type VersionCalls } from '../../../format/route-text.ts';
import { Action } from '../../components/action.tsx';
import { WindowChoice } from '../../components/filters.tsx';
import { Card } from '../../components/page.tsx';
import { reasonColumns, recentColumns } from '../../components/recent-columns.tsx';
import { GapsNote } from '../../components/status.tsx';
import { type Column, figureColumns, latencyColumn, Table } from '../../components/table.tsx';
import { type Figures, figuresOf, type StatsJson, versionlessLabel } from '../../data/calls.ts';
import type { Live } from '../../data/hooks.ts';
import { percentText } from '../../data/text.ts';
import { colourOf } from './chart.tsx';
import { Rollout } from './rollout.tsx';
import { previewOf, rolledBack, RouteForm, type Routing, surpriseOf } from './route-form.tsx';
import { VersionCharts } from './version-charts.tsx';

interface Row {
  readonly version: string;
  readonly planned: VersionCalls | undefined;
  readonly figures: Figures | undefined;
  readonly recent: RecentFigures | undefined;
}

interface VersionsProps extends Routing {
  readonly mayOperate: boolean;
  readonly stats: Live<StatsJson>;
  readonly recent: RecentStats | undefined;
}

/** The route beside what callers measure for each version. */
export function Versions({ mayOperate, recent, stats, ...routing }: VersionsProps) {
  const { failOpen, instances, policy, restoredAt } = routing;
  const measured = stats.value?.versions ?? [];
  const planned = useMemo(
    () => previewOf(policy?.route.shares ?? [], routing),
    [instances, policy?.revision, failOpen, restoredAt],
  );
  const byVersion = new Map(planned.map((each) => [each.version, each]));
  const versions = [...new Set([...planned, ...measured].map(({ version }) => version))].sort();
  const rows = versions.map((version) => ({
    version,
    recent: recent?.versions.find((each) => each.version === version),
    planned: byVersion.get(version),
    figures: figuresOf(measured.filter((each) => each.version === version)),
  }));
  const total = figuresOf(measured);
  const bare = rows.find(({ version }) => version === '');
  const versionless = versionlessLabel(!!bare?.planned?.registered, bare?.figures, bare?.recent);
  const columns = [
    ...columnsOf(versions, versionless, total, policy !== undefined),
    ...reasonColumns(rows, (row) => row.recent),
  ];
  const nowMs = Date.now();
  return (
    <>
      <GapsNote {...stats} />
      <Card title="Traffic by version" actions={<WindowChoice />}>
        {policy?.guard && <Rollout policy={policy} guard={policy.guard} />}
        <Table
          label="Versions"
          rows={rows}
          columns={columns}
          keyOf={({ version }) => version}
          pageSize={8}
          empty="No version is running."
        />
        {stats.value && total && <VersionCharts stats={stats.value} versions={versions} versionless={versionless} />}
        {stats.value && !total && (
          <p class="card-foot">
            No calls were reported in this time. The client libraries and the gateway report theirs.
          </p>
        )}
        {policy && (
          <div class="card-foot">
            <span>
              Routed {changedByText(policy, nowMs)}; {reviewText(policy, nowMs)}. {planned.map(surpriseOf).join(' ')}
            </span>
            {policy.route.shares.map(({ percent, version }) => (
              <div key={version} class="toolbar">
                <Action
                  label={`Roll back ${version}`}
                  title={`Send no calls to ${version}`}
                  isOffered={mayOperate && percent > 0}
                >
                  <RollBack version={version} routing={routing} />
                </Action>
                <Action
                  label={`Promote ${version}`}
                  title={`Send all calls to ${version}`}
                  isOffered={mayOperate && percent < 100}
                >
                  <RouteForm {...routing} proposal={[{ version, percent: 100 }]} />
                </Action>
              </div>
            ))}
          </div>
        )}
      </Card>
    </>
  );
}

function columnsOf(
  versions: readonly string[],
  versionless: string,
  total: Figures | undefined,
  isRouted: boolean,
): Column<Row>[] {
  const { median, p99 } = recentColumns(({ recent }: Row) => recent);
  return [
    {
      title: 'Version',
      cell: ({ version }) => (
        <span class="named">
          <i class="swatch" style={{ background: colourOf(versions.indexOf(version)) }} />
          {version || versionless}
        </span>
      ),
    },
    {
      title: 'Callable',
      isOptional: true,
      cell: (row) => row.planned && `${row.planned.callable} / ${row.planned.registered}`,
    },
    {
      title: 'Route',
      isNumber: true,
      cell: (row) => isRouted && row.planned && (row.planned.percent === null ? 'the rest' : `${row.planned.percent}%`),
    },
    {
      title: 'Share',
      isNumber: true,
      cell: ({ figures }) => figures && total && percentText(figures.perSecond / total.perSecond),
    },
    ...figureColumns.map((each) => (each === latencyColumn ? { ...each, title: 'Mean', isOptional: true } : each)),
    // Percentiles do not follow the chosen time range.
    { ...median, title: 'Median (1m)' },
    { ...p99, title: 'p99 (1m)' },
  ];
}

/** A component, so that the proposal is computed only for an open dialog. */
function RollBack({ routing, version }: { readonly routing: Routing; readonly version: string }) {
  return <RouteForm {...routing} proposal={rolledBack(version, routing)} />;
}
