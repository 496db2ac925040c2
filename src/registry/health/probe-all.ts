import type { Clock } from '../../base/clock.ts';
import type { Probe, ProbeResult, ProbeTarget } from './probe.ts';

/** A check that ends later than this after its time has measured a pause of this member. */
const lateMs = 250;

export interface Probed {
  readonly kind: ProbeTarget['kind'];
  readonly result: ProbeResult;
}

/** Probes all targets of an instance at the same time. What it returns is in their order. */
export function probeAll(
  { clock, probe }: { readonly clock: Clock; readonly probe: Probe },
  targets: readonly ProbeTarget[],
  signal: AbortSignal,
): Promise<readonly Probed[]> {
  const startMs = clock.monotonicMs();
  return Promise.all(
    targets.map(async (target) => {
      const result = await probe(target, signal);
      // The answer may have come in time, and waited in the socket meanwhile.
      const isLate = clock.monotonicMs() - startMs > target.timeoutMs + lateMs;
      return { kind: target.kind, result: isLate ? { unknown: 'this member stood still' } : result };
    }),
  );
}

/** The machine of the instance has answered. */
export function hasAnswered(probed: readonly Probed[]): boolean {
  return probed.some(({ kind, result }) => kind === 'host' && 'failure' in result && result.failure === 0);
}

/**
 * What the probes of an instance say of it: the first failure, or that it works if all of them pass.
 *
 * @param isHostKnown Its machine has answered once. Otherwise something may keep all members from it, and its silence
 *   says nothing.
 */
export function together(probed: readonly Probed[], isHostKnown: boolean): ProbeResult {
  const results = probed
    .filter(({ kind, result }) => kind !== 'host' || isHostKnown || !isFailure(result))
    .map(({ result }) => result);
  return (
    results.find(isFailure) ??
    results.find((result) => 'unknown' in result) ??
    results.find((result) => 'refused' in result) ??
    results[0] ?? { unknown: 'its machine has never answered' }
  );
}

function isFailure(result: ProbeResult): boolean {
  return 'failure' in result && result.failure > 0;
}
