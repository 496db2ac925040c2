import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { signIn } from './api.ts';
import { Cluster, ClusterSwitch, RemoteService, type RemotesJson } from './clusters.tsx';
import { Configuration } from './configuration.tsx';
import { useCall, useTicks } from './hooks.ts';
import { CallMap } from './map.tsx';
import { Members, MembersLine, type StatusJson } from './members.tsx';
import { SignIn, signedIn } from './parts.tsx';
import { useRoute } from './route.ts';
import { Service } from './service.tsx';
import { Services } from './services.tsx';
import { Syncs } from './syncs.tsx';

const statusEveryMs = 2_000;

interface WhoAmIJson {
  readonly identity: string;
  readonly problem: string;
}

/** A new token makes a new session, so that the page shows nothing that another user may see. */
function Page() {
  const [sessions, setSessions] = useState(0);
  useEffect(() => {
    const onSignedIn = (): void => setSessions((before) => before + 1);
    window.addEventListener(signedIn, onSignedIn);
    return () => window.removeEventListener(signedIn, onSignedIn);
  }, []);
  return <Session key={sessions} />;
}

function Session() {
  const [view = '', ...names] = useRoute();
  const ticks = useTicks(statusEveryMs);
  const status = useCall<StatusJson>('cluster/status', {}, ticks);
  const who = useCall<WhoAmIJson>('access/who-am-i', {}, '').value;
  const isSignedIn = who !== undefined && who.identity !== 'anonymous';
  const isDone = view === 'sign-in' && isSignedIn;
  useEffect(() => {
    if (isDone) location.replace('#/');
  }, [isDone]);
  const cluster = view === 'cluster' ? (names[0] ?? '') : '';
  const [namespace = '', service = '', id] = view === 'cluster' ? names.slice(1) : names;
  const remotes = useCall<RemotesJson>('traffic/list-remotes', {}, ticks);
  const shown = ['service', 'cluster'].includes(view) && service !== '' ? { namespace, service } : undefined;
  const signOut = (): void => {
    signIn('');
    window.dispatchEvent(new Event(signedIn));
  };
  return (
    <>
      <header>
        <nav aria-label="Views">
          <a class="brand" href="#/">
            Rollcall
          </a>
          <a href="#/" aria-current={['', 'service'].includes(view) ? 'page' : undefined}>
            Services
          </a>
          <a href="#/map" aria-current={view === 'map' ? 'page' : undefined}>
            Map
          </a>
          <a href="#/configuration" aria-current={view === 'configuration' ? 'page' : undefined}>
            Configuration
          </a>
          <a href="#/sync" aria-current={view === 'sync' ? 'page' : undefined}>
            Sync
          </a>
        </nav>
        <ClusterSwitch known={remotes.value} cluster={cluster} names={shown} />
        {isSignedIn ? (
          <span class="who">
            {who.identity}{' '}
            <button type="button" class="plain" onClick={signOut}>
              Sign out
            </button>
          </span>
        ) : (
          <a class="who" href="#/sign-in">
            Sign in
          </a>
        )}
      </header>
      {cluster !== '' ? (
        shown ? (
          <RemoteService key={`${cluster}/${namespace}/${service}`} cluster={cluster} {...shown} />
        ) : (
          <Cluster cluster={cluster} live={remotes} />
        )
      ) : view === 'service' && service !== '' ? (
        <Service key={`${namespace}/${service}`} namespace={namespace} service={service} id={id} />
      ) : view === 'map' ? (
        <CallMap key={`${namespace}/${service}`} namespace={namespace} service={service} />
      ) : view === 'configuration' ? (
        <Configuration namespace={namespace || 'default'} name={service} />
      ) : view === 'sync' ? (
        <Syncs />
      ) : view === 'members' ? (
        <Members {...status} />
      ) : view === 'sign-in' && !isSignedIn ? (
        <main>
          <SignIn {...(who?.problem ? { problem: who.problem } : {})} />
        </main>
      ) : (
        <Services active={remotes.value?.active ?? []} />
      )}
      <MembersLine {...status} />
    </>
  );
}

const place = document.querySelector('#page');
if (place !== null) {
  place.textContent = '';
  render(<Page />, place);
}
