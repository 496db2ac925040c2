import type { Uint64 } from '../../../base/encoding/wire-writer.ts';
import type { StepRow } from '../../../core/state-machine/tables/key-steps.ts';
import { revisionOf } from '../blocking.ts';
import { ServerError } from '../request.ts';
import { sessionIdOf } from './session-paths.ts';
import type { BlockingQueries } from '../blocking-queries.ts';

// Keys as Consul's clients write and read them.

const flagsMax = 2n ** 64n - 1n;
/** The lease id used for an unknown session id. */
export const unknownLease = Number.MAX_SAFE_INTEGER;
export const noHold = { leaseId: 0, lockIndex: 0 } as const;

/** @param digits Empty means 0. */
export function flagsOf(digits: string): Uint64 {
  const flags = /^\d{0,20}$/.test(digits) ? BigInt(digits) : -1n;
  if (flags < 0n || flags > flagsMax) throw new ServerError('Invalid flags');
  return flags > BigInt(Number.MAX_SAFE_INTEGER) ? flags : Number(flags);
}

/** The revision of a check-and-set index; 0 if the key must not exist. */
export function revisionAt(index: string): number {
  if (!/^\d{1,20}$/.test(index)) {
    throw new ServerError('Invalid cas value: use the ModifyIndex of the key, or 0 if it must not exist');
  }
  return Number(index) === 0 ? 0 : revisionOf(Math.min(Number(index), Number.MAX_SAFE_INTEGER));
}

export function renderKey(key: Omit<StepRow, 'step'>, waiting: Pick<BlockingQueries, 'at'>): object {
  const { createRevision, flags, leaseId, lockIndex, modifyRevision, value } = key;
  return {
    LockIndex: lockIndex,
    Key: key.key,
    Flags: flags,
    Value: value.length === 0 ? null : Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64'),
    ...(leaseId === 0 ? {} : { Session: sessionIdOf(leaseId) }),
    CreateIndex: waiting.at(createRevision),
    ModifyIndex: waiting.at(modifyRevision),
  };
}
