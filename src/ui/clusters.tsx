import { useState } from 'preact/hooks';
import { fallbackLines, remoteProblems } from '../format/remote-text.ts';
import type { FallbackReport, RemoteReport } from '../client/traffic/remote-types.ts';
import { type Live, nameOf, useInstances } from './hooks.ts';
import { commandOf, countText, reasonsOf } from './model.ts';
import { StatusIcon, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkTo, linkToCluster } from './route.ts';

export interface RemotesJson {
  readonly clusterName: string;
  readonly remotes: readonly (Omit<RemoteReport, 'caExpiresMs' | 'tokenExpiresMs'> & {
    caExpiresMs: string;
    tokenExpiresMs: string;
  })[];
  readonly active: readonly FallbackReport[];
}

interface Names {
  readonly namespace: string;
  readonly service: string;
}

interface SwitchProps {
  readonly known: RemotesJson | undefined;
  /** '' for the local cluster. */
  readonly cluster: string;
  /** The service that is shown; it stays when the cluster changes. */
  readonly names: Names | undefined;
}

/** Changes between this cluster and the others. */
export function ClusterSwitch({ cluster, known, names }: SwitchProps) {
  if (known === undefined || known.remotes.length === 0) return null;
  const go = (chosen: string): void => {
    const own = names === undefined ? '#/' : linkTo(names.namespace, names.service);
    location.hash = chosen === '' ? own : linkToCluster(chosen, names);
  };
  return (
    <select class="switch" aria-label="Cluster" value={cluster} onChange={(event) => go(event.currentTarget.value)}>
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
    <main>
      <Title>{`Cluster ${cluster}`}</Title>
      {live.trouble !== undefined && <ErrorNote error={live.trouble} />}
      {live.value !== undefined && remote === undefined && (
        <p class="note">There is no remote cluster with this name.</p>
      )}
      {remote !== undefined && (
        <div class="columns">
          <section aria-label="Services there">
            <p class={troubles.length === 0 ? 'summary' : 'note fair'} role="status">
              {troubles.join('; ') || `It answers, and knows this cluster as ${remote.identity}.`}
            </p>
            <form class="change" onSubmit={onSubmit}>
              <label>
                Service
                <input
                  required
                  value={typed}
                  placeholder="web, or shop/web"
                  onInput={(event) => setTyped(event.currentTarget.value)}
                />
              </label>
              <button type="submit">Show its instances</button>
            </form>
            <h2>Watched services</h2>
            {remote.services.length === 0 && <p class="quiet">This member is not watching any service there.</p>}
            {remote.services.map((name) => (
              <p key={name}>
                <a href={linkOf(name)}>{name.replace(/^default\//, '')}</a>
              </p>
            ))}
          </section>
          <Terminal commands={['rollcall remote list']} />
        </div>
      )}
    </main>
  );
}

/** A read-only view of a service's instances in a remote cluster. */
export function RemoteService({ cluster, namespace, service }: Names & { readonly cluster: string }) {
  const { trouble, value: instances } = useInstances(namespace, service, cluster);
  const callable = (instances ?? []).filter(({ isCallable }) => isCallable).length;
  const isStale = instances?.[0]?.json.elsewhere?.stale === true;
  const shown = (instances ?? []).slice(0, 200);
  const whyNot = ({ json }: (typeof shown)[number]): string =>
    json.condition?.drain ? 'drained' : json.condition ? 'its check fails' : reasonsOf(json, 0).join('; ');
  return (
    <main>
      <nav aria-label="Path">
        <a href={linkToCluster(cluster)}>Cluster {cluster}</a>
      </nav>
      <Title>{`${nameOf({ namespace, service })} in ${cluster}`}</Title>
      {trouble !== undefined && <ErrorNote error={trouble} />}
      {instances !== undefined && (
        <div class="columns">
          <section aria-label="Instances">
            <p class="summary" role="status">
              {countText({ namespace, service, degraded: false, callable, registered: instances.length })}
              {isStale && `, as last heard: ${cluster} does not answer`}
            </p>
            {shown.map((each) => (
              <p key={each.id}>
                <StatusIcon level={each.isCallable ? 0 : 3} /> <strong>{each.id}</strong>{' '}
                {[each.address, each.version, each.zone, whyNot(each)].filter(Boolean).join(' · ')}
              </p>
            ))}
            {instances.length > shown.length && <p class="quiet">And {instances.length - shown.length} more.</p>}
          </section>
          <Terminal commands={[commandOf(['resolve', service, '--cluster', cluster], namespace)]} />
        </div>
      )}
    </main>
  );
}
