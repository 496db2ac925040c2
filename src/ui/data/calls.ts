// The calls that callers report, as rates and ratios.
import type { RecentFigures, RecentStats } from '../../client/traffic/map-types.ts';
import { type CallReason, type CallReasons, reasonsOf } from '../../domain/call-reasons.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { shortName } from '../../domain/service-target.ts';
import type { Names } from './model.ts';

export type Tone = 'bad' | 'fair' | 'good' | 'neutral' | 'notice' | 'planned';

export type CountsJson = Readonly<Record<'calls' | 'errors' | 'totalUs', string>>;

export interface VersionJson extends Names {
  readonly version: string;
  readonly total: CountsJson;
  readonly spanMs: string;
  readonly steps: readonly CountsJson[];
}

export interface Gaps {
  readonly truncated: boolean;
  readonly silentMembers: readonly string[];
}

export interface StatsJson extends Gaps {
  readonly versions: readonly VersionJson[];
  readonly stepMs: string;
  /** Only for one service, and once all members are upgraded. */
  readonly recent?: RecentJson | null;
}

interface WithReasonsJson {
  readonly reasons?: Readonly<Partial<Record<keyof CallReasons, string>>> | null;
}

type RecentFiguresJson = Readonly<Record<Exclude<keyof RecentFigures, 'reasons'>, string>> & WithReasonsJson;

interface RecentJson extends Gaps {
  readonly total: RecentFiguresJson;
  readonly versions: readonly RecentFiguresJson[];
  readonly instances: readonly RecentFiguresJson[];
  readonly unattributedCalls: string;
}

export interface MapJson extends Gaps {
  readonly arrows: readonly Readonly<
    Record<'caller' | 'callsPerMinute' | 'errorsPerMinute' | 'identity' | 'meanUs' | 'target', string> & {
      security?: string;
    } & WithReasonsJson
  >[];
}

export interface Figures {
  readonly perSecond: number;
  /** From 0 to 1. */
  readonly errorRatio: number;
  readonly meanMs: number;
}

export interface Edge {
  /** As the relays of the called service have seen it. */
  readonly security?: 'encrypted' | 'plaintext' | 'rejected' | undefined;
  /** `namespace/service`, or `~identity` for a caller that is not a service. */
  readonly from: string;
  readonly to: string;
  /** Undefined: no calls were reported. */
  readonly figures: Figures | undefined;
  /** Of the last minute, whatever the window of `figures`. */
  readonly reasons?: CallReasons;
}

function reasonsIn(json: WithReasonsJson['reasons']): Pick<Edge, 'reasons'> {
  return json ? { reasons: reasonsOf((name) => Number(json[name] ?? 0)) } : {};
}

export function recentOf({ instances, total, unattributedCalls, versions, ...gaps }: RecentJson): RecentStats {
  const parse = ({
    calls,
    clientErrors,
    errors,
    medianUs,
    p99Us,
    reasons,
    timedCalls,
    ...names
  }: RecentFiguresJson): RecentFigures => ({
    calls: Number(calls),
    errors: Number(errors),
    clientErrors: Number(clientErrors),
    timedCalls: Number(timedCalls),
    medianUs: Number(medianUs),
    p99Us: Number(p99Us),
    ...names,
    ...reasonsIn(reasons),
  });
  return {
    total: parse(total),
    versions: versions.map(parse),
    instances: instances.map(parse),
    unattributedCalls: Number(unattributedCalls),
    ...gaps,
  };
}

/** Undefined without calls. */
export function figuresOf(versions: readonly VersionJson[]): Figures | undefined {
  let [calls, errors, totalUs, perSecond] = [0, 0, 0, 0];
  for (const { spanMs, total } of versions) {
    calls += Number(total.calls);
    errors += Number(total.errors);
    totalUs += Number(total.totalUs);
    perSecond += (1_000 * Number(total.calls)) / Number(spanMs);
  }
  return calls === 0 ? undefined : { perSecond, errorRatio: errors / calls, meanMs: totalUs / calls / 1_000 };
}

/**
 * Names the calls without a version, which include those that found no instance.
 *
 * @param isRunning An instance without a version is registered.
 */
export function versionlessLabel(
  isRunning: boolean,
  figures: Pick<Figures, 'errorRatio'> | undefined,
  recent: Pick<RecentFigures, 'calls' | 'reasons'> | undefined,
): string {
  if (isRunning) return 'no version';
  const foundNone = figures?.errorRatio === 1 && (recent?.reasons?.noInstance ?? 0) === (recent?.calls ?? 0);
  return foundNone ? 'no instance found' : 'version unknown';
}

const securities: Readonly<Record<string, Edge['security']>> = {
  EDGE_SECURITY_ENCRYPTED: 'encrypted',
  EDGE_SECURITY_PLAINTEXT: 'plaintext',
  EDGE_SECURITY_REJECTED: 'rejected',
};

export function edgesOf(map: MapJson | undefined): Edge[] {
  return (map?.arrows ?? []).map(
    ({ caller, callsPerMinute, errorsPerMinute, identity, meanUs, reasons, security, target }) => {
      const calls = Number(callsPerMinute);
      const figures = {
        perSecond: calls / 60,
        errorRatio: Number(errorsPerMinute) / calls,
        meanMs: Number(meanUs) / 1_000,
      };
      return {
        from: caller || `~${identity}`,
        to: target,
        figures: calls === 0 ? undefined : figures,
        ...(security && { security: securities[security] }),
        ...reasonsIn(reasons),
      };
    },
  );
}

export function isService(end: string): boolean {
  return !end.startsWith('~');
}

export function labelOf(end: string): string {
  return isService(end) ? shortName(end) : end.slice(1);
}

export function errorTone({ errorRatio }: Pick<Figures, 'errorRatio'>): Tone {
  if (errorRatio >= thresholds.criticalPercent / 100) return 'bad';
  return errorRatio >= thresholds.errorPercent / 100 ? 'fair' : 'neutral';
}

/** Calls that are no errors, although their callers have got nothing. Other rejections, such as 404, are often normal. */
const unservedReasons = ['denied', 'throttled', 'abandoned'] as const;

const unservedRatios = { fair: 0.1, bad: 0.5 } as const;

export interface Attempts {
  /** Undefined: their number in the time of the reasons is unknown, as for an edge. */
  readonly calls?: number;
  readonly reasons?: CallReasons | undefined;
}

export function unservedTone({ calls, reasons }: Attempts, counted: readonly CallReason[] = unservedReasons): Tone {
  const ratio = calls ? counted.reduce((sum, name) => sum + (reasons?.[name] ?? 0), 0) / calls : 0;
  if (ratio >= unservedRatios.bad) return 'bad';
  return ratio >= unservedRatios.fair ? 'fair' : 'neutral';
}

export function latencyTone({ meanMs }: Figures): Tone {
  return meanMs >= thresholds.slowMs ? 'fair' : 'neutral';
}
