import type { Uint64 } from '../../base/encoding/wire-writer.ts';

export const flagsMax: bigint = 2n ** 64n - 1n;
/** Consul's clients mark the keys of locks and semaphores with these flags. */
const lockFlags = 3304740253564472344n;
export const semaphoreFlags = 16210313421097356768n;

export function isLockFlags(flags: Uint64): boolean {
  return flags === lockFlags || flags === semaphoreFlags;
}
