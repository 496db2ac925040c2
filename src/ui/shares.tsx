import { useState } from 'preact/hooks';
import { isOverdue, changedByText, reviewText, shareText, shareWords, versionCalls } from '../format/route-text.ts';
import { type FailOpen, failOpenModes } from '../base/instances/callable-set.ts';
import { failOpenIn } from '../client/traffic/fail-open.ts';
import type { Route, TrafficPolicy } from '../client/traffic/policy-types.ts';
import { call } from './api.ts';
import { useCall } from './hooks.ts';
import { choosableOf, commandOf, type Instance } from './model.ts';
import { Command, ErrorNote } from './parts.tsx';

interface Names {
  readonly namespace: string;
  readonly service: string;
}

interface PolicyJson extends Names {
  readonly route?: { readonly shares: Route['shares']; readonly reviewAfterMs: string } | null;
  readonly failOpen?: { readonly mode: string } | null;
  readonly identity: string;
  readonly reason: string;
  readonly timeMs: string;
}

/** The route of a service, read again whenever its instances change. */
export function useRoute(
  names: Names,
  instances: unknown,
): { readonly policy: TrafficPolicy | undefined; readonly failOpen: FailOpen; readonly again: () => void } {
  const { again, value } = useCall<{ policies: readonly PolicyJson[] }>('traffic/list-policies', names, instances);
  const failOpen = failOpenIn((value?.policies ?? []).map(modeOf), names.service);
  const json = value?.policies.find(({ route }) => route);
  if (!json?.route) return { policy: undefined, failOpen, again };
  const route = { shares: json.route.shares, reviewAfterMs: Number(json.route.reviewAfterMs) };
  const { identity, reason } = json;
  return { policy: { ...names, route, identity, reason, timeMs: Number(json.timeMs), revision: 0 }, failOpen, again };
}

function modeOf({ failOpen, service }: PolicyJson): Pick<TrafficPolicy, 'failOpen' | 'service'> {
  return { service, failOpen: failOpenModes.find((mode) => failOpen?.mode.endsWith(mode.toUpperCase())) ?? null };
}

interface RouteProps {
  readonly names: Names;
  readonly policy: TrafficPolicy | undefined;
  readonly instances: readonly Instance[];
  readonly onDone: () => void;
}

/** Shows each version's configured and actual share of traffic. */
export function RouteNote({
  failOpen,
  instances,
  policy,
}: Pick<RouteProps, 'instances' | 'policy'> & { readonly failOpen: FailOpen }) {
  if (policy?.route === undefined) return null;
  const nowMs = Date.now();
  return (
    <section class={isOverdue(policy, nowMs) ? 'note fair' : 'note'} aria-label="Route">
      <p>
        <strong>Routed</strong> {changedByText(policy, nowMs)}; {reviewText(policy, nowMs)}.
      </p>
      <ul class="shares">
        {versionCalls(policy.route.shares, instances.map(choosableOf), failOpen).map(
          ({ callable, percent, share, version }) => (
            <li key={version}>
              <meter value={share} aria-hidden="true" />
              <span>
                <strong>{version || 'no version'}</strong> gets {shareText(share)}
                {percent !== null && shareText(share) !== `${percent}%` && `, though the route says ${percent}%`}
                {callable === 0 && ': none of it can be called'}
              </span>
            </li>
          ),
        )}
      </ul>
    </section>
  );
}

/** The maximum number of versions in a route. */
const versionsMax = 8;

/** Sets each version's share of traffic, or removes the route. */
export function RouteForm({ instances, names, onDone, policy }: RouteProps) {
  const present = Object.fromEntries(
    (policy?.route?.shares ?? []).map(({ percent, version }) => [version, `${percent}`]),
  );
  const [typed, setTyped] = useState<ReadonlyMap<string, string>>();
  const [reason, setReason] = useState('');
  const [error, setError] = useState<Error>();
  const percents = typed ?? new Map(Object.entries(present));
  const registered = instances.map(({ version }) => version).sort();
  const versions = [...new Set([...Object.keys(present), ...registered])].filter(Boolean).slice(0, versionsMax);
  if (policy === undefined && versions.length < 2) return null;
  const shares = [...percents].flatMap(([version, text]) => (text === '' ? [] : [{ version, percent: Number(text) }]));
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    const onSet = (): void => {
      setError(undefined);
      setTyped(undefined);
      setReason('');
      onDone();
    };
    call('traffic/set-policy', { ...names, route: { shares }, reason }).then(onSet, (refused: unknown) =>
      setError(refused as Error),
    );
  };
  const words = [
    ...(shares.length === 0 ? ['--remove'] : shareWords({ shares })),
    ...(reason ? ['--reason', reason] : []),
  ];
  return (
    <details>
      <summary>Divide the calls…</summary>
      <p class="quiet">Versions without a number share the rest.</p>
      <form onSubmit={onSubmit}>
        {versions.map((version) => (
          <label key={version}>
            Percent for {version}
            <input
              type="number"
              min={0}
              max={100}
              value={percents.get(version) ?? ''}
              onInput={(event) => setTyped(new Map([...percents, [version, event.currentTarget.value]]))}
            />
          </label>
        ))}
        <div class="change">
          <label>
            Reason
            <input value={reason} maxLength={256} onInput={(event) => setReason(event.currentTarget.value)} />
          </label>
          <button type="submit" disabled={shares.length === 0 && policy === undefined}>
            {shares.length === 0 && policy !== undefined ? 'Remove the route' : 'Set the route'}
          </button>
          <Command text={commandOf(['route', names.service, ...words], names.namespace)} />
        </div>
      </form>
      {error !== undefined && <ErrorNote error={error} />}
    </details>
  );
}
