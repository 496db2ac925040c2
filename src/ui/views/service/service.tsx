import { useMemo } from 'preact/hooks';
import type { RecentStats } from '../../../client/traffic/map-types.ts';
import type { HealthCounts } from '../../../domain/instances/health-counts.ts';
import { missingFiguresNotes } from '../../../format/map-text.ts';
import { Action } from '../../components/action.tsx';
import { Command } from '../../components/command.tsx';
import { DrainList } from '../../components/drains.tsx';
import { useWindowMs } from '../../components/filters.tsx';
import { History } from '../../components/history.tsx';
import { InstanceTable } from '../../components/instance-table.tsx';
import { Card, Empty, Page } from '../../components/page.tsx';
import { ListGaps, ProblemCard } from '../../components/problems.tsx';
import { reasonColumns } from '../../components/recent-columns.tsx';
import { figureColumns, Table } from '../../components/table.tsx';
import { stale } from '../../data/api.ts';
import { recentOf, type StatsJson } from '../../data/calls.ts';
import { useCall, useInstances } from '../../data/hooks.ts';
import { linkOf } from '../../data/links.ts';
import { commandOf, countsOf, type ExplainJson, nameOf, type Names, targetOf } from '../../data/model.ts';
import { useMay } from '../../data/permissions.ts';
import { summaryOf } from '../../data/problems.ts';
import { useEdges, usePolicies, useRestoredAt } from '../../data/queries.ts';
import { usePolledReport } from '../../data/report.ts';
import { counted, healthText } from '../../data/text.ts';
import { FallbackNote } from '../clusters.tsx';
import { endColumn } from '../map/map.tsx';
import { RouteForm } from './route-form.tsx';
import { ServiceDrain } from './service-drain.tsx';
import { Versions } from './versions.tsx';

/** A service: its instances, and how the calls to each version end. */
export function Service({ names }: { readonly names: Names }) {
  const { namespace, service } = names;
  const live = useInstances(namespace, service);
  const { value: instances = [] } = live;
  // The shared list names only ten services of a problem, and may be truncated.
  const report = usePolledReport(names);
  const stats = useCall<StatsJson>('traffic/get-call-stats', { windowMs: useWindowMs(), ...names });
  const recent = stats.value?.recent ? recentOf(stats.value.recent) : undefined;
  const { failOpen, routes } = usePolicies(names);
  const routing = { names, instances, failOpen, policy: routes[0], restoredAt: useRestoredAt() };
  const mayOperate = useMay('OPERATE', [targetOf(names)]) && live.value !== undefined;
  const counts = countsOf(instances);
  const actions = (
    <>
      <a class="button" href={linkOf('map', namespace, service)}>
        Show on map
      </a>
      <Action label="Split traffic" title={`Split the traffic of ${nameOf(names)}`} isOffered={mayOperate}>
        <RouteForm {...routing} />
      </Action>
      <Action
        label="Drain"
        title={`Drain instances of ${nameOf(names)}`}
        isOffered={mayOperate && instances.length > 0}
      >
        <ServiceDrain names={names} instances={instances} />
      </Action>
    </>
  );
  const sections = {
    versions: <Versions key="versions" {...routing} mayOperate={mayOperate} stats={stats} recent={recent} />,
    instances:
      instances.length === 0 ? (
        <NoInstances key="none" {...names} />
      ) : (
        <InstanceTable
          key="instances"
          instances={instances}
          scope="service"
          problems={report.open}
          figures={recent?.instances}
        >
          {stats.value && <p class="card-foot">{figuresNote(recent)}</p>}
        </InstanceTable>
      ),
    neighbours: <Neighbours key="neighbours" names={names} />,
    history: <History key="history" names={names} />,
  };
  return (
    <Page
      title={nameOf(names)}
      path={[['Services', '#/services']]}
      summary={`${report.isLoading ? '' : `${summaryOf(report, 'No problems')} · `}${healthText(counts)}`}
      actions={actions}
      live={live}
      commands={['explain', 'route', 'watch'].map((command) => commandOf([command, service], namespace))}
    >
      <ListGaps report={report} />
      <ProblemCard problems={report.open} />
      <Exceptions names={names} counts={counts} />
      {useOrder(live.value && counts).map((name) => sections[name])}
      <ProblemCard title="Ended problems" problems={report.ended} />
    </Page>
  );
}

function figuresNote(recent: RecentStats | undefined): string {
  if (recent === undefined) return 'Instances have no figures until all members are upgraded.';
  const notes = missingFiguresNotes(recent).map((note) => `${note.charAt(0).toUpperCase()}${note.slice(1)}.`);
  const source =
    recent.total.calls === 0
      ? 'Instances have no figures: no calls were reported in the last minute.'
      : 'Figures are those that callers reported in the last minute.';
  return [source, ...notes].join(' ');
}

/** What changes where calls go: fail-open, a fallback and drains. */
function Exceptions({ counts, names }: { readonly names: Names; readonly counts: HealthCounts }) {
  const explained = useCall<ExplainJson>('traffic/explain', { pageSize: 1, ...names, ...stale });
  const { degraded, drains = [], expiry, fallback } = explained.value ?? {};
  return (
    <>
      {degraded && (
        <p class="note bad">
          {counts.failing > 1 && counts.failing === counts.registered
            ? `All ${counts.failing} instances fail their check, and still get calls.`
            : 'Too few instances are healthy, so failing or expired ones still get calls.'}
        </p>
      )}
      {!!expiry?.expired && (
        <p class="note fair">The leases of {counted(expiry.expired, 'instance')} expired together.</p>
      )}
      {fallback && <FallbackNote report={fallback} />}
      {drains.length > 0 && (
        <Card title="Drains">
          <DrainList drains={drains.map((drain) => ({ drain, ...names }))} />
        </Card>
      )}
    </>
  );
}

type Section = 'history' | 'instances' | 'neighbours' | 'versions';

/** The likely cause comes first. The order is chosen once, so that nothing moves while the user reads. */
function useOrder(counts: HealthCounts | undefined): readonly Section[] {
  return useMemo((): readonly Section[] => {
    if (counts?.registered === 0) return ['instances', 'history', 'neighbours', 'versions'];
    return counts?.callable === 0
      ? ['instances', 'versions', 'neighbours', 'history']
      : ['versions', 'instances', 'neighbours', 'history'];
  }, [counts === undefined]);
}

function NoInstances({ namespace, service }: Names) {
  return (
    <Card>
      <Empty title="No instance is registered">
        <p>The history shows which ones left, and why. To register one:</p>
        <Command
          text={commandOf(['run', service, '--endpoint', 'main=http://127.0.0.1:8080', '--', './server'], namespace)}
        />
      </Empty>
    </Card>
  );
}

const directions = [
  { title: 'Callers', own: 'to', other: 'from', empty: 'No caller is known.' },
  { title: 'Dependencies', own: 'from', other: 'to', empty: 'It reports no calls to other services.' },
] as const;

function Neighbours({ names }: { readonly names: Names }) {
  const { edges, trouble, value } = useEdges(names, useWindowMs());
  return (
    <div class="columns equal">
      {directions.map(({ empty, other, own, title }) => {
        const rows = edges.filter((edge) => edge[own] === targetOf(names));
        return (
          <Card key={title} title={title}>
            <Table
              label={title}
              rows={rows}
              columns={[endColumn(other), ...figureColumns, ...reasonColumns(rows, (edge) => edge)]}
              keyOf={(edge) => edge[other]}
              pageSize={8}
              empty={value ? empty : (trouble?.message ?? 'Loading…')}
            />
          </Card>
        );
      })}
    </div>
  );
}
