import { releasedKeyOf } from '../../../client/config/next-key.ts';
import { Action } from '../../components/action.tsx';
import { NamespaceField, Search } from '../../components/filters.tsx';
import { Time } from '../../components/history.tsx';
import { Card, Page } from '../../components/page.tsx';
import { Badge } from '../../components/status.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { useDebounced } from '../../data/hooks.ts';
import { linkOf, linkToKey } from '../../data/links.ts';
import { commandOf, type ConfigJson, valueOf } from '../../data/model.ts';
import { useParameter } from '../../data/route.ts';
import { KeyForm } from './key-form.tsx';
import { useKeys } from './key-hooks.ts';

/** The number of characters that fit in a row. */
const shownMax = 200;

/** The keys of a namespace. */
export function Configuration({ namespace }: { readonly namespace: string }) {
  const prefix = useDebounced(useParameter('q')[0].trim());
  const live = useKeys(namespace, prefix);
  const { isLoading, showMore, value: keys = [] } = live;
  const columns: readonly Column<ConfigJson>[] = [
    {
      title: 'Key',
      sortBy: ({ key }) => key,
      cell: ({ flags = '0', key }) => (
        <span class="badges">
          <a href={linkToKey(namespace, releasedKeyOf(key) ?? key)}>{key}</a>
          {releasedKeyOf(key) !== undefined && <span class="badge planned">Release to {flags}%</span>}
        </span>
      ),
    },
    { title: 'Value', isOptional: true, cell: shortValue },
    { title: 'Version', isNumber: true, isOptional: true, cell: ({ version }) => version },
    {
      title: 'Changed',
      isNumber: true,
      sortBy: ({ timeMs }) => Number(timeMs),
      cell: ({ timeMs }) => <Time ms={Number(timeMs)} />,
    },
  ];
  return (
    <Page
      title="Settings"
      live={live}
      commands={['list', 'watch'].map((command) =>
        commandOf(['config', command, ...(prefix ? [prefix] : [])], namespace),
      )}
      actions={
        <Action label="New key" title="New key" isPrimary isOffered={live.value !== undefined}>
          <KeyForm namespace={namespace} name={prefix} />
        </Action>
      }
      filters={
        <>
          <Search label="Keys that begin with" />
          <NamespaceField namespace={namespace} linkOf={(name) => linkOf('configuration', name)} />
        </>
      }
    >
      {showMore && (
        <div class="note item">
          <p role="status">The first {keys.length} keys are loaded.</p>
          <button type="button" disabled={isLoading} onClick={showMore}>
            {isLoading ? 'Loading…' : 'Load more'}
          </button>
        </div>
      )}
      <Card>
        <Table
          isMain
          label="Keys"
          rows={keys}
          columns={columns}
          keyOf={({ key }) => key}
          empty={prefix === '' ? 'There is no key yet.' : 'No key has this prefix.'}
        />
      </Card>
    </Page>
  );
}

function shortValue(entry: ConfigJson) {
  const text = entry.secret ? undefined : valueOf(entry);
  return text === undefined ? (
    <Badge>{entry.secret ? 'secret' : 'binary'}</Badge>
  ) : (
    <code class="clipped">{text.slice(0, shownMax)}</code>
  );
}
