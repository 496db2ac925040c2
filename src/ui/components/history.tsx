import type { VNode } from 'preact';
import { formatAge } from '../../base/text/duration.ts';
import { releasedKeyOf } from '../../domain/settings/special-keys.ts';
import { serviceChangeText } from '../../format/change-text.ts';
import { stale } from '../data/api.ts';
import { useCall } from '../data/hooks.ts';
import { linkTo, linkToKey } from '../data/links.ts';
import { type ChangesJson, changeText, nameOf, type Names, type TimelineEntry, timelineOf } from '../data/model.ts';
import { ShortList } from './short-list.tsx';
import { Card } from './page.tsx';

const changesMax = 50;

/** The timeline of a service, or the recent changes of an instance. */
export function History({
  names,
  revision,
}: {
  readonly names: Names & { readonly id?: string };
  /** Changes with the instance. A service has none, since no stream tells of its settings and policies. */
  readonly revision?: unknown;
}) {
  const request = { pageSize: changesMax, timeline: true, ...names, ...stale };
  const { trouble, value } = useCall<ChangesJson>('registry/list-changes', request, {
    everyMs: revision === undefined ? 5_000 : 1_000,
    revision,
  });
  return (
    <Card title="History">
      {value ? <Changes changes={timelineOf([value])} /> : <p class="empty">{trouble?.message ?? 'Loading…'}</p>}
    </Card>
  );
}

export function Changes({
  changes,
  withService = false,
}: {
  readonly changes: readonly TimelineEntry[];
  readonly withService?: boolean;
}): VNode {
  return (
    <ShortList max={5} empty="No changes are recorded.">
      {changes.slice(0, changesMax).map((change) => {
        const { identity, revision, timeMs } = change;
        const { link, name, text } = lineOf(change, withService);
        return (
          <li key={`${revision} ${link} ${name} ${change.kind}`} class="item">
            <p>
              {link === '' ? <strong>{name}</strong> : <a href={link}>{name}</a>}
              <small>
                {text}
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

function lineOf(change: TimelineEntry, withService: boolean): Record<'link' | 'name' | 'text', string> {
  if (!('removed' in change)) {
    const { key } = change;
    const name = withService && !key.id.startsWith(nameOf(key)) ? `${nameOf(key)} / ${key.id}` : key.id;
    return { name, link: linkTo(key.namespace, key.service, key.id), text: changeText(change) };
  }
  const { key, kind, namespace, reason, removed, service } = change;
  const why = reason && ` · ${reason}`;
  if (kind === 'setting')
    return {
      name: withService ? nameOf({ namespace, service: key }) : key,
      link: linkToKey(namespace, releasedKeyOf(key) ?? key),
      text: `setting ${removed ? 'deleted' : 'changed'}${why}`,
    };
  const text = `${serviceChangeText(change)}${why}`;
  return service === '*'
    ? { name: `all services of ${namespace}`, link: '', text }
    : { name: nameOf(change), link: linkTo(namespace, service), text };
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
