import { useState } from 'preact/hooks';
import { groupBy } from '../../base/group-by.ts';
import { everyService, isEveryService } from '../../domain/instances/host.ts';
import { durationOf } from '../../base/text/duration.ts';
import type { DrainScope } from '../../client/traffic/traffic-types.ts';
import { coveredText, drainText, placeOf, placeText } from '../../format/callable-text.ts';
import type { ComponentChildren } from 'preact';
import { call, isDenied } from '../data/api.ts';
import { labelOf } from '../data/calls.ts';
import { usePoll } from '../data/hooks.ts';
import { linkTo, linkToPlace } from '../data/links.ts';
import { drainOf, nameOf, type Names, selectorOf, selectorWords, targetOf } from '../data/model.ts';
import { useMay } from '../data/permissions.ts';
import { presentMs, type ServiceDrain, useEdges } from '../data/queries.ts';
import { counted, listText, rateText } from '../data/text.ts';
import { Action, ChangeForm, DurationField, useFixed } from './action.tsx';
import { ShortList } from './short-list.tsx';
import { StatusIcon } from './status.tsx';
import { Table } from './table.tsx';

/** What a drain does to one service. */
export interface DrainEffect extends Names {
  readonly instances: number;
  readonly otherCallable: number;
}

interface DrainFormProps {
  /** Undefined until the user has chosen. */
  readonly selector: DrainScope | undefined;
  /** Undefined: all services of a host or zone. */
  readonly names?: Names;
  /** One drain for all services there, instead of one for each. */
  readonly isWholePlace?: boolean;
  readonly effects: readonly DrainEffect[];
  readonly children?: ComponentChildren;
}

type Changed = Names & { readonly revision: number };

/** Previews a drain, makes it, and shows which callers have acknowledged it. */
export function DrainForm({ children, effects, isWholePlace, names, selector }: DrainFormProps) {
  const [duration, setDuration] = useState('');
  const { edges, trouble, value: map } = useEdges(names ?? {}, presentMs);
  const emptied = effects.filter(({ otherCallable }) => otherCallable === 0).map(nameOf);
  const callersOf = (each: Names): string => {
    const callers = edges
      .filter(({ to }) => to === targetOf(each))
      .map(({ figures, from }) => `${labelOf(from)}${figures ? ` (${rateText(figures.perSecond)})` : ''}`);
    return listText(callers) || (map ? 'none known' : trouble ? 'unknown' : '…');
  };
  const matchesNone = effects.every(({ instances }) => instances === 0);
  const force = matchesNone || (!names && emptied.length > 0) ? ['--force'] : [];
  const onSubmit = async (reason: string) => {
    const request = { selector, reason, ttlMs: durationOf(duration) ?? 0, force: matchesNone || !names };
    const changed = await changeEach('traffic/drain', isWholePlace ? [everyService] : effects, request);
    const drained = changed.flatMap(({ revision, ...each }) =>
      (isWholePlace ? effects : [each]).map(({ namespace, service }) => ({ namespace, service, revision })),
    );
    return <Acknowledgements drained={drained} />;
  };
  return (
    <ChangeForm
      submit="Drain"
      isDangerous
      needsReason
      isDisabled={selector === undefined}
      warning={emptied.length === 0 ? undefined : `No healthy instance of ${listText(emptied)} remains`}
      words={selector && [...drainWords(names, selector), ...(duration ? ['--for', duration] : []), ...force]}
      namespace={names?.namespace ?? 'default'}
      onSubmit={onSubmit}
    >
      <p class="quiet">Drained instances stay registered and running, but get no new calls.</p>
      {children}
      <div class="card">
        <Table
          label="Preview"
          rows={effects}
          keyOf={targetOf}
          pageSize={6}
          empty={isWholePlace ? 'No instance is there now.' : 'Choose the instances to see what remains.'}
          columns={[
            { title: 'Service', cell: nameOf },
            { title: 'Drains', isOptional: true, cell: ({ instances }) => `${instances}` },
            {
              title: 'Remaining',
              cell: ({ otherCallable }) => (
                <span class={otherCallable === 0 ? 'number figure bad' : 'number'}>{otherCallable} healthy</span>
              ),
            },
            { title: 'Callers', cell: callersOf },
          ]}
        />
      </div>
      <DurationField value={duration} mayBeEndless onChange={setDuration} />
    </ChangeForm>
  );
}

function drainWords(names: Names | undefined, selector: DrainScope): string[] {
  return ['drain', ...(names ? [names.service] : []), ...selectorWords(selector)];
}

