import { useEffect, useMemo, useState } from 'preact/hooks';
import { Choice, Search, useSearch, useWindowMs, WindowChoice } from '../../components/filters.tsx';
import { Card, Empty, Page } from '../../components/page.tsx';
import { ListGaps } from '../../components/problems.tsx';
import { reasonColumns } from '../../components/recent-columns.tsx';
import { GapsNote } from '../../components/status.tsx';
import { type Column, figureColumns, Table } from '../../components/table.tsx';
import { type Edge, isService, labelOf } from '../../data/calls.ts';
import { compare, useDebounced } from '../../data/hooks.ts';
import { linkOf } from '../../data/links.ts';
import { commandOf, nameOf, type Names, targetOf } from '../../data/model.ts';
import { presentMs, useEdges, useHealth } from '../../data/queries.ts';
import { useReport } from '../../data/report.ts';
import { useParameter } from '../../data/route.ts';
import { counted, numberText } from '../../data/text.ts';
import { Graph, MapNode } from './graph.tsx';
import type { Layout } from './layout-types.ts';
import { drawable, edgeKey, endsOf, mapLimits, matching } from './selection.ts';

interface UrlPolicy {
  createScriptURL(input: string): string;
}

const layoutTimeoutMs = 15_000;

// The page requires Trusted Types. This policy can only ever return the URL of the worker.
const ownUrl: UrlPolicy = {
  createScriptURL: () => document.querySelector<HTMLMetaElement>('meta[name=map-worker]')?.content ?? '',
};
const { trustedTypes } = window as { trustedTypes?: { createPolicy(name: string, rules: UrlPolicy): UrlPolicy } };
const policy = trustedTypes?.createPolicy('map-worker', ownUrl) ?? ownUrl;

export function endColumn(end: 'from' | 'to'): Column<Edge> {
  return {
    title: end === 'from' ? 'Caller' : 'Service',
    sortBy: (edge) => labelOf(edge[end]),
    cell: ({ [end]: name }) =>
      isService(name) ? <a href={linkOf('service', ...name.split('/'))}>{labelOf(name)}</a> : labelOf(name),
  };
}

const securityColumn: Column<Edge> = {
  title: 'Security',
  sortBy: ({ security = '' }) => security,
  cell: ({ security }) => security,
};

/** The service map. With a service, only its callers and dependencies. */
export function CallMap({ names }: { readonly names: Names }) {
  const focus = names.service && targetOf(names);
  // The period of the problems, so that both show the same share of errors.
  const windowMs = useWindowMs(presentMs);
  const health = useHealth({ withCalls: false });
  const map = useEdges(names, windowMs);
  const [text, [status]] = [useDebounced(useSearch()), useParameter('status')];
  const services = useMemo(() => new Map(health.value?.map((each) => [targetOf(each), each])), [health.value]);
  const { edges, nodes } = useMemo(
    () =>
      matching(map.edges, new Map([...services].map(([name, { tone }]) => [name, tone])), text, status === 'problems'),
    [map.edges, services, text, status],
  );
  const [isTooSlow, setTooSlow] = useState(false);
  const drawn = drawable(edges, isTooSlow);
  const layout = useLayout(drawn, () => setTooSlow(true));
  const connected = new Set(endsOf(edges));
  const isolated = nodes.filter((name) => !connected.has(name) && (focus === '' || name === focus));
  const isolatedMax = mapLimits[nodes.length > mapLimits.whole.nodes ? 'part' : 'whole'].nodes;
  return (
    <Page
      title={focus ? `Map of ${nameOf(names)}` : 'Map'}
      {...(focus !== '' && { path: [['Whole map', '#/map']] })}
      live={{ value: health.value && map.value, trouble: map.trouble ?? health.trouble }}
      commands={[
        commandOf(
          ['map', ...(focus ? [names.service] : []), '--window', `${windowMs / 60_000}m`],
          names.namespace || 'default',
        ),
      ]}
      actions={
        <>
          <Search label="Search services" />
          <Choice label="Status" all="Any status" values={['problems']} />
          <WindowChoice defaultMs={presentMs} />
        </>
      }
    >
      <ListGaps report={useReport()} />
      <GapsNote value={map.value} />
      {drawn.length < edges.length && (
        <p class="note">
          The graph shows {endsOf(drawn).length} of {counted(connected.size, 'service')}: those with problems, then the
          busiest. Search to see the others.
        </p>
      )}
      <Card>
        {map.edges.length === 0 ? (
          <Empty title="No calls are known">
            <p>Programs appear here when they call a service through a client library, the gateway or xDS.</p>
          </Empty>
        ) : layout ? (
          <>
            <Graph key={`${text} ${status}`} layout={layout} edges={drawn} services={services} focus={focus} />
            <p class="card-foot">
              Thick: busy · Amber: slow, or some calls fail · Red: many fail · Dashed: no calls reported
              {edges.some(({ security }) => security) &&
                ' · Lock: encrypted · Open lock: plaintext · Crossed circle: rejected'}
            </p>
          </>
        ) : (
          <p class="empty tall">
            {edges.length === 0
              ? 'No calls match.'
              : `Arranging the map…${isTooSlow ? ' If it does not appear, reload the page.' : ''}`}
          </p>
        )}
      </Card>
      {isolated.length > 0 && (
        <Card title="Without known calls">
          <div class="padded badges">
            {isolated.slice(0, isolatedMax).map((name) => (
              <MapNode key={name} name={name} health={services.get(name)} isFocus={false} />
            ))}
            {isolated.length > isolatedMax && <small>and {numberText(isolated.length - isolatedMax)} more</small>}
          </div>
        </Card>
      )}
      {edges.length > 0 && <CallTable edges={edges} />}
    </Page>
  );
}

function CallTable({ edges }: { readonly edges: readonly Edge[] }) {
  const isSecured = edges.some(({ security }) => security);
  return (
    <Card title="Calls">
      <Table
        isMain
        label="Calls"
        rows={edges}
        columns={[
          endColumn('from'),
          endColumn('to'),
          ...figureColumns,
          ...(isSecured ? [securityColumn] : []),
          ...reasonColumns(edges, (edge) => edge),
        ]}
        keyOf={edgeKey}
        pageSize={20}
        empty=""
      />
    </Card>
  );
}

/** Positions change only with the set of edges, not with their figures. The former layout stays meanwhile. */
function useLayout(edges: readonly Edge[], onFailed: () => void): Layout | undefined {
  const [layout, setLayout] = useState<Layout>();
  const request = edges.map(({ from, to }) => ({ from, to })).sort((a, b) => compare(edgeKey(a), edgeKey(b)));
  useEffect(() => {
    if (request.length === 0) return setLayout(undefined);
    const worker = new Worker(policy.createScriptURL(''), { type: 'module' });
    const timer = setTimeout(onFailed, layoutTimeoutMs);
    const stop = (): void => {
      clearTimeout(timer);
      worker.terminate();
    };
    worker.addEventListener('error', onFailed);
    worker.addEventListener('message', ({ data }: MessageEvent<Layout>) => {
      stop();
      setLayout(data);
    });
    worker.postMessage(request);
    return stop;
  }, [JSON.stringify(request)]);
  return layout;
}
