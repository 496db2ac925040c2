import type { HealthCounts } from '../../../domain/instances/health-counts.ts';
import { Bar } from '../../components/status.tsx';
import { figuresOf, type VersionJson } from '../../data/calls.ts';
import { linkWith } from '../../data/links.ts';
import type { HostsJson } from '../../data/model.ts';
import { type ServiceHealth, toneOf } from '../../data/problems.ts';
import { numberText, percentText, rateText } from '../../data/text.ts';

interface TotalsProps {
  readonly services: readonly ServiceHealth[];
  readonly hosts: HostsJson;
  readonly versions: readonly VersionJson[];
}

export function Totals({ hosts, services, versions }: TotalsProps) {
  const sum = (field: keyof HealthCounts): number => services.reduce((total, each) => total + each[field], 0);
  const instances = {
    registered: sum('registered'),
    callable: sum('callable'),
    failing: sum('failing'),
    drained: sum('drained'),
  };
  const troubled = services.filter(({ problems }) => problems.length > 0).length;
  const badHosts = hosts.hosts.filter((each) => toneOf(each) === 'bad').length;
  const more = hosts.total > hosts.hosts.length && hosts.hosts.at(-1)?.failing ? ' or more' : '';
  const calls = figuresOf(versions);
  const split = (registered: number, failing: number): HealthCounts => ({
    registered,
    failing,
    callable: registered - failing,
    drained: 0,
  });
  return (
    <div class="tiles">
      <Tile
        label="Services"
        link="#/services"
        counts={split(services.length, troubled)}
        note={`${numberText(troubled)} affected by a problem`}
      />
      <Tile
        label="Instances"
        link={linkWith('services', { sort: 'healthy' })}
        counts={instances}
        note={`${numberText(instances.failing)} failing, ${numberText(instances.drained)} drained`}
      />
      <Tile label="Hosts" link="#/hosts" counts={split(hosts.total, badHosts)} note={`${badHosts}${more} failing`} />
      <Tile
        label="Calls"
        link="#/map"
        value={calls ? rateText(calls.perSecond) : '–'}
        counts={calls ? split(100, 100 * calls.errorRatio) : split(0, 0)}
        note={calls ? `${percentText(calls.errorRatio)} errors in the last minute` : 'none reported'}
      />
    </div>
  );
}

interface TileProps {
  readonly label: string;
  readonly link: string;
  readonly counts: HealthCounts;
  /** Default: the total count. */
  readonly value?: string;
  readonly note: string;
}

export function Tile({ counts, label, link, note, value = numberText(counts.registered) }: TileProps) {
  return (
    <a class="card tile" href={link}>
      <span>{label}</span>
      <strong>{value}</strong>
      <Bar {...counts} />
      <small>{note}</small>
    </a>
  );
}
