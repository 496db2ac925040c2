import { formatAge } from '../../base/text/duration.ts';
import type { WatchersListed } from '../../client/types.ts';
import type { Output } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';

/** Maximum number of callers listed by name. */
const namedMax = 10;
export const interfaceNames: Readonly<Record<string, string>> = {
  consul: "Consul's API",
  dns: 'DNS',
  resolve: 'Resolve',
};

/** @param problem Completes "2 recent callers". */
export function printRecentCallers(
  output: Output,
  { recentCallers, recentCallersComplete }: Pick<WatchersListed, 'recentCallers' | 'recentCallersComplete'>,
  problem: string,
): void {
  const { length } = recentCallers;
  if (length > 0) output.message(`${counted(length, 'recent caller')} ${problem}:`);
  for (const { address, ageMs, identity, via } of recentCallers.slice(0, namedMax)) {
    output.message(`  ${identity} at ${address}, through ${interfaceNames[via] ?? via}, ${formatAge(ageMs)} ago`);
  }
  if (length > namedMax) output.message(`  and ${length - namedMax} more; --output json lists them`);
  if (!recentCallersComplete) output.message(`there may be unlisted callers that ${problem}`);
}
