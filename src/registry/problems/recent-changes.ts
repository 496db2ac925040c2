// What has happened to a service just before a problem began.
import { metaOf, specOf, storedConditionOf, versionAndZoneOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry, ServiceName } from '../../core/state-machine/interfaces.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { isCrash } from '../../domain/released-texts.ts';
import { namesOf } from '../../domain/service-target.ts';
import { serviceChangeText } from '../../format/change-text.ts';
import type { RecentChange } from '../../gen/peer-queries.ts';
import { aspectOf, serviceChanges } from '../api/registry/service-changes.ts';
import { type Finding, keyOf, problemLimits, shortened } from './finding.ts';

type Dated = Pick<RecentChange, 'text' | 'timeMs'>;

const examinedMax = 200;

/**
 * Adds the latest changes of a service to one new finding of each kind. An open finding keeps those that it began with.
 *
 * @param open Its findings that are listed and have not ended.
 */
export function withChanges(
  found: readonly Finding[],
  open: readonly Finding[],
  state: Registry,
  nowMs: number,
): Finding[] {
  const [listed, kinds] = [new Set(open.map(keyOf)), new Set<string>()];
  let changes: readonly RecentChange[] | undefined;
  return found.map((each) => {
    if (each.severity === 'notice' || listed.has(keyOf(each)) || kinds.has(each.kind)) return each;
    kinds.add(each.kind);
    changes ??= changesSince(nowMs - thresholds.changedMs, state, namesOf(each.target));
    return { ...each, changes };
  });
}

/** The changes of several findings: those before the first one, and before the last one. */
export function joinedChanges<Change extends Dated>(all: readonly Change[]): Change[] {
  const { changesMax } = problemLimits;
  return latestFirst(all).filter((_, i, { length }) => i < changesMax || i >= length - changesMax);
}

/** Only the latest of each text. */
function latestFirst<Change extends Dated>(all: readonly Change[]): Change[] {
  const byText = new Map(all.toSorted((a, b) => a.timeMs - b.timeMs).map((each) => [each.text, each]));
  return [...byText.values()].sort((a, b) => b.timeMs - a.timeMs);
}

function changesSince(sinceMs: number, state: Registry, name: ServiceName): RecentChange[] {
  const own = serviceChanges(state, name)
    .filter(({ timeMs }) => timeMs >= sinceMs)
    .map((each) => ({
      timeMs: each.timeMs,
      text: shortened(`${serviceChangeText(each)}, by ${each.identity}`),
      setting: each.key && `${each.namespace}/${each.key}`,
    }));
  const ofInstances = [...instanceChanges(sinceMs, state, name)].filter(({ timeMs }) => timeMs >= sinceMs);
  return latestFirst([...own, ...ofInstances.map((each) => ({ setting: '', ...each }))]).slice(
    0,
    problemLimits.changesMax,
  );
}

function* instanceChanges(
  sinceMs: number,
  state: Registry,
  { namespace, service }: ServiceName,
): Generator<Omit<RecentChange, 'setting'>> {
  const views = [...state.views(namespace, service, '', examinedMax, Infinity).views];
  let left = examinedMax;
  for (const event of state.latestChanges(namespace, service, Infinity)) {
    const timeMs = event.by?.wallMs ?? 0;
    if (timeMs < sinceMs || left-- === 0) break;
    if (event.before !== undefined) views.push(event.before);
    if (event.kind === 'delete' && event.cause !== 'lease-expired' && !isCrash(event.reason))
      yield { timeMs, text: 'an instance was deregistered' };
    if (event.kind === 'put' && aspectOf(event) === 'drain')
      yield { timeMs, text: storedConditionOf(event.view)?.drain ? 'instances were drained' : 'a drain ended' };
  }
  const startsMs = new Map<string, number>();
  for (const view of views) {
    const { version } = versionAndZoneOf(specOf(view));
    startsMs.set(version, Math.min(metaOf(view).createTimeMs, startsMs.get(version) ?? Infinity));
  }
  // The first start of a service is no change.
  for (const [version, timeMs] of [...startsMs].sort((a, b) => a[1] - b[1]).slice(1))
    yield {
      timeMs,
      text: shortened(version ? `version ${version} was started` : 'instances without a version were started'),
    };
}
