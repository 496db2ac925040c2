import { useState } from 'preact/hooks';
import type { FailOpen } from '../../../domain/routing/callable-set.ts';
import { stepRoute } from '../../../domain/routing/guarded-route.ts';
import type { Route } from '../../../client/traffic/policy-types.ts';
import { shareText, shareWords, type VersionCalls, versionCalls } from '../../../format/route-text.ts';
import { ChangeForm, useFixed } from '../../components/action.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { call } from '../../data/api.ts';
import { choosableOf, type Instance, type Names } from '../../data/model.ts';
import type { RoutePolicy } from '../../data/queries.ts';

export interface Routing {
  readonly names: Names;
  readonly instances: readonly Instance[];
  readonly policy: RoutePolicy | undefined;
  readonly failOpen: FailOpen;
  readonly restoredAt: number | undefined;
}

type Shares = Route['shares'];

/** Sets or removes a route, with a preview of the resulting traffic. */
export function RouteForm({ proposal, ...routing }: Routing & { readonly proposal?: Shares }) {
  const { instances, names, policy } = routing;
  const seenRevision = useFixed(policy?.revision);
  const [percents, setPercents] = useState<ReadonlyMap<string, string>>(() => {
    const registered = instances
      .map(({ version }) => version)
      .sort()
      .map((version) => [version, ''] as const);
    const named = (proposal ?? policy?.route.shares ?? []).map(
      ({ percent, version }) => [version, `${percent}`] as const,
    );
    return new Map([...registered, ...named]);
  });
  const [added, setAdded] = useState({ version: '', percent: '' });
  const typed = added.version.trim() === '' ? percents : new Map([...percents, [added.version.trim(), added.percent]]);
  const shares = [...typed].flatMap(([version, text]) => (text === '' ? [] : [{ version, percent: Number(text) }]));
  const isValid = restOf(shares) >= 0 && shares.every(({ percent }) => percent >= 0);
  const preview = new Map(isValid ? previewOf(shares, routing).map((each) => [each.version, each]) : []);
  const columns: readonly Column<string>[] = [
    { title: 'Version', cell: (version) => version || 'no version' },
    {
      title: 'Healthy',
      isOptional: true,
      cell: (version) => `${instances.filter((each) => each.version === version && each.isCallable).length}`,
    },
    {
      title: 'Percent',
      cell: (version) =>
        version && (
          <input
            type="number"
            min={0}
            max={100}
            aria-label={`Percent for ${version}`}
            placeholder="the rest"
            value={percents.get(version)}
            onInput={(event) => setPercents(new Map([...percents, [version, event.currentTarget.value]]))}
          />
        ),
    },
    { title: 'Will get', isNumber: true, cell: (version) => isValid && shareText(preview.get(version)?.share ?? 0) },
  ];
  const isRemoval = shares.length === 0;
  return (
    <ChangeForm
      submit={isRemoval && policy ? 'Remove the route' : 'Set the route'}
      isDisabled={!isValid || (isRemoval && !policy)}
      warning={
        policy?.revision === seenRevision ? undefined : 'Somebody has changed the route since you opened this form'
      }
      words={
        isRemoval && !policy
          ? undefined
          : ['route', names.service, ...(isRemoval ? ['--remove'] : shareWords({ shares }))]
      }
      namespace={names.namespace}
      onSubmit={async (reason) => {
        await call('traffic/set-policy', { route: { shares }, reason, ...names });
      }}
    >
      <p class="quiet">Versions without a number share the rest. Clear all numbers to remove the route.</p>
      <div class="card">
        <Table
          label="Preview"
          rows={[...percents.keys()]}
          columns={columns}
          keyOf={String}
          pageSize={8}
          empty="No version is running."
        />
      </div>
      {!proposal && <UpcomingVersion added={added} onChange={setAdded} />}
      {policy?.guard?.state === 'watching' && (
        <p class="note fair">This ends the guard and any rollout of {policy.guard.version}.</p>
      )}
      {!isValid && (
        <p class="note bad" role="alert">
          The percentages must add up to between 0 and 100.
        </p>
      )}
      {[...preview.values()]
        .flatMap((each) => surpriseOf(each) ?? [])
        .map((text) => (
          <p key={text} class="note fair">
            {text}
          </p>
        ))}
    </ChangeForm>
  );
}

type Added = Readonly<Record<'percent' | 'version', string>>;

/** A route should name a version before its first instance starts. */
function UpcomingVersion({ added, onChange }: { readonly added: Added; readonly onChange: (added: Added) => void }) {
  return (
    <div class="toolbar">
      <label>
        Upcoming version
        <input
          value={added.version}
          required={added.percent !== ''}
          onInput={(event) => onChange({ ...added, version: event.currentTarget.value })}
        />
      </label>
      <label>
        Its percent
        <input
          type="number"
          min={0}
          max={100}
          value={added.percent}
          required={added.version !== ''}
          onInput={(event) => onChange({ ...added, percent: event.currentTarget.value })}
        />
      </label>
    </div>
  );
}

function restOf(shares: Shares): number {
  return shares.reduce((rest, { percent }) => rest - percent, 100);
}

/** What each version gets under a route, by the function that routes the calls. */
export function previewOf(shares: Shares, { failOpen, instances, restoredAt }: Routing): VersionCalls[] {
  const marks = new Map(shares.map(({ percent, version }) => [version, { percent, named: true }]));
  const rest = shares.length === 0 ? undefined : { percent: restOf(shares), named: false };
  return versionCalls(
    shares,
    instances.map((each) => ({ ...choosableOf(each, restoredAt), route: marks.get(each.version) ?? rest })),
    failOpen,
  );
}

export function surpriseOf({ percent, share, version }: VersionCalls): string | undefined {
  if (share === 0 && (percent ?? 0) > 0)
    return `${version} has no healthy instance, so the other versions get its calls.`;
  return share > 0 && percent === 0
    ? `${version} still gets calls, because no other version can take them.`
    : undefined;
}

/** The route without calls to a version. Other versions at 0 stay there, unless only they can take the calls. */
export function rolledBack(version: string, routing: Routing): Shares {
  const { guard } = routing.policy ?? {};
  if (guard?.state === 'watching' && guard.version === version) return stepRoute(guard.former, version, 0);
  const stopped = { version, percent: 0 };
  const others = routing.policy?.route.shares.filter((each) => each.version !== version) ?? [];
  const isStopped = previewOf([stopped, ...others], routing)[0]?.share === 0;
  return isStopped ? [...others, stopped] : [stopped];
}
