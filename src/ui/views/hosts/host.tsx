import { useMemo } from 'preact/hooks';
import { Action, useFixed } from '../../components/action.tsx';
import { type DrainEffect, DrainForm, DrainList } from '../../components/drains.tsx';
import { Changes } from '../../components/history.tsx';
import { InstanceTable } from '../../components/instance-table.tsx';
import { Card, Page } from '../../components/page.tsx';
import { stale } from '../../data/api.ts';
import { useCall, useServices } from '../../data/hooks.ts';
import { commandOf, countsOf, instanceOf, type SearchJson, targetOf } from '../../data/model.ts';
import { useMay } from '../../data/permissions.ts';
import { scanIntervalMs, useDrains, useRecentChanges } from '../../data/queries.ts';
import { counted, healthText, numberText } from '../../data/text.ts';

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
  const changes = useRecentChanges(all.value, all.value).filter(
    (each) => instanceOf(each.instance ?? each.removedInstance ?? {}).host === host,
  );
  const drained = new Set(drains.map(targetOf));
  const isOffered = useMay('OPERATE', services.map(targetOf)) && services.some((each) => !drained.has(targetOf(each)));
  return (
    <Page
      title={host}
      path={[['Hosts', '#/hosts']]}
      summary={`${healthText(countsOf(instances))} · ${counted(services.length, 'service')}`}
      live={{ trouble, value }}
      commands={[commandOf(['hosts', host])]}
      actions={
        <Action label="Drain host" title={`Drain host ${host}`} isOffered={isOffered}>
          <HostDrain host={host} services={services} />
        </Action>
      }
    >
      {total > instances.length && (
        <p class="note">
          The first {numberText(instances.length)} of {counted(total, 'instance')} are shown.
        </p>
      )}
      {drains.length > 0 && (
        <Card title="Drains">
          <DrainList drains={drains} />
        </Card>
      )}
      <InstanceTable instances={instances} scope="host" />
      {changes.length > 0 && (
        <Card title="Recent changes">
          <Changes changes={changes} withService />
        </Card>
      )}
    </Page>
  );
}

/** The services are fixed, and their figures stay live. */
function HostDrain({ host, services }: { readonly host: string; readonly services: readonly DrainEffect[] }) {
  const present = new Map(services.map((each) => [targetOf(each), each]));
  const effects = useFixed(services)
    .map((each) => present.get(targetOf(each)) ?? { ...each, instances: 0 })
    .sort((a, b) => a.otherCallable - b.otherCallable);
  return <DrainForm selector={{ host }} effects={effects} />;
}
