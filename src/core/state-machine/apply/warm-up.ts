import { statusStarting, statusUp } from '../../../domain/instance-status.ts';
import { statusOf, specOf, versionAndZoneOf, type WarmUpMark, warmUpMarkOf } from '../codecs/view-codec.ts';

/** The percentages of a warm-up. Each lasts an equal part of it. */
const steps = [10, 20, 40, 60, 80] as const;

/** What a session knows about the process behind a registration. `restored`: only its lease had ended. */
export type Arrival = 'restored' | 'started';

interface WarmingInstance {
  readonly spec: Uint8Array;
  /** Its view before this change. */
  readonly before: Uint8Array | undefined;
  /** Its check fails, or it is drained. */
  readonly hasCondition: boolean;
  readonly arrival?: Arrival | undefined;
}

/**
 * The mark of an instance at a replicated time; undefined: it has its full share.
 *
 * @param durationMs Of the service's policy; 0: it has none.
 */
export function warmUpMarkFor(instance: WarmingInstance, durationMs: number, nowMs: number): WarmUpMark | undefined {
  if (durationMs === 0) return undefined;
  const { before, hasCondition, spec } = instance;
  const formerStartMs = isCold(instance) ? 0 : before && warmUpMarkOf(before)?.startMs;
  if (formerStartMs === undefined) return undefined;
  // An instance that gets no calls does not warm up, so it begins again.
  if (hasCondition || statusOf(spec) !== statusUp) return { percent: steps[0], startMs: 0 };
  const startMs = formerStartMs || nowMs || 1;
  const percent = steps.find((_, at) => nowMs < stepEndMs(startMs, at, durationMs));
  return percent && { percent, startMs };
}

/** The replicated time at which a mark becomes outdated. @param durationMs 0: the policy was removed. */
export function warmUpDueMs({ percent, startMs }: WarmUpMark, durationMs: number): number {
  if (durationMs === 0) return 0;
  return startMs === 0
    ? Infinity
    : stepEndMs(
        startMs,
        steps.findIndex((step) => step === percent),
        durationMs,
      );
}

export function warmUpStepMs(durationMs: number): number {
  return durationMs / steps.length;
}

function stepEndMs(startMs: number, at: number, durationMs: number): number {
  return startMs + (at + 1) * warmUpStepMs(durationMs);
}

/** Scripts and agents register a running instance again and again, so that alone says nothing. */
function isCold({ arrival, before, spec }: WarmingInstance): boolean {
  if (arrival === 'started' || statusOf(spec) === statusStarting) return true;
  if (before === undefined) return arrival !== 'restored';
  const former = specOf(before);
  return Buffer.compare(former, spec) !== 0 && versionAndZoneOf(former).version !== versionAndZoneOf(spec).version;
}
