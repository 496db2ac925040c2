// What the verdict about a step leaves out.
import { counted, listText } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Rollout } from '../../client/types.ts';
import { percentOf } from '../../domain/routing/guarded-route.ts';
import { shareText } from '../../format/route-text.ts';
import { readRoute } from '../policies/read-route.ts';
import { interfaceNames } from '../drain/recent-callers.ts';
import type { RolloutPlan } from './run-rollout.ts';

/** An instance of the version that gets this many times the mean may be slow for that reason alone. */
const overloadFactor = 3;

export async function stepNotes(client: RollcallClient, plan: RolloutPlan, rollout: Rollout): Promise<string[]> {
  const newer = rollout.progress?.newerVersions ?? [];
  try {
    return [
      ...(await shareNotes(client, plan, rollout)),
      ...(newer.length > 0 ? [`not compared, since it has appeared during the rollout: ${listText(newer)}`] : []),
      ...(await callerNotes(client, plan)),
    ];
  } catch (error) {
    // A note is no reason to stop a rollout.
    if (error instanceof ClientError) return [`the callers and shares are unknown: ${error.message}`];
    throw error;
  }
}

async function shareNotes(
  client: RollcallClient,
  { namespace, service, version }: RolloutPlan,
  { policy }: Rollout,
): Promise<string[]> {
  const { versions } = await readRoute(client, namespace, service);
  const { callable: own = 0, share = 0 } = versions.find((each) => each.version === version) ?? {};
  const all = versions.reduce((sum, { callable }) => sum + callable, 0);
  const percent = percentOf(policy?.route?.shares ?? [], version);
  if (100 * share > percent + 1)
    return [
      `${version} gets ${shareText(share)} of the calls, not ${percent}%: another version has no callable instance`,
    ];
  if (own === 0 || (percent * all) / own < 100 * overloadFactor) return [];
  return [
    `${version} has only ${own} of ${counted(all, 'instance')} for ${percent}% of the calls; start more, or it may become slow`,
  ];
}

async function callerNotes(client: RollcallClient, { namespace, service }: RolloutPlan): Promise<string[]> {
  const { arrows } = await client.map({ namespace, service });
  const { recentCallers } = await client.listWatchers(service, { namespace });
  const silent = arrows.filter(
    ({ programs, reporting, target }) => target === `${namespace}/${service}` && reporting < programs,
  );
  const names = new Set([
    ...silent.map(
      ({ caller, identity, programs, reporting }) =>
        `${caller || identity} (${counted(programs - reporting, 'program')})`,
    ),
    ...recentCallers.map(({ address, identity, via }) => `${identity} at ${address} (${interfaceNames[via] ?? via})`),
  ]);
  return names.size === 0
    ? []
    : [`these callers report no calls, so the verdict cannot see them: ${listText([...names].sort(), 10)}`];
}
