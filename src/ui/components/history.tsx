import { formatAge } from '../../base/text/duration.ts';
import { stale } from '../data/api.ts';
import { useCall } from '../data/hooks.ts';
import { linkTo } from '../data/links.ts';
import { type ChangeJson, changeText, nameOf, type Names, targetOf } from '../data/model.ts';
import { ShortList } from './short-list.tsx';
import { Card } from './page.tsx';

const changesMax = 50;

/** The recent changes of a service or an instance. */
export function History({
  names,
  revision,
}: {
  readonly names: Names & { readonly id?: string };
  readonly revision: unknown;
}) {
  const request = { pageSize: changesMax, ...names, ...stale };
  const { trouble, value } = useCall<{ changes: ChangeJson[] }>('registry/list-changes', request, {
    everyMs: 1_000,
    revision,
  });
  return (
    <Card title="History">
      {value ? <Changes changes={value.changes} /> : <p class="empty">{trouble?.message ?? 'Loading…'}</p>}
    </Card>
  );
}

export function Changes({
  changes,
  withService = false,
}: {
  readonly changes: readonly ChangeJson[];
  readonly withService?: boolean;
}) {
  return (
    <ShortList max={5} empty="No changes are recorded.">
      {changes.slice(0, changesMax).map((change) => {
        const { identity, key, revision, timeMs } = change;
        return (
          <li key={`${revision} ${targetOf(key)} ${key.id}`} class="item">
            <p>
              <a href={linkTo(key.namespace, key.service, key.id)}>
                {withService && !key.id.startsWith(nameOf(key)) ? `${nameOf(key)} / ${key.id}` : key.id}
              </a>
              <small>
                {changeText(change)}
                {identity && identity !== 'system' && ` · by ${identity}`}
              </small>
            </p>
            <Time ms={Number(timeMs ?? 0)} />
          </li>
        );
      })}
    </ShortList>
  );
}

export function Time({ ms }: { readonly ms: number }) {
  const date = new Date(ms);
  if (ms === 0 || Number.isNaN(date.getTime())) return null;
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {formatAge(Math.max(0, Date.now() - ms))} ago
    </time>
  );
}
