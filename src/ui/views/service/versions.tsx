import { useMemo } from 'preact/hooks';
import { changedByText, reviewText, type VersionCalls } from '../../../format/route-text.ts';
import { Action } from '../../components/action.tsx';
import { useWindowMs, WindowChoice } from '../../components/filters.tsx';
import { Card } from '../../components/page.tsx';
import { GapsNote } from '../../components/status.tsx';
import { type Column, figureColumns, Table } from '../../components/table.tsx';
import { type Figures, figuresOf, type StatsJson } from '../../data/calls.ts';
import { useCall } from '../../data/hooks.ts';
import { percentText } from '../../data/text.ts';
import { colourOf } from './chart.tsx';
import { previewOf, rolledBack, RouteForm, type Routing, surpriseOf } from './route-form.tsx';
import { VersionCharts } from './version-charts.tsx';

interface Row {
  readonly version: string;
  readonly planned: VersionCalls | undefined;
  readonly figures: Figures | undefined;
}

/** The route beside what callers measure for each version. */
export function Versions({ mayOperate, ...routing }: Routing & { readonly mayOperate: boolean }) {
  const { failOpen, instances, names, policy } = routing;
  const stats = useCall<StatsJson>('traffic/get-call-stats', { windowMs: useWindowMs(), ...names });
  const measured = stats.value?.versions ?? [];
  const planned = useMemo(
    () => previewOf(policy?.route.shares ?? [], routing),
    [instances, policy?.revision, failOpen],
  );
  const byVersion = new Map(planned.map((each) => [each.version, each]));
  const versions = [...new Set([...planned, ...measured].map(({ version }) => version))].sort();
  const rows = versions.map((version) => ({
    version,
    planned: byVersion.get(version),
    figures: figuresOf(measured.filter((each) => each.version === version)),
  }));
  const total = figuresOf(measured);
  const columns = columnsOf(versions, total, policy !== undefined);
  const nowMs = Date.now();
  return (
    <>
      <GapsNote {...stats} />
      <Card title="Traffic by version" actions={<WindowChoice />}>
        <Table
          label="Versions"
          rows={rows}
          columns={columns}
          keyOf={({ version }) => version}
          pageSize={8}
          empty="No version is running."
        />
        {stats.value && total && <VersionCharts stats={stats.value} versions={versions} />}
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

function columnsOf(versions: readonly string[], total: Figures | undefined, isRouted: boolean): Column<Row>[] {
  return [
    {
      title: 'Version',
      cell: ({ version }) => (
        <span class="named">
          <i class="swatch" style={{ background: colourOf(versions.indexOf(version)) }} />
          {version || 'no version'}
        </span>
      ),
    },
    {
      title: 'Healthy',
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
    ...figureColumns,
  ];
}

/** A component, so that the proposal is computed only for an open dialog. */
function RollBack({ routing, version }: { readonly routing: Routing; readonly version: string }) {
  return <RouteForm {...routing} proposal={rolledBack(version, routing)} />;
}
