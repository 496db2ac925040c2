import type { Clock } from '../../base/clock.ts';
import type { Probe, ProbeResult, ProbeTarget } from './probe.ts';

/** A probe that overruns its timeout by more than this indicates that this member stalled. */
const lateMs = 250;

export interface Probed {
  readonly kind: ProbeTarget['kind'];
  readonly result: ProbeResult;
}

/** Probes all targets of an instance concurrently. The results are in target order. */
export function probeAll(
  { clock, probe }: { readonly clock: Clock; readonly probe: Probe },
  targets: readonly ProbeTarget[],
  signal: AbortSignal,
): Promise<readonly Probed[]> {
  const startMs = clock.monotonicMs();
  return Promise.all(
    targets.map(async (target) => {
      const result = await probe(target, signal);
      // The response may have come in time, and waited in the socket meanwhile.
      const isLate = clock.monotonicMs() - startMs > target.timeoutMs + lateMs;
      return { kind: target.kind, result: isLate ? { unknown: 'this member stood still' } : result };
    }),
  );
}

/** Whether a host probe got a response. */
export function hasHostResponded(probed: readonly Probed[]): boolean {
  return probed.some(({ kind, result }) => kind === 'host' && 'failure' in result && result.failure === 0);
}

/**
 * Combines an instance's probe results: the first failure, or healthy if all pass.
 *
 * @param isHostKnown The host has responded before. If not, a failed host probe is ignored, since a firewall may block
 * all members.
 */
export function combineProbeResults(probed: readonly Probed[], isHostKnown: boolean): ProbeResult {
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
