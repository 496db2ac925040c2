import type { FallbackReport } from '../../../client/traffic/remote-types.ts';
import { changedByText, isOverdue } from '../../../format/route-text.ts';
import { Command } from '../../components/command.tsx';
import { DrainList } from '../../components/drains.tsx';
import { Changes } from '../../components/history.tsx';
import { Card, Empty, Page } from '../../components/page.tsx';
import { ShortList } from '../../components/short-list.tsx';
import { Badge, GapsNote, ProblemLink, StatusIcon } from '../../components/status.tsx';
import { figureColumns, Table } from '../../components/table.tsx';
import { stale } from '../../data/api.ts';
import { useCall } from '../../data/hooks.ts';
import { linkTo, linkWith } from '../../data/links.ts';
import { type HostsJson, nameOf, targetOf } from '../../data/model.ts';
import { expiredHosts, groupedProblems, type Problem, type ServiceHealth, worstFirst } from '../../data/problems.ts';
import { scanIntervalMs, useDrains, useHealth, usePolicies, useRecentChanges } from '../../data/queries.ts';
import { counted } from '../../data/text.ts';
import { FallbackNote } from '../clusters.tsx';
import { memberProblems, roleOf, type StatusJson } from '../members.tsx';
import { serviceColumns } from '../services.tsx';
import { Totals } from './totals.tsx';

interface OverviewProps {
  readonly status: StatusJson | undefined;
  readonly fallbacks: readonly FallbackReport[];
}

const noHosts: HostsJson = { hosts: [], total: 0, zones: [] };

/** What is wrong, grouped by cause, and what operators have changed. */
export function Overview({ fallbacks, status }: OverviewProps) {
  const { revision, stats, trouble, value } = useHealth();
  const services = value ?? [];
  const hosts = useCall<HostsJson>(
    'traffic/list-hosts',
    { limit: 200, ...stale },
    { revision, everyMs: scanIntervalMs(value) },
  );
  const changes = useRecentChanges(value, revision);
  const drains = useDrains();
  const problems = [
    ...memberProblems(status),
    ...expiredHosts(changes, Date.now()),
    ...groupedProblems(services, hosts.value ?? noHosts),
  ].sort(worstFirst);
  // Wait for hosts and calls, or the first render would show the wrong problems.
  const live = { value: (hosts.value ?? hosts.trouble) && (stats.value ?? stats.trouble) && value, trouble };
  const summary =
    problems.length === 0 ? 'Everything is healthy' : `${counted(problems.length, 'problem')}, grouped by cause`;
  return (
    <Page
      title="Overview"
      summary={summary}
      live={live}
      commands={['rollcall status', 'rollcall hosts', 'rollcall history']}
    >
      <Totals services={services} hosts={hosts.value ?? noHosts} versions={stats.value?.versions ?? []} />
      <GapsNote {...stats} />
      {fallbacks.map((report) => (
        <FallbackNote key={nameOf(report)} report={report} isLinked />
      ))}
      <div class="columns">
        <div class="stack">
          {services.length + problems.length === 0 ? <Welcome /> : <Problems problems={problems} />}
          {services.length > 0 && <Busiest services={services} />}
        </div>
        <div class="stack">
          <Routes />
          <Card title="Drains">
            <DrainList drains={drains} />
          </Card>
          {status && (
            <Card title="Members">
              <p class="padded badges">
                {status.members.map((each) => (
                  <Badge key={each.memberId} tone={each.reachable ? 'good' : 'bad'}>
                    {each.memberId} · {each.reachable ? roleOf(each, status) : 'silent'}
                  </Badge>
                ))}
              </p>
            </Card>
          )}
          <Card title="Recent changes">
            <Changes changes={changes} withService />
          </Card>
        </div>
      </div>
    </Page>
  );
}

function Welcome() {
  return (
    <Card>
      <Empty title="No service is registered yet">
        <p>Start a program with Rollcall, and it appears here at once:</p>
        <Command text="rollcall run hello --endpoint main=http://127.0.0.1:8080 -- ./hello" />
        <p>Or explore a small shop on a member of its own:</p>
        <Command text="rollcall dev --demo --port 0" />
      </Empty>
    </Card>
  );
}

function Problems({ problems }: { readonly problems: readonly Problem[] }) {
  return (
    <Card title="Problems">
      {problems.length === 0 ? (
        <div class="item problem">
          <span class="emblem good">
            <StatusIcon tone="good" />
          </span>
          <p>
            <strong>No problems</strong>
            <small>No instance fails, and callers report neither errors nor slow calls.</small>
          </p>
        </div>
      ) : (
        <ShortList max={8} empty="">
          {problems.map((each, i) => (
            <li key={`${each.link} ${i}`}>
              <ProblemLink {...each} />
            </li>
          ))}
        </ShortList>
      )}
    </Card>
  );
}

function Busiest({ services }: { readonly services: readonly ServiceHealth[] }) {
  const rows = services.toSorted((a, b) => (b.figures?.perSecond ?? 0) - (a.figures?.perSecond ?? 0)).slice(0, 8);
  const columns = [serviceColumns.name, serviceColumns.health, ...figureColumns].map(
    ({ sortBy: _, ...column }) => column,
  );
  return (
    <Card
      title={rows[0]?.figures ? 'Busiest services' : 'Services'}
      actions={<a href={linkWith('services', { sort: '-calls' })}>View all</a>}
    >
      <Table label="Services" rows={rows} keyOf={targetOf} columns={columns} empty="" />
    </Card>
  );
}

function Routes() {
  const nowMs = Date.now();
  return (
    <Card title="Routes">
      <ShortList max={3} empty="No traffic is split between versions.">
        {usePolicies().routes.map((policy) => (
          <li key={targetOf(policy)} class="item">
            <p>
              <span class="badges">
                <a href={linkTo(policy.namespace, policy.service)}>{nameOf(policy)}</a>
                {policy.route.shares.map(({ percent, version }) => (
                  <Badge key={version}>
                    {percent}% to {version}
                  </Badge>
                ))}
                {isOverdue(policy, nowMs) && <Badge tone="fair">Overdue</Badge>}
              </span>
              <small>{changedByText(policy, nowMs)}</small>
            </p>
          </li>
        ))}
      </ShortList>
    </Card>
  );
}
