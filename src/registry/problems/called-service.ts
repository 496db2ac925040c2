// The calls to one service, and which of its instances are peers.
import { isCallable, metaOf, warmUpMarkOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ProblemKind } from '../../domain/problems/kinds.ts';
import { thresholds as t } from '../../domain/problems/thresholds.ts';
import type { Figures } from '../call-stats/figures.ts';
import type { ServiceTally } from '../call-stats/recent-calls.ts';
import { type Finding, finding } from './finding.ts';
import { placeOf } from './placement.ts';
import { byRole } from './roles.ts';

type ViewOf = (id: string) => Uint8Array | undefined;

export interface CalledService {
  readonly target: string;
  readonly tally: ServiceTally;
  readonly viewOf: ViewOf;
  readonly usual: Figures;
  /** Its open findings. */
  readonly listed: readonly Finding[];
  readonly nowMs: number;
}

export function peerGroups<Each>(
  { tally, viewOf }: CalledService,
  all: readonly Each[],
  idOf: (each: Each) => string,
): (readonly Each[])[] {
  const isFiltered = tally.versions.some(({ calls, errors, unfilteredCalls }) => unfilteredCalls < calls - errors);
  return isFiltered ? byRole(all, (each) => viewOf(idOf(each))) : [all];
}

export function getsCalls({ viewOf }: CalledService, id: string): boolean {
  const view = viewOf(id);
  return view !== undefined && isCallable(view);
}

/** The errors of another cluster's instance, such as `eu/web-1`, count for the service. */
export function isLocal(id: string): boolean {
  return !id.includes('/');
}

export function isSettled({ nowMs, viewOf }: CalledService, id: string): boolean {
  const view = viewOf(id);
  return view !== undefined && isWarm(view, nowMs);
}

/** A new instance may be slow, and get few calls. */
export function isWarm(view: Uint8Array, nowMs: number): boolean {
  return nowMs - metaOf(view).createTimeMs >= t.settledMs && warmUpMarkOf(view) === undefined;
}

export function isNew(service: CalledService, id: string): boolean {
  return service.viewOf(id) !== undefined && !isSettled(service, id);
}

/** An instance that gets no more calls does no more harm. */
export function ofInstance(
  kind: ProblemKind,
  { target, viewOf }: CalledService,
  id: string,
  fields: Partial<Finding>,
): Finding[] {
  const view = viewOf(id);
  return view !== undefined && isCallable(view) ? [finding(kind, { target, ...placeOf(view), ...fields })] : [];
}
