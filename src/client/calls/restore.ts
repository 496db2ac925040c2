import { restoreLimits } from '../../domain/limits/restore-limits.ts';
import type { RestoreOptions, RestoreResult } from '../admin/access-types.ts';
import { checkArguments } from '../arguments.ts';
import { fromKey } from '../convert.ts';
import type { SendOrder } from './answers.ts';

/** In the order of the enum rollcall.v1.RestoreOutcome, starting at 1. */
const outcomes = ['restored', 'registered', 'occupied', 'leased', 'managed', 'denied', 'unknown'] as const;

export async function restoreInstances(send: SendOrder, options: RestoreOptions): Promise<readonly RestoreResult[]> {
  checkArguments.restoreInstances('', options);
  const { dryRun = false, reason = '', signal } = options;
  const results: RestoreResult[] = [];
  for (let at = 0; at < options.removals.length; at += restoreLimits.removalsMax) {
    const removals = options.removals.slice(at, at + restoreLimits.removalsMax);
    const response = await send('restoreInstances', { removals, dryRun, reason }, { write: !dryRun, signal });
    for (const i of removals.keys()) {
      const { holder, outcome } = response.results[i] ?? {};
      results.push({
        outcome: outcomes[(outcome ?? 0) - 1] ?? 'unrecognised',
        holder: holder ? fromKey(holder) : undefined,
      });
    }
  }
  return results;
}
