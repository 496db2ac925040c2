import { Choice, Search, useSearch } from '../components/filters.tsx';
import { Card, Page } from '../components/page.tsx';
import { Badge, GapsNote, HealthBar, StatusIcon } from '../components/status.tsx';
import { type Column, figureColumns, Table } from '../components/table.tsx';
import { stale } from '../data/api.ts';
import { useCall, useDebounced } from '../data/hooks.ts';
import { linkTo } from '../data/links.ts';
import { nameOf, type SearchJson, targetOf } from '../data/model.ts';
import { type Problem, type ServiceHealth, severity } from '../data/problems.ts';
import { scanIntervalMs, useHealth, usePolicies } from '../data/queries.ts';
import { useParameter } from '../data/route.ts';
import { counted, listText, numberText } from '../data/text.ts';

export const serviceColumns = {
  name: {
    title: 'Service',
    sortBy: nameOf,
    cell: (each) => (
      <a class="named" href={linkTo(each.namespace, each.service)}>
        <StatusIcon tone={each.tone} />
        {nameOf(each)}
      </a>
    ),
  },
  health: {
    title: 'Healthy',
    sortBy: ({ callable, registered }) => callable / (registered || 1),
    cell: (each) => <HealthBar {...each} />,
  },
} as const satisfies Record<string, Column<ServiceHealth>>;

const causeLabels: Partial<Record<Problem['cause'], string>> = {
  Checks: 'Failing checks',
  Drain: 'All drained',
  Errors: 'Failing calls',
  Instances: 'Unavailable',
  Latency: 'Slow',
  Version: 'Bad version',
};

/** All services, those with a problem first. */
export function Services() {
  const live = useHealth();
  const { revision, stats, value: services = [] } = live;
  const [[namespace], [status], text] = [useParameter('namespace'), useParameter('status'), useSearch()];
  const settled = useDebounced(text);
  const search = useCall<SearchJson>(
    'traffic/search-instances',
    settled === '' ? undefined : { text: settled, limit: 1, ...stale },
    { revision, everyMs: scanIntervalMs(services) },
  );
  const matches = new Map(
    settled === text ? search.value?.services.map((each) => [targetOf(each), each.instances]) : [],
  );
  const routed = new Set(usePolicies().routes.map(targetOf));
  const statuses = new Map<string, (service: ServiceHealth) => boolean>([
    ['problems', ({ problems }) => problems.length > 0],
    ['healthy', ({ problems }) => problems.length === 0],
    ['drained', ({ drained }) => drained > 0],
    ['routed', (each) => routed.has(targetOf(each))],
  ]);
  const rows = services
    .filter((each) => (namespace === '' || each.namespace === namespace) && (statuses.get(status)?.(each) ?? true))
    .filter((each) => nameOf(each).includes(text) || matches.has(targetOf(each)));
  const matchColumn: Column<ServiceHealth> = {
    title: 'Matches',
    cell: (each) => {
      const count = matches.get(targetOf(each));
      return (
        count && (
          <a href={`${linkTo(each.namespace, each.service)}?${new URLSearchParams({ q: text })}`}>
            {counted(count, 'instance')}
          </a>
        )
      );
    },
  };
  const columns: readonly Column<ServiceHealth>[] = [
    serviceColumns.name,
    ...(matches.size > 0 ? [matchColumn] : []),
    {
      title: 'Status',
      isOptional: true,
      sortBy: ({ tone }) => -severity[tone],
      cell: (each) => <Status service={each} isRouted={routed.has(targetOf(each))} />,
    },
    serviceColumns.health,
    {
      title: 'Versions',
      isOptional: true,
      cell: ({ versions }) =>
        listText(
          versions.flatMap(({ version }) => version || []),
          2,
        ),
    },
    ...figureColumns,
  ];
  const isSearching = text !== '' && (settled !== text || (search.value ?? search.trouble) === undefined);
  const troubled = services.filter(({ problems }) => problems.length > 0).length;
  const summary = `${counted(services.length, 'service')}, ${numberText(troubled)} with a problem · calls of the last minute`;
  return (
    <Page title="Services" summary={summary} live={live} commands={['rollcall services', 'rollcall watch']}>
      <div class="toolbar">
        <Search label="Search names, addresses, tags and metadata" />
        <Choice label="Namespace" all="All namespaces" values={services.map((each) => each.namespace).sort()} />
        <Choice label="Status" all="Any status" values={[...statuses.keys()]} />
      </div>
      <GapsNote {...stats} />
      {search.trouble && <p class="note fair">Only names were searched: {search.trouble.message}</p>}
      <Card>
        <Table
          isMain
          label="Services"
          rows={rows}
          columns={columns}
          keyOf={targetOf}
          empty={isSearching ? 'Searching…' : `No service ${services.length === 0 ? 'is registered yet' : 'matches'}.`}
        />
      </Card>
    </Page>
  );
}

function Status({
  isRouted,
  service: { callable, drained, problems },
}: {
  readonly service: ServiceHealth;
  readonly isRouted: boolean;
}) {
  return (
    <span class="badges">
      {problems.length + drained === 0 && <span class="quiet">Healthy</span>}
      {problems.slice(0, 2).map(({ cause, title, tone }) => (
        <span key={title} class={`badge ${tone}`} title={title}>
          {causeLabels[cause]}
        </span>
      ))}
      {drained > 0 && callable > 0 && <span class="badge planned">{drained} drained</span>}
      {isRouted && <Badge>Route</Badge>}
    </span>
  );
}