/** Continues after a missing permission, so that a team can change its own services on a shared host. */
async function changeEach(method: string, services: readonly Names[], request: object): Promise<Changed[]> {
  const changed: Changed[] = [];
  let failure: Error | undefined;
  for (const { namespace, service } of services) {
    try {
      const { header } = await call<{ header: { revision: string } }>(method, { namespace, service, ...request });
      changed.push({ namespace, service, revision: Number(header.revision) });
    } catch (error) {
      failure = error as Error;
      if (!isDenied(error)) break;
    }
  }
  if (failure === undefined) return changed;
  throw changed.length === 0
    ? failure
    : new Error(`Done only for ${listText(changed.map(nameOf), 10)}: ${failure.message}`);
}

interface WatchersJson {
  readonly watchers: readonly { identity: string; origin: string; acknowledgedRevision: string }[];
  readonly silentMembers: readonly string[];
  readonly recentCallers: readonly { via: string; address: string }[];
}

async function progressOf(
  drained: readonly Changed[],
): Promise<{ total: number; behind: string[]; polling: string[] }> {
  const [behind, polling] = [new Set<string>(), new Set<string>()];
  let total = 0;
  for (const { revision, ...names } of drained) {
    const { recentCallers, silentMembers, watchers } = await call<WatchersJson>('traffic/list-watchers', names);
    total += watchers.length;
    for (const { acknowledgedRevision, identity, origin } of watchers) {
      if (Number(acknowledgedRevision) < revision) behind.add(`${identity} at ${origin}`);
    }
    for (const member of silentMembers) behind.add(`the clients of member ${member}`);
    for (const { address, via } of recentCallers) polling.add(`${address} (${via})`);
  }
  return { total, behind: [...behind], polling: [...polling] };
}

function Acknowledgements({ drained }: { readonly drained: readonly Changed[] }) {
  const { trouble, value } = usePoll('progress', () => progressOf(drained), { everyMs: 1_000 });
  const { behind = [], polling = [], total = 0 } = value ?? {};
  const done =
    total === 0
      ? 'There are no watchers, so no caller has acknowledged it.'
      : `Every watcher has acknowledged it (${total}).`;
  const isDone = value !== undefined && behind.length === 0;
  return (
    <>
      <p class={isDone ? 'note good' : 'note'} role="status">
        <strong>The drain is active.</strong>{' '}
        {isDone ? done : (trouble?.message ?? `Waiting for ${listText(behind) || 'the watchers'}…`)}
      </p>
      {polling.length > 0 && (
        <p class="note fair">
          These callers cannot acknowledge, and may still call the instances: {listText(polling)}.
        </p>
      )}
    </>
  );
}

/** Lists the active drains. Per-service drains of one host are shown as one item. */
export function DrainList({ drains }: { readonly drains: readonly ServiceDrain[] }) {
  const groups = groupBy(
    drains.map((each) => (each.drain.allServices ? { ...each, ...everyService } : each)),
    (each) =>
      (!isEveryService(each) && each.drain.selector?.host) ||
      `${targetOf(each)} ${JSON.stringify(each.drain.selector)}`,
  );
  return (
    <ShortList max={3} empty="Nothing is drained.">
      {[...groups].flatMap(([key, group]) =>
        group.slice(0, 1).map((first) => <DrainItem key={key} first={first} group={group} />),
      )}
    </ShortList>
  );
}

interface DrainGroup {
  readonly first: ServiceDrain;
  readonly group: readonly ServiceDrain[];
}

function DrainItem({ first, group }: DrainGroup) {
  const selector = selectorOf(first.drain);
  const isWholePlace = isEveryService(first);
  const mayEnd = useMay('OPERATE', isWholePlace ? ['*'] : group.map(targetOf));
  const place = placeOf(selector);
  const [covered, link] =
    place && (isWholePlace || group.length > 1)
      ? [`${isWholePlace ? 'all services' : counted(group.length, 'service')} ${placeText(place)}`, linkToPlace(place)]
      : [coveredText(nameOf(first), selector), linkTo(first.namespace, first.service)];
  return (
    <li class="item">
      <StatusIcon tone="planned" />
      <p>
        <a href={link}>{covered}</a>
        <small>{drainText(drainOf(first.drain), Date.now())}</small>
      </p>
      <Action label="End" title={`End the drain of ${covered}`} isOffered={mayEnd}>
        <UndrainForm first={first} group={group} />
      </Action>
    </li>
  );
}

function UndrainForm(props: DrainGroup) {
  const { first, group } = useFixed(props);
  const selector = selectorOf(first.drain);
  const names = group.length > 1 || isEveryService(first) ? undefined : first;
  const covered = isEveryService(first) ? 'all services' : listText(group.map(nameOf));
  return (
    <ChangeForm
      submit="End the drain"
      words={[...drainWords(names, selector), '--undo']}
      namespace={names?.namespace ?? 'default'}
      onSubmit={async (reason) => {
        await changeEach('traffic/undrain', group, { selector, reason });
      }}
    >
      <p>These instances of {covered} get calls again if they are healthy.</p>
    </ChangeForm>
  );
}
