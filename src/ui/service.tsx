import { useMemo, useState } from 'preact/hooks';
import { FallbackNote } from './clusters.tsx';
import { DrainForm, Drains } from './drains.tsx';
import { History } from './history.tsx';
import { nameOf, useCall, useInstances, useTicks } from './hooks.ts';
import { InstanceView } from './instance.tsx';
import { commandOf, countText, type ExplainJson, type Instance, reasonsOf } from './model.ts';
import { Command, Filter, StatusIcon, Rows, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkTo } from './route.ts';
import { RouteForm, RouteNote, useRoute } from './shares.tsx';

interface ServiceProps {
  readonly namespace: string;
  readonly service: string;
  /** One of its instances; undefined: all. */
  readonly id: string | undefined;
}

/** The instances of a service, and why each can or cannot be called. */
export function Service({ id, namespace, service }: ServiceProps) {
  const live = useInstances(namespace, service);
  const { trouble, value: instances } = live;
  // A fallback changes with other clusters, and with time.
  const ticks = useTicks(5_000);
  const key = useMemo(() => [instances, ticks], [instances, ticks]);
  const explained = useCall<ExplainJson>('traffic/explain', { namespace, service, pageSize: 1 }, key);
  const route = useRoute({ namespace, service }, instances);
  const name = nameOf({ namespace, service });
  if (id !== undefined) {
    return (
      <main>
        <nav aria-label="Path">
          <a href="#/">Services</a> / <a href={linkTo(namespace, service)}>{name}</a>
        </nav>
        {trouble !== undefined && <ErrorNote error={trouble} />}
        <InstanceView key={id} instances={instances} names={{ namespace, service, id }} />
      </main>
    );
  }
  const callable = (instances ?? []).filter(({ isCallable }) => isCallable).length;
  const { degraded = false, drains = [], fallback } = explained.value ?? {};
  return (
    <main>
      <nav aria-label="Path">
        <a href="#/">Services</a>
      </nav>
      <Title>{name}</Title>
      {trouble !== undefined && <ErrorNote error={trouble} />}
      {instances === undefined && trouble === undefined && <p class="quiet">Loading…</p>}
      {instances !== undefined && (
        <>
          <p class="summary" role="status">
            {countText({ namespace, service, degraded, callable, registered: instances.length })}
            {degraded && '; callers get instances with failing checks'}
          </p>
          <Drains names={{ namespace, service }} drains={drains} onDone={explained.again} />
          {fallback && <FallbackNote report={fallback} />}
          <RouteNote failOpen={route.failOpen} policy={route.policy} instances={instances} />
          <div class="columns">
            <section aria-label="Instances">
              <Instances instances={instances} names={{ namespace, service }} />
            </section>
            <Terminal commands={[commandOf(['explain', service], namespace), commandOf(['watch', service], namespace)]}>
              {instances.length > 0 && (
                <DrainForm names={{ namespace, service }} instances={instances} onDone={explained.again} />
              )}
              <RouteForm
                names={{ namespace, service }}
                policy={route.policy}
                instances={instances}
                onDone={route.again}
              />
              <History names={{ namespace, service }} revision={instances} />
            </Terminal>
          </div>
        </>
      )}
    </main>
  );
}

interface InstancesProps {
  readonly instances: readonly Instance[];
  readonly names: { readonly namespace: string; readonly service: string };
}

function Instances({ instances, names: { namespace, service } }: InstancesProps) {
  const [text, setText] = useState('');
  if (instances.length === 0) {
    return (
      <div class="note">
        <h2>No instance is registered</h2>
        <p>The history says who left, and why. To register one, start it with:</p>
        <Command
          text={commandOf(['run', service, '--endpoint', 'main=http://127.0.0.1:8080', '--', './server'], namespace)}
        />
      </div>
    );
  }
  const nowMs = Date.now();
  const found = text === '' ? instances : instances.filter(({ words }) => words.includes(text.toLowerCase()));
  return (
    <>
      {instances.length > 8 && <Filter label="Filter instances" onText={setText} />}
      {found.length === 0 ? (
        <p class="note">No instance has this in its id, address, version, zone, tags or metadata.</p>
      ) : (
        <Rows
          label="Instances"
          rows={found}
          keyOf={({ id }) => id}
          draw={(each) => (
            <a href={linkTo(namespace, service, each.id)}>
              <StatusIcon level={each.isCallable ? 0 : 3} />
              <span class="name">{each.id}</span>
              <span class="why">{each.isCallable ? 'can be called' : reasonsOf(each.json, nowMs).join('; ')}</span>
              <span class="facts">
                {[each.address, each.version, each.zone].filter((fact) => fact !== '').join(' · ')}
              </span>
            </a>
          )}
        />
      )}
    </>
  );
}
