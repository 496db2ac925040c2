import type { Uint64 } from '../../base/encoding/wire-writer.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';

type Flagged = Pick<ConfigEntry, 'flags' | 'consulFlags'>;

/** Not rounded. */
export function exactFlagsOf({ consulFlags, flags }: Flagged): Uint64 {
  return Number.isSafeInteger(flags) || consulFlags === undefined ? flags : BigInt(consulFlags);
}

/** The flags of a write that leaves them as they are. Members keep large flags if they get 0. */
export function keptFlagsOf(present: Flagged | undefined): number {
  return present !== undefined && Number.isSafeInteger(present.flags) ? present.flags : 0;
}
