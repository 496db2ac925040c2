import { useState } from 'preact/hooks';
import type { FallbackReport } from '../client/traffic/remote-types.ts';
import { FallbackNote } from './clusters.tsx';
import { nameOf, useServices } from './hooks.ts';
import { countText, type ServiceCount, severityOf } from './model.ts';
import { Command, Filter, StatusIcon, Rows, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkTo } from './route.ts';

/** All services, those with a problem first. */
export function Services({ active }: { readonly active: readonly FallbackReport[] }) {
  const { trouble, value } = useServices();
  const [text, setText] = useState('');
  const found = (value ?? []).filter((each) => nameOf(each).includes(text.toLowerCase()));
  const troubled = (value ?? []).filter((each) => severityOf(each) > 0).length;
  return (
    <main>
      <Title>Services</Title>
      {active.map((report) => (
        <FallbackNote key={nameOf(report)} report={report} isLinked />
      ))}
      {trouble !== undefined && <ErrorNote error={trouble} />}
      {value === undefined && trouble === undefined && <p class="quiet">Loading…</p>}
      {value?.length === 0 && <NoService />}
      {value !== undefined && value.length > 0 && (
        <>
          <p class="summary" role="status">
            {troubled === 0
              ? `All instances of ${counted(value.length, 'service')} can be called.`
              : `${troubled} of ${counted(value.length, 'service')} ${troubled === 1 ? 'has' : 'have'} a problem.`}
          </p>
          <div class="columns">
            <section aria-label="All services">
              <Filter label="Filter services" onText={setText} />
              {found.length === 0 ? (
                <p class="note">No service has this in its name. Clear the filter to see all.</p>
              ) : (
                <Rows label="Services" rows={found} keyOf={nameOf} draw={(each) => <ServiceRow count={each} />} />
              )}
            </section>
            <Terminal commands={['rollcall services', 'rollcall watch']} />
          </div>
        </>
      )}
    </main>
  );
}

function ServiceRow({ count }: { readonly count: ServiceCount }) {
  const { degraded, namespace, service } = count;
  return (
    <a href={linkTo(namespace, service)}>
      <StatusIcon level={severityOf(count)} />
      <span class="name">{nameOf(count)}</span>
      <span class="why">
        {countText(count)}
        {degraded && '; all checks fail'}
      </span>
    </a>
  );
}

function NoService() {
  return (
    <div class="note">
      <h2>No service is registered yet</h2>
      <p>Start a program with Rollcall. It appears here at once:</p>
      <Command text="rollcall run hello --endpoint main=http://127.0.0.1:8080 -- ./hello" />
    </div>
  );
}

export function counted(count: number, what: string): string {
  return `${count.toLocaleString('en')} ${what}${count === 1 ? '' : 's'}`;
}
