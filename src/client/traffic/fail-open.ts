import { defaultFailOpen, type FailOpen } from '../../domain/routing/callable-set.ts';
import type { TrafficPolicy } from './policy-types.ts';

/** The fail-open policy that applies to a service, among the policies of its namespace. */
export function failOpenIn(
  policies: readonly Pick<TrafficPolicy, 'failOpen' | 'service'>[],
  service: string,
): FailOpen {
  for (const name of [service, '*']) {
    const mode = policies.find((policy) => policy.service === name && policy.failOpen)?.failOpen;
    if (mode) return { mode, isExplicit: name === service };
  }
  return defaultFailOpen;
}
