import { useRef, useState } from 'preact/hooks';
import { nextKeyOf } from '../../../client/config/next-key.ts';
import { call } from '../../data/api.ts';
import { type Batch, compare, type Live, useTable } from '../../data/hooks.ts';
import type { ConfigJson } from '../../data/model.ts';

interface KeysEvent extends Batch {
  readonly entries?: readonly ConfigJson[];
}

interface Listed {
  readonly pages: number;
  /** The last loaded key, if more follow. */
  readonly end: string | undefined;
}

/** The initial event, built from list requests. */
interface ListedKeys extends KeysEvent {
  readonly listed: Listed;
}

interface Reply {
  readonly header: { readonly revision: string; readonly clusterId: string };
}

interface KeysResponse extends Reply {
  readonly entries: readonly ConfigJson[];
  readonly more: boolean;
}

export interface Keys extends Live<readonly ConfigJson[]> {
  /** Doubles the number of loaded pages. Undefined if all keys are loaded. */
  readonly showMore: (() => void) | undefined;
  readonly isLoading: boolean;
}

/** An upper limit: large values make a page shorter. */
const pageSize = 1_000;

/** The first keys that begin with a prefix: one page of them, until the user requests more. */
export function useKeys(namespace: string, prefix: string): Keys {
  const path = watchPath(namespace, prefix);
  const [wanted, setWanted] = useState({ path, pages: 1 });
  const pages = wanted.path === path ? wanted.pages : 1;
  /** The range that the rows cover. A ref is enough, because each new list triggers a render. */
  const listed = useRef<Listed>({ pages: 0, end: undefined });
  const begin = async (stopped: AbortSignal): Promise<{ first: ListedKeys; path: string }> => {
    const list = (afterKey: string): Promise<KeysResponse> =>
      call('config/list', { namespace, prefix, pageSize, afterKey, allowWithheld: true });
    const first = await list('');
    const entries = [...first.entries];
    let { more } = first;
    for (let page = 1; page < pages && more && !stopped.aborted; page += 1) {
      const next = await list(entries.at(-1)?.key ?? '');
      for (const entry of next.entries) entries.push(entry);
      ({ more } = next);
    }
    // Later pages may be newer than the first, so the watch replays all changes since the first.
    const end = more ? entries.at(-1)?.key : undefined;
    return { first: { entries, listed: { pages, end } }, path: resumePath(path, first) };
  };
  const apply = (rows: Map<string, ConfigJson>, event: KeysEvent | ListedKeys): void => {
    if ('listed' in event) listed.current = event.listed;
    const { end } = listed.current;
    addKeys(rows, event, (key) => end === undefined || key <= end);
  };
  const live = useTable(path, apply, byKey, { begin, round: pages });
  const showMore = (): void => setWanted({ path, pages: 2 * pages });
  const { current } = listed;
  return { ...live, showMore: current.end === undefined ? undefined : showMore, isLoading: current.pages !== pages };
}

/** Watches a key and the `.next` key of its gradual release. */
export function useKey(namespace: string, name: string): Live<readonly ConfigJson[]> {
  const path = watchPath(namespace, name);
  const names = [name, nextKeyOf(name)];
  const begin = async (): Promise<{ first: KeysEvent; path: string }> => {
    const get = (key: string): Promise<Reply & { readonly entry?: ConfigJson }> =>
      call('config/get', { namespace, key, allowWithheld: true });
    const first = await get(name);
    const next = await get(nextKeyOf(name));
    const entries = [first, next].flatMap(({ entry }) => entry ?? []);
    return { first: { entries }, path: resumePath(path, first) };
  };
  const apply = (rows: Map<string, ConfigJson>, event: KeysEvent): void =>
    addKeys(rows, event, (key) => names.includes(key));
  return useTable(path, apply, byKey, { begin });
}

function watchPath(namespace: string, prefix: string): string {
  return `config/watch?${new URLSearchParams({ namespace, prefix, allowWithheld: 'true' })}`;
}

/** Returns the watch path that resumes after a response's revision. */
function resumePath(path: string, { header: { clusterId, revision } }: Reply): string {
  return `${path}&resumeRevision=${revision}&clusterId=${clusterId}`;
}

function addKeys(rows: Map<string, ConfigJson>, { entries = [] }: KeysEvent, isShown: (key: string) => boolean): void {
  for (const entry of entries) {
    if (entry.deleted === true) rows.delete(entry.key);
    else if (isShown(entry.key)) rows.set(entry.key, entry);
  }
}

function byKey(a: ConfigJson, b: ConfigJson): number {
  return compare(a.key, b.key);
}
