// What is wrong with the instances of one service.
import { formatAge } from '../../base/text/duration.ts';
import { counted } from '../../base/text/quantities.ts';
import { stringIn } from '../../core/state-machine/codecs/host-of.ts';
import {
  isCallable,
  metaOf,
  routeMarkOf,
  specOf,
  storedConditionOf,
  versionAndZoneOf,
} from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { drainsOf, drainTableName, isPlaceDrainedFor } from '../../core/state-machine/tables/drain-table.ts';
import { countMissing, missingTableName } from '../../core/state-machine/tables/missing-table.ts';
import { failOpenOf, policyOf, policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import { checkFailures, failureText } from '../../domain/instances/check-failures.ts';
import { failedCheckReason } from '../../domain/released-texts.ts';
import { type Mark, settingsMark, standbyMark } from '../../domain/instances/marks.ts';
import { nodeService } from '../../domain/instances/placed-id.ts';
import { nodeFailureOf } from '../../domain/instances/registration-source.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { namesOf, shortName } from '../../domain/service-target.ts';
import { addTo, emptyTally, stateOf, type Tally } from '../health/health-tally.ts';
import { judgedStateOf } from '../health/mishaps.ts';
import { mergedContext, type ServiceTally } from '../call-stats/recent-calls.ts';
import { errorsText } from './call-texts.ts';
import { type Finding, finding, problemLimits } from './finding.ts';
import { type Flaps, isBack, isStarting, type Loss, type Recorded } from './instance-events.ts';
import { placeOf, visit } from './placement.ts';
import { sameStartMs, type Start, type Turnover, unreplaced } from './replacements.ts';
import { metadataOf } from './roles.ts';
import { failsTooOften } from '../call-stats/symptoms.ts';

export interface InspectedService extends Turnover {
  readonly state: () => Registry;
  readonly target: string;
  readonly calls: ServiceTally | undefined;
  readonly flaps: readonly Recorded<Flaps>[];
  readonly wasRemoved: boolean;
  /** The open finding that the service has expired. It outlasts the records of the single losses. */
  readonly expiry: Finding | undefined;
  /** The open finding that its instances are down or lost. */
  readonly outage: Finding | undefined;
  readonly nowMs: number;
}

export interface Inspection {
  readonly findings: readonly Finding[];
  /** Time alone can give it a finding, so it needs inspecting even without a change. */
  readonly isUnsettled: boolean;
}

const servingText = 'calls to it still succeed, as with fail-open, so the check may be wrong';
const consulField = 13;

export function* inspectService(service: InspectedService): Generator<void, Inspection> {
  const { losses, nowMs, state, target } = service;
  const { guard, shares = [] } = policyOf(state().table(policyTableName), 'route', namesOf(target))?.policy ?? {};
  const unserved = new Map(
    shares.filter(({ percent }) => percent > 0).map(({ percent, version }) => [version, percent]),
  );
  // A rollout begins before the deployment.
  if (guard?.state === 'watching' && guard.steps.length > 0) unserved.delete(guard.version);
  const { namespace, service: name } = namesOf(target);
  const tally = emptyTally();
  const found: Finding[] = [];
  const starts: Start[] = [];
  const warming = new Map<Finding, number>();
  let [standbys, maintained, unrouted] = [0, 0, 0];
  yield* visit(state, target, (view) => {
    const health = judgedStateOf(view);
    addTo(tally, health);
    if (health === undefined && isInMaintenance(view)) maintained += 1;
    if (health === 'callable' && isLeftOut(view)) unrouted += 1;
    if (losses.length > 0 && !isStarting(view))
      starts.push({ startMs: metaOf(view).createTimeMs, version: versionAndZoneOf(specOf(view)).version });
    if (health === 'callable' || health === 'drained') {
      if (unserved.size > 0) unserved.delete(versionAndZoneOf(specOf(view)).version);
      if (found.length < problemLimits.findingsMax && hasMark(view, settingsMark)) found.push(rejecting(target, view));
    } else if (health === 'failing' && hasMark(view, standbyMark)) standbys += 1;
    else if (found.length + warming.size < problemLimits.findingsMax) {
      if (health !== 'failing') found.push(...stuck(target, view, nowMs));
      else if (isWarmingUp(view, nowMs)) warming.set(failing(target, view), metaOf(view).createTimeMs);
      else found.push(failing(target, view));
    }
  });
  const oldestMs = warming.size === 0 ? Infinity : yield* oldestCallableMs(service);
  const gone = losses.length === 0 ? [] : unreplaced(unplannedLosses(service), starts, service);
  const lost = lossFindings(service, gone, starts);
  // One that is starting again counts there only as registered.
  const absent = gone.filter(({ instance }) => !state().view(namespace, name, instance));
  const flapping = [...flappingOf(service), ...crashLoopOf(service)];
  const flappingIds = new Set(flapping.map(({ instance }) => instance));
  // Nobody calls the records of Consul nodes.
  const isOfNodes = namesOf(target).service === nodeService;
  const isMajority = !isOfNodes && tally.failing - standbys + lost.length > tally.callable;
  const withoutOlder = [...warming].flatMap(([each, ms]) => (ms - oldestMs < sameStartMs ? each : []));
  const ofInstances = [...found, ...withoutOlder, ...lost].map(
    (each): Finding => (isMajority && each.kind === 'instances-down' ? { ...each, severity: 'critical' } : each),
  );
  return {
    findings: [
      ...(isOfNodes ? [] : ofWhole(service, { ...tally, maintained }, absent, ofInstances[0]?.evidence)),
      ...ofRoute(service, tally, unserved, guard?.state === 'watching' ? 0 : unrouted),
      ...flapping,
      ...ofInstances.filter(({ instance }) => !flappingIds.has(instance)),
    ],
    isUnsettled: tally.callable + tally.drained < tally.registered,
  };
}

function lossFindings(
  { departures, losses, target }: InspectedService,
  gone: readonly Recorded<Loss>[],
  starts: readonly Start[],
): Finding[] {
  const startsMs = [...starts, ...departures].map(({ startMs }) => startMs);
  const lastStartMs = [...startsMs, ...losses.map(({ createdMs }) => createdMs)].reduce((a, b) => Math.max(a, b), 0);
  return gone.map(({ atMs, crash, host, instance, unreplacedMs = 0, version, zone }) =>
    finding('instances-down', {
      target,
      instance,
      host,
      version,
      zone,
      lost: true,
      sinceMs: atMs,
      lostMs: atMs,
      lastStartMs: Math.max(lastStartMs, unreplacedMs),
      cause: crash && 'crash',
      evidence: crash || 'the lease has expired',
    }),
  );
}

/** The route names other versions, and leaves no rest for this one. */
function isLeftOut(view: Uint8Array): boolean {
  const { named, percent } = routeMarkOf(view) ?? {};
  return named === false && percent === 0;
}

/**
 * @param unserved The shares of the versions without a callable instance.
 * @param unrouted The callable instances that the route leaves out.
 */
function* ofRoute(
  service: InspectedService,
  tally: Tally,
  unserved: ReadonlyMap<string, number>,
  unrouted: number,
): Generator<Finding> {
  const [{ target }, { callable, registered }] = [service, tally];
  const route = `the route of ${shortName(target)}`;
  for (const [version, percent] of registered === 0 ? [] : unserved) {
    const title = `${route} gives ${percent}% to version ${version}, which has no callable instance`;
    yield finding('route-unserved', { target, version, title, evidence: unservedText(service, tally) });
  }
  if (2 * unrouted <= callable || unserved.size > 0) return;
  const title = `${route} gives all calls to ${callable - unrouted} of ${callable} instances`;
  yield finding('route-outdated', { target, title, evidence: 'it leaves no share for the version of the others' });
}

function unservedText({ calls, state, target }: InspectedService, tally: Tally): string {
  const names = namesOf(target);
  const hasUnhealthy = tally.failing > 0 || countMissing(state().table(missingTableName), names) > 0;
  if (!hasUnhealthy || failOpenOf(state().table(policyTableName), names).mode === 'off')
    return 'the other versions get those calls';
  const errors = calls !== undefined && failsTooOften(calls) ? `; ${errorsText(calls)}` : '';
  return `fail-open can keep those calls on unhealthy versions that have over half of the route${errors}`;
}

/** A walk of its own, since few services need it. */
function* oldestCallableMs({ state, target }: InspectedService): Generator<void, number> {
  let oldestMs = Infinity;
  yield* visit(state, target, (view) => {
    if (isCallable(view)) oldestMs = Math.min(oldestMs, metaOf(view).createTimeMs);
  });
  return oldestMs;
}

function* ofWhole(
  { calls, departures, expiry, losses, nowMs, outage, state, target, wasRemoved }: InspectedService,
  tally: Tally & { readonly maintained: number },
  lost: readonly Loss[],
  reason: string | undefined,
): Generator<Finding> {
  const { callable, drained, failing: down, maintained, registered } = tally;
  const name = shortName(target);
  const missing = countMissing(state().table(missingTableName), namesOf(target));
  const crashed = lost.filter(({ crash }) => crash !== '').length;
  const expired = Math.max(lost.length - crashed, missing);
  const ofCalls = calls !== undefined && failsTooOften(calls) ? errorsText(calls) : undefined;
  const removed = lost.filter(({ crash }) => crash === failedCheckReason).length;
  const unready = registered - callable - down - drained - maintained;
  const counts = Object.entries({
    failing: down,
    crashed: crashed - removed,
    removed,
    expired,
    drained,
    'in maintenance': maintained,
    'starting or stopping': unready,
  });
  const states = counts.flatMap(([what, count]) => (count > 0 ? `${count} ${what}` : [])).join(', ');
  const evidence = [states || 'none is registered', down + crashed > 0 && reason, ofCalls].filter(Boolean).join('; ');
  // The finding outlasts the losses, and a drain of their host or zone must still end it.
  const shared = (kind: 'host' | 'zone'): string =>
    registered === 0 && lost.every((each) => each[kind] === lost[0]?.[kind]) ? ((lost[0] ?? expiry)?.[kind] ?? '') : '';
  const [host, zone] = [shared('host'), shared('zone')];
  if (expired >= 2 && expired > registered) {
    yield finding('mass-expiry', {
      lost: true,
      target,
      host,
      zone,
      evidence,
      title: `${name} has lost ${expired} of ${expired + registered} instances to expiry`,
    });
  } else if (callable === 0 && unready > 0 && outage !== undefined) {
    // Instances that are still starting have not ended it.
    yield { ...outage, evidence };
  } else if (callable === 0 && (down + crashed + expired > 0 || ofCalls !== undefined)) {
    yield finding('service-down', {
      target,
      host,
      zone,
      cause: down + crashed + expired > 0 ? '' : registered === 0 ? 'unregistered' : 'not-callable',
      lost: crashed + expired > 0 || expiry !== undefined,
      evidence: down > 0 && ofCalls === undefined && stillServes(calls) ? `${evidence}; ${servingText}` : evidence,
      title: `${name} has no healthy instance`,
    });
  } else if (registered === 0 && expiry !== undefined && nowMs - expiry.sinceMs < thresholds.lostServiceMs) {
    const { namespace, service } = namesOf(target);
    const [drain] = drainsOf(state().table(drainTableName), namespace, service);
    const isPlanned = (lostOn: Pick<Loss, 'host' | 'zone'>): boolean =>
      isPlaceDrainedFor(state().table(drainTableName), { namespace, service }, lostOn);
    const isOnDrainedHosts = isPlanned(expiry) || (losses.length > 0 && losses.every(isPlanned));
    // A short run may begin and end between two scans.
    if (drain === undefined && !isOnDrainedHosts && departures.every(({ startMs }) => startMs < expiry.sinceMs))
      yield expiry;
  } else if (registered === 0 && wasRemoved) {
    yield finding('service-removed', { target, evidence, title: `the last instance of ${name} was deregistered` });
  }
  yield* ofHeldBack(target, { ...tally, missing }, evidence);
}

/** Instances that are kept out of rotation, or in it, on purpose. */
function* ofHeldBack(
  target: string,
  { callable, drained, maintained, missing, registered }: Tally & Readonly<Record<'maintained' | 'missing', number>>,
  evidence: string,
): Generator<Finding> {
  const name = shortName(target);
  if (100 * (drained + maintained) > thresholds.drainedPercent * registered) {
    const title = `${drained > 0 ? 'drains leave' : 'maintenance leaves'} ${name} ${callable} of ${counted(registered, 'instance')}`;
    // Callers of Consul's API do not report that they have found nothing.
    const severity = maintained > 0 && callable === 0 ? 'warning' : 'notice';
    yield finding('service-drained', { target, title, evidence, severity });
  }
  if (missing > 0) {
    const title = `fail-open keeps ${counted(missing, 'missing instance')} of ${name}`;
    yield finding('fail-open', { target, title, evidence: 'callers lose them an hour after their leases expired' });
  }
}

function stillServes(calls: ServiceTally | undefined): boolean {
  return calls?.errors === 0 && mergedContext(calls.versions).successAgeMs < thresholds.reportedMs;
}

/** Runs for every instance, so it decodes only those that contain the key. */
function hasMark(view: Uint8Array, { key, value }: Mark): boolean {
  const bytes = Buffer.from(view.buffer, view.byteOffset, view.length);
  return bytes.includes(key, 0, 'latin1') && metadataOf(specOf(view)).get(key) === value;
}

function rejecting(target: string, view: Uint8Array): Finding {
  const evidence = 'it did not start with the present ones, so a restart may fail';
  return finding('settings-rejected', { target, evidence, ...placeOf(view) });
}

/** A new instance whose check has failed from the start. */
function isWarmingUp(view: Uint8Array, nowMs: number): boolean {
  const [{ createTimeMs }, failingSinceMs] = [metaOf(view), storedConditionOf(view)?.failingSinceMs || Infinity];
  return nowMs - createTimeMs < thresholds.warmUpMs && failingSinceMs - createTimeMs < thresholds.settledMs / 2;
}

function failing(target: string, view: Uint8Array): Finding {
  const { failingSinceMs = 0, failure = 0 } = storedConditionOf(view) ?? {};
  const ofNode = nodeFailureOf(stringIn(specOf(view), consulField));
  if (ofNode !== undefined)
    return finding('instances-down', { target, suspectsHost: true, ...ofNode, ...placeOf(view) });
  const name = checkFailures[failure - 1];
  const evidence = failure === 0 ? 'reported as down' : `the check fails; first error: ${failureText(name)}`;
  const cause = name === 'refused' || name === 'status' ? name : '';
  return finding('instances-down', { target, cause, evidence, sinceMs: failingSinceMs, ...placeOf(view) });
}

/** For an instance that is starting or stopping. */
function isInMaintenance(view: Uint8Array): boolean {
  return !isStarting(view) && stringIn(specOf(view), consulField) !== '';
}

function stuck(target: string, view: Uint8Array, nowMs: number): Finding[] {
  const sinceMs = metaOf(view).modifyTimeMs;
  if (nowMs - sinceMs < (isInMaintenance(view) ? thresholds.drainMs : thresholds.stuckMs)) return [];
  const evidence = isInMaintenance(view)
    ? 'it is still in maintenance mode'
    : `the status is still ${isStarting(view) ? 'starting' : 'draining'}`;
  const severity = isStarting(view) ? 'warning' : 'notice';
  return [finding('instances-stuck', { target, evidence, severity, sinceMs, ...placeOf(view) })];
}

/** A drain declares a loss as planned. */
function unplannedLosses({ losses, state, target }: InspectedService): Recorded<Loss>[] {
  const { namespace, service } = namesOf(target);
  const drains = new Set(
    Array.from(
      drainsOf(state().table(drainTableName), namespace, service),
      ({ selector }) => `${selector.kind} ${selector.value}`,
    ),
  );
  const isDrained = ({ host, instance, version, zone }: Loss): boolean =>
    isPlaceDrainedFor(state().table(drainTableName), { namespace, service }, { host, zone }) ||
    ['all ', `id ${instance}`, `host ${host}`, `version ${version}`, `zone ${zone}`].some((key) => drains.has(key));
  return losses.filter((each) => !isDrained(each) && !isBack(state().view(namespace, service, each.instance)));
}

/** Short-lived instances that follow each other under new ids. */
function crashLoopOf({ losses, nowMs, target }: InspectedService): Finding[] {
  const { flaps, flapsWithinMs } = thresholds;
  const young = losses.filter(({ createdMs }) => nowMs - createdMs < flapsWithinMs).sort((a, b) => a.atMs - b.atMs);
  const [first, last] = [young[0], young.at(-1)];
  if (young.length < flaps || !first || !last || last.createdMs < first.atMs) return [];
  const evidence = `${young.length} new instances have crashed or expired in ${formatAge(flapsWithinMs)}`;
  return [finding('instances-flap', { target, evidence, instance: last.instance, sinceMs: first.atMs })];
}

function flappingOf({ flaps, losses, nowMs, state, target }: InspectedService): Finding[] {
  const { namespace, service } = namesOf(target);
  const lost = new Map(
    losses.map(({ host, instance, version, zone }) => [instance, { host, instance, version, zone }]),
  );
  return flaps.flatMap(({ how, instance, isCertain, left, timesMs }) => {
    const [sinceMs = 0] = isCertain ? timesMs.slice(-1) : timesMs;
    if ((!isCertain && timesMs.length < thresholds.flaps) || nowMs - sinceMs > thresholds.flapsWithinMs) return [];
    const view = state().view(namespace, service, instance);
    const place = view === undefined ? (lost.get(instance) ?? left) : stateOf(view) !== 'drained' && placeOf(view);
    const evidence = isCertain
      ? how
      : `${how} ${thresholds.flaps} times or more in ${formatAge(thresholds.flapsWithinMs)}`;
    return place ? finding('instances-flap', { target, evidence, sinceMs, ...place }) : [];
  });
}
