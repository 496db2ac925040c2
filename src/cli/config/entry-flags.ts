import type { Uint64 } from '../../base/encoding/wire-writer.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';

type Flagged = Pick<ConfigEntry, 'flags' | 'consulFlags'>;

/** The flags with full 64-bit precision. */
export function exactFlagsOf({ consulFlags, flags }: Flagged): Uint64 {
  return Number.isSafeInteger(flags) || consulFlags === undefined ? flags : BigInt(consulFlags);
}

/** The flags to send in order to leave them unchanged. Members keep flags of 2^53 or more if they receive 0. */
export function keptFlagsOf(present: Flagged | undefined): number {
  return present !== undefined && Number.isSafeInteger(present.flags) ? present.flags : 0;
}
