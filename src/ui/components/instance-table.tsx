import { linkOf, linkTo } from '../data/links.ts';
import { type Instance, nameOf, reasonsOf, targetOf } from '../data/model.ts';
import { Search, useSearch } from './filters.tsx';
import { Card } from './page.tsx';
import { Badge } from './status.tsx';
import { type Column, Table } from './table.tsx';

export const instanceStates = {
  healthy: { tone: 'good', label: 'Healthy' },
  failing: { tone: 'bad', label: 'Failing' },
  drained: { tone: 'planned', label: 'Drained' },
  starting: { tone: 'neutral', label: 'Starting' },
  stopping: { tone: 'neutral', label: 'Stopping' },
} as const;

interface InstanceTableProps {
  readonly instances: readonly Instance[];
  /** What the instances have in common. Remote instances have no detail pages and no status reasons. */
  readonly scope: 'host' | 'remote' | 'service';
}

const otherColumns: Readonly<Record<InstanceTableProps['scope'], readonly Column<Instance>[]>> = {
  host: [
    {
      title: 'Service',
      sortBy: nameOf,
      isOptional: true,
      cell: (each) => <a href={linkTo(each.namespace, each.service)}>{nameOf(each)}</a>,
    },
  ],
  service: [
    {
      title: 'Host',
      sortBy: ({ host }) => host,
      isOptional: true,
      cell: ({ host }) => <a href={linkOf('host', host)}>{host}</a>,
    },
  ],
  remote: [],
};

function textColumn(title: string, field: 'address' | 'version' | 'zone'): Column<Instance> {
  return { title, isOptional: true, sortBy: (each) => each[field], cell: (each) => each[field] };
}

export function InstanceTable({ instances, scope }: InstanceTableProps) {
  const text = useSearch();
  const isLocal = scope !== 'remote';
  const columns: readonly Column<Instance>[] = [
    {
      title: 'Instance',
      sortBy: ({ id }) => id,
      cell: ({ id, namespace, service }) => (isLocal ? <a href={linkTo(namespace, service, id)}>{id}</a> : id),
    },
    {
      title: 'Status',
      sortBy: ({ state }) => state,
      cell: ({ json, state }) => (
        <span class="badges">
          <Badge tone={instanceStates[state].tone}>{instanceStates[state].label}</Badge>
          {isLocal && <small>{reasonsOf(json, Date.now()).join('; ')}</small>}
        </span>
      ),
    },
    ...otherColumns[scope],
    textColumn('Address', 'address'),
    textColumn('Version', 'version'),
    textColumn('Zone', 'zone'),
  ];
  return (
    <Card title="Instances" actions={(instances.length > 8 || text !== '') && <Search label="Search instances" />}>
      <Table
        isMain
        label="Instances"
        rows={text === '' ? instances : instances.filter(({ words }) => words.includes(text))}
        columns={columns}
        keyOf={(each) => `${targetOf(each)} ${each.id}`}
        pageSize={20}
        empty={instances.length === 0 ? 'No instance is registered.' : 'No instance matches.'}
      />
    </Card>
  );
}
