import { Choice, Search, useSearch } from '../../components/filters.tsx';
import { Card, Page } from '../../components/page.tsx';
import { HealthBar, StatusIcon } from '../../components/status.tsx';
import { collator, type Column, Table } from '../../components/table.tsx';
import { stale } from '../../data/api.ts';
import { useCall, useServices } from '../../data/hooks.ts';
import { linkOf, linkWith } from '../../data/links.ts';
import type { HostJson, HostsJson } from '../../data/model.ts';
import { toneOf, worstFirst } from '../../data/problems.ts';
import { scanIntervalMs } from '../../data/queries.ts';
import { useParameter } from '../../data/route.ts';
import { counted, healthText, numberText } from '../../data/text.ts';
import { Tile } from '../overview/totals.tsx';

const zonesMax = 4;

const columns: readonly Column<HostJson>[] = [
  {
    title: 'Host',
    sortBy: ({ host }) => host,
    cell: (each) => (
      <a class="named" href={linkOf('host', each.host)}>
        <StatusIcon tone={each.drain ? 'planned' : toneOf(each)} />
        {each.host}
        {each.drain && <span class="badge planned">Drained</span>}
        {!!each.missing && <span class="badge fair">{each.missing} missing</span>}
      </a>
    ),
  },
  { title: 'Zone', isOptional: true, sortBy: ({ zone }) => zone, cell: ({ zone }) => zone },
  {
    title: 'Healthy',
    sortBy: ({ callable, registered }) => callable / Math.max(1, registered),
    cell: (each) => <HealthBar {...each} />,
  },
  {
    title: 'Services',
    isNumber: true,
    isOptional: true,
    sortBy: ({ services }) => services,
    cell: ({ services }) => services,
  },
  {
    title: 'Failing',
    isNumber: true,
    sortBy: ({ failing }) => failing,
    cell: ({ failing }) => failing && <span class="figure bad">{failing}</span>,
  },
  { title: 'Drained', isNumber: true, sortBy: ({ drained }) => drained, cell: ({ drained }) => drained },
];

export function Hosts() {
  const services = useServices();
  const { trouble = services.trouble, value } = useCall<HostsJson>('traffic/list-hosts', stale, {
    everyMs: scanIntervalMs(services.value),
    revision: services.value,
  });
  const { hosts = [], total = 0, zones = [] } = value ?? {};
  const [[zone], text] = [useParameter('zone'), useSearch()];
  const named = zones
    .flatMap((each) => (each.zone === '' ? [] : { tone: toneOf(each), ...each }))
    .sort((a, b) => worstFirst(a, b) || a.zone.localeCompare(b.zone));
  const rows = hosts
    .filter((each) => (zone === '' || each.zone === zone) && each.host.toLowerCase().includes(text))
    .sort((a, b) => b.failing - a.failing || b.drained - a.drained || collator.compare(a.host, b.host));
  const omitted = total > hosts.length ? `; the first ${numberText(hosts.length)} are listed` : '';
  const summary = `${counted(total, 'host')}${named.length > 0 ? ` in ${counted(named.length, 'zone')}` : ''}${omitted}`;
  return (
    <Page title="Hosts" summary={summary} live={{ trouble, value }} commands={['rollcall hosts']}>
      {named.length > 1 && (
        <div class="tiles">
          {named.slice(0, zonesMax).map((each) => (
            <Tile
              key={each.zone}
              label={`Zone ${each.zone}`}
              link={linkWith('hosts', { zone: each.zone })}
              counts={each}
              value={counted(each.hosts, 'host')}
              note={healthText(each)}
            />
          ))}
        </div>
      )}
      <div class="toolbar">
        <Search label="Search hosts" />
        <Choice label="Zone" all="All zones" values={named.map((each) => each.zone).sort()} />
      </div>
      <Card>
        <Table
          isMain
          label="Hosts"
          rows={rows}
          columns={columns}
          keyOf={({ host }) => host}
          empty={total === 0 ? 'No instance is registered yet.' : 'No host matches.'}
        />
      </Card>
    </Page>
  );
}
