import type { FallbackReport } from '../../../client/traffic/remote-types.ts';
import { changedByText, isOverdue } from '../../../format/route-text.ts';
import { Command } from '../../components/command.tsx';
import { DrainList } from '../../components/drains.tsx';
import { Changes } from '../../components/history.tsx';
import { Card, Empty, Page } from '../../components/page.tsx';
import { ListGaps, NoProblems, ProblemCard } from '../../components/problems.tsx';
import { ShortList } from '../../components/short-list.tsx';
import { Badge, GapsNote } from '../../components/status.tsx';
import { figureColumns, Table } from '../../components/table.tsx';
import type { ServiceHealth } from '../../data/health.ts';
import { linkTo, linkWith } from '../../data/links.ts';
import { nameOf, targetOf } from '../../data/model.ts';
import { summaryOf } from '../../data/problems.ts';
import { useDrains, useHealth, usePolicies, useRecentChanges } from '../../data/queries.ts';
import { useReport } from '../../data/report.ts';
import { FallbackNote } from '../clusters.tsx';
import { serviceColumns } from '../services.tsx';
import { Totals } from './totals.tsx';
import { GuardBadge } from '../service/rollout.tsx';

/** What is wrong, grouped by cause, and what operators have changed. */
export function Overview({ fallbacks }: { readonly fallbacks: readonly FallbackReport[] }) {
  const { counts, stats, trouble, value } = useHealth({ withCalls: true });
  const services = value ?? [];
  const report = useReport();
  const changes = useRecentChanges(counts, 20, true);
  const drains = useDrains();
  // A member that cannot list the services may still say why.
  const live = { value: value ?? (trouble && report.open[0]), trouble };
  const isNew = services.length === 0 && report.isComplete;
  const viewAll = <a href="#/problems">View all</a>;
  return (
    <Page
      title="Overview"
      summary={summaryOf(report)}
      live={live}
      commands={['rollcall problems', 'rollcall status', 'rollcall history']}
    >
      {value && <Totals services={services} versions={stats.value?.versions ?? []} />}
      <ListGaps report={report} />
      {report.isComplete && <GapsNote {...stats} />}
      {fallbacks.map((each) => (
        <FallbackNote key={nameOf(each)} report={each} isLinked />
      ))}
      <div class="columns">
        <div class="stack">
          <ProblemCard problems={report.open} max={8} actions={viewAll} isBrief />
          {isNew ? <Welcome /> : report.open.length === 0 && <NoProblems report={report} />}
          {services.length > 0 && <Busiest services={services} />}
          <ProblemCard title="Ended problems" problems={report.ended} actions={viewAll} />
        </div>
        <div class="stack">
          <Routes />
          <Card title="Drains">
            <DrainList drains={drains} />
          </Card>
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
                {policy.guard && <GuardBadge state={policy.guard.state} />}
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
