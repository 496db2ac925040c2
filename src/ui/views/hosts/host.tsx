import { useMemo } from 'preact/hooks';
import { Changes, Time } from '../../components/history.tsx';
import { InstanceTable } from '../../components/instance-table.tsx';
import { Card, Page } from '../../components/page.tsx';
import { ListGaps, ProblemCard } from '../../components/problems.tsx';
import { stale } from '../../data/api.ts';
import { useCall, useServices } from '../../data/hooks.ts';
import { commandOf, countsOf, instanceOf, nameOf, type SearchJson } from '../../data/model.ts';
import { scanIntervalMs, useDrains, useRecentChanges } from '../../data/queries.ts';
import { useReport } from '../../data/report.ts';
import { counted, healthText, listText, numberText } from '../../data/text.ts';
import { PlaceDrainAction, PlaceDrains } from './place-drain.tsx';

/** The instances of all services on one machine. */
export function Host({ host }: { readonly host: string }) {
  const all = useServices();
  const options = { everyMs: scanIntervalMs(all.value), revision: all.value };
  const { trouble = all.trouble, value } = useCall<SearchJson>('traffic/search-instances', { host, ...stale }, options);
  const { services = [] } = value ?? {};
  const instances = useMemo(
    () => (value?.instances ?? []).map(instanceOf).sort((a, b) => Number(a.isCallable) - Number(b.isCallable)),
    [value],
  );
  const total = services.reduce((sum, each) => sum + each.instances, 0);
  const drains = useDrains().filter(({ drain }) => drain.selector?.host === host);
  const changes = useRecentChanges(all.value, 100).filter(
    (each) => !('removed' in each) && instanceOf(each.instance ?? each.removedInstance ?? {}).host === host,
  );
  const missing = services.reduce((sum, each) => sum + (each.missing ?? 0), 0);
  return (
    <Page
      title={host}
      path={[['Hosts', '#/hosts']]}
      summary={`${healthText(countsOf(instances))} · ${counted(services.length, 'service')}`}
      live={{ trouble, value }}
      commands={[commandOf(['hosts', host])]}
      actions={<PlaceDrainAction place={{ kind: 'host', value: host }} found={value} drains={drains} />}
    >
      <HostProblems host={host} />
      {total > instances.length && (
        <p class="note">
          The first {numberText(instances.length)} of {counted(total, 'instance')} are shown.
        </p>
      )}
      {missing > 0 && (
        <p class="note fair">
          Callers may also get {counted(missing, 'missing instance')} of{' '}
          {listText(services.filter((each) => each.missing).map(nameOf))} on this host.
        </p>
      )}
      <PlaceDrains drains={drains} />
      <InstanceTable instances={instances} scope="host" />
      {changes.length > 0 && (
        <Card title="Recent changes">
          <Changes changes={changes} withService />
        </Card>
      )}
    </Page>
  );
}

function HostProblems({ host }: { readonly host: string }) {
  const report = useReport();
  const lost = report.lostHosts.find((each) => each.host === host);
  // The loss of a whole zone names no host.
  const problems = report.open.filter(
    ({ parts, subject }) =>
      [subject, ...parts].some((each) => each.host === host) ||
      (subject.host === '' && subject.zone !== '' && subject.zone === lost?.zone),
  );
  return (
    <>
      <ListGaps report={report} />
      {lost && (
        <p class="note bad">
          {counted(lost.instances, 'instance')} on this host expired or crashed <Time ms={Number(lost.sinceMs)} />,
          without a replacement.
        </p>
      )}
      <ProblemCard problems={problems} />
    </>
  );
}
