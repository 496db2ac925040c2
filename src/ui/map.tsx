import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { nameOf, useCall, useServices, useTicks } from './hooks.ts';
import { boxHeight, boxWidth, layOut } from './map-layout.ts';
import { edgeText, type Chosen, choose, statisticsText, type MapJson, type MapNode } from './map-model.ts';
import { commandOf, countText } from './model.ts';
import { Filter, looks, StatusIcon, Rows, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkOf } from './route.ts';
import { counted } from './services.tsx';

const askEveryMs = 1_500;

/** The service map. With a service, shows only its callers and dependencies. */
export function CallMap(names: { readonly namespace: string; readonly service: string }) {
  const { namespace, service } = names;
  const focus = service && `${namespace}/${service}`;
  const services = useServices();
  const { again, trouble = services.trouble, value } = useCall<MapJson>('traffic/get-map', names, '');
  const seen = useRef<unknown>(undefined);
  // Wait for the previous response: a new request would discard it, so a slow member's map would never load.
  useEffect(() => {
    if (seen.current !== (trouble ?? value)) again();
    seen.current = trouble ?? value;
  }, [useTicks(askEveryMs)]);
  const [text, setText] = useState('');
  const chosen = useMemo(
    () => value && services.value && choose(value, services.value, focus, text),
    [value, services.value, text],
  );
  return (
    <main>
      {focus && (
        <nav aria-label="Path">
          <a href="#/map">Whole map</a>
        </nav>
      )}
      <Title>{focus ? `Map of ${nameOf(names)}` : 'Map'}</Title>
      {trouble && <ErrorNote error={trouble} />}
      {!chosen && !trouble && <p class="quiet">Loading…</p>}
      {value?.silentMembers.map((member) => (
        <p key={member} class="note fair">
          Member {member} does not answer: its clients are missing.
        </p>
      ))}
      {value?.truncated && <p class="note fair">There are too many arrows: the quietest are missing.</p>}
      {value?.arrows.length === 0 && (
        <div class="note">
          <h2>No calls are known</h2>
          <p>
            A program appears here while it follows a service. Give its client a <code>serviceName</code>: see
            docs/guides/tracing.md.
          </p>
        </div>
      )}
      {chosen && (focus || text || chosen.names.length > 0) && (
        <>
          <Filter label="Filter services" onText={setText} />
          <Graph chosen={chosen} focus={focus} />
          <div class="columns">
            <Rows
              label="Calls"
              rows={chosen.listed}
              keyOf={({ from, to }) => `${from} ${to}`}
              draw={(arrow) => (
                <a href={linkOf('service', ...arrow.to.split('/'))}>
                  {arrow.reporting > 0 && <StatusIcon level={arrow.errorsPerMinute ? 3 : 0} />}
                  <span class="name">{edgeText(arrow)}</span>
                  <span class="why">{statisticsText(arrow)}</span>
                </a>
              )}
            />
            <Terminal commands={[focus ? commandOf(['map', service], namespace) : 'rollcall map']} />
          </div>
        </>
      )}
    </main>
  );
}

function Graph({ chosen, focus }: { readonly chosen: Chosen; readonly focus: string }) {
  const { links, listed, names, nodes } = chosen;
  const { boxes, height, paths, width } = useMemo(() => layOut(names, links), [chosen]);
  /** The node under the pointer or with the focus: the arrows of others fade. */
  const [lit, setLit] = useState('');
  const busiest = Math.max(1, ...links.map(({ callsPerMinute }) => callsPerMinute));
  if (names.length === 0) return <p class="note">No service has this in its name.</p>;
  return (
    <>
      <p class="quiet" role="status">
        {(names.length < nodes.size || links.length < listed.length) &&
          `Left out: ${counted(nodes.size - names.length, 'service')} and ${counted(listed.length - links.length, 'arrow')}. The filter finds them. `}
        Thick arrows are busy, red ones have errors, dashed ones have no figures.
      </p>
      <section class="map" aria-label="Graph">
        <svg width={width} viewBox={`0 0 ${width} ${height}`} style={{ minWidth: `${0.75 * width}px` }}>
          {links.map((arrow, i) => (
            <g
              key={i}
              class={`${arrow.errorsPerMinute ? 'failing' : ''} ${names.includes(lit) && lit !== arrow.from && lit !== arrow.to ? 'faint' : ''}`}
            >
              <title>{`${edgeText(arrow)}: ${statisticsText(arrow)}`}</title>
              <path
                class="line"
                d={paths[i]?.line}
                stroke-width={1.25 + 4 * Math.sqrt(arrow.callsPerMinute / busiest)}
                stroke-dasharray={arrow.reporting ? 0 : 5}
              />
              <path d={paths[i]?.head} />
            </g>
          ))}
          {boxes.map(({ name, x, y }) => (
            <foreignObject
              key={name}
              x={x}
              y={y}
              width={boxWidth}
              height={boxHeight}
              onMouseEnter={() => setLit(name)}
              onMouseLeave={() => setLit('')}
              onFocusIn={() => setLit(name)}
              onFocusOut={() => setLit('')}
            >
              <Box {...(nodes.get(name) as MapNode)} isFocus={name === focus} />
            </foreignObject>
          ))}
        </svg>
      </section>
    </>
  );
}

function Box({ count, isFocus, label, level }: MapNode & { readonly isFocus: boolean }) {
  return (
    <div class={`node ${looks[level] ?? ''}`} title={label} aria-current={isFocus || undefined}>
      {count ? (
        <>
          <a class="name" href={linkOf('map', count.namespace, count.service)}>
            {level >= 0 && <StatusIcon level={level} />}
            {label}
          </a>
          <a href={linkOf('service', count.namespace, count.service)}>{countText(count)}</a>
        </>
      ) : (
        <>
          <span class="name">{label}</span>
          no service
        </>
      )}
    </div>
  );
}
