import { useState } from 'preact/hooks';
import { namesOf } from '../../domain/service-target.ts';
import { fallbackLines, remoteProblems } from '../../format/remote-text.ts';
import type { FallbackReport, RemoteReport } from '../../client/traffic/remote-types.ts';
import { InstanceTable } from '../components/instance-table.tsx';
import { Card, Page } from '../components/page.tsx';
import { Table } from '../components/table.tsx';
import { type Live, useInstances } from '../data/hooks.ts';
import { linkTo, linkToCluster } from '../data/links.ts';
import { commandOf, countsOf, nameOf, type Names } from '../data/model.ts';
import { healthText } from '../data/text.ts';

export interface RemotesJson {
  readonly clusterName: string;
  readonly remotes: readonly (Omit<RemoteReport, 'caExpiresMs' | 'tokenExpiresMs'> & {
    caExpiresMs: string;
    tokenExpiresMs: string;
  })[];
  readonly active: readonly FallbackReport[];
}

interface SwitchProps {
  readonly known: RemotesJson | undefined;
  /** '' for the local cluster. */
  readonly cluster: string;
  /** The service that is shown; it stays when the cluster changes. */
  readonly names: Names | undefined;
}

/** Switches between this cluster and the others. */
export function ClusterSwitch({ cluster, known, names }: SwitchProps) {
  if (known === undefined || known.remotes.length === 0) return null;
  const navigate = (chosen: string): void => {
    const own = names === undefined ? '#/' : linkTo(names.namespace, names.service);
    location.hash = chosen === '' ? own : linkToCluster(chosen, names);
  };
  return (
    <select aria-label="Cluster" value={cluster} onChange={(event) => navigate(event.currentTarget.value)}>
      <option value="">{known.clusterName} (here)</option>
      {known.remotes.map(({ name }) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}

/** Where the calls to a service go, and why. */
export function FallbackNote({
  isLinked = false,
  report,
}: {
  readonly report: FallbackReport;
  readonly isLinked?: boolean;
}) {
  const [why, ...places] = fallbackLines(report);
  const isLeaving = report.callable < report.atLeast || report.places.some(({ percent }) => percent > 0);
  return (
    <section class={isLeaving ? 'note fair' : 'note'} aria-label={`Fallback of ${nameOf(report)}`}>
      <p>
        <strong>
          {isLinked ? <a href={linkTo(report.namespace, report.service)}>{nameOf(report)}</a> : 'Fallback'}
        </strong>
        : {why}.
      </p>
      {places.map((line) => (
        <p key={line}>{line}</p>
      ))}
    </section>
  );
}

/** Another cluster as this member sees it. */
export function Cluster({ cluster, live }: { readonly cluster: string; readonly live: Live<RemotesJson> }) {
  const [typed, setTyped] = useState('');
  const json = live.value?.remotes.find(({ name }) => name === cluster);
  const remote = json && {
    ...json,
    caExpiresMs: Number(json.caExpiresMs),
    tokenExpiresMs: Number(json.tokenExpiresMs),
  };
  const troubles = remote === undefined ? [] : remoteProblems(remote, Date.now());
  const linkOf = (text: string): string => {
    const [service = '', namespace = 'default'] = text.trim().split('/').reverse();
    return linkToCluster(cluster, { namespace, service });
  };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    location.hash = linkOf(typed);
  };
  return (
    <Page title={`Cluster ${cluster}`} live={live} commands={['rollcall remote list']}>
      {remote === undefined ? (
        <p class="note">There is no remote cluster with this name.</p>
      ) : (
        <>
          <p class={troubles.length === 0 ? 'note' : 'note fair'} role="status">
            {troubles.join('; ') || `It responds, and knows this cluster as ${remote.identity}.`}
          </p>
          <form class="toolbar" onSubmit={onSubmit}>
            <input
              required
              aria-label="Service"
              value={typed}
              placeholder="web, or shop/web"
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
            <button type="submit">Show its instances</button>
          </form>
          <Card title="Watched services">
            <Table
              label="Watched services"
              rows={remote.services}
              keyOf={String}
              empty="This member is not watching any service there."
              columns={[{ title: 'Service', cell: (name) => <a href={linkOf(name)}>{nameOf(namesOf(name))}</a> }]}
            />
          </Card>
        </>
      )}
    </Page>
  );
}

/** A read-only view of a service's instances in a remote cluster. */
export function RemoteService({ cluster, namespace, service }: Names & { readonly cluster: string }) {
  const live = useInstances(namespace, service, cluster);
  const { value: instances = [] } = live;
  return (
    <Page
      title={`${nameOf({ namespace, service })} in ${cluster}`}
      path={[[`Cluster ${cluster}`, linkToCluster(cluster)]]}
      summary={healthText(countsOf(instances))}
      live={live}
      commands={[commandOf(['resolve', service, '--cluster', cluster], namespace)]}
    >
      {instances[0]?.json.elsewhere?.stale && (
        <p class="note fair">{cluster} does not respond. These are its last known instances.</p>
      )}
      <InstanceTable instances={instances} scope="remote" />
    </Page>
  );
}
