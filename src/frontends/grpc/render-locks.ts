import type { LockAnswer, LocksAnswer, UnlockAnswer } from '../../registry/api/locks/lock-types.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import type { LockOwner } from '../../core/state-machine/tables/lock-table.ts';
import { writeHeader } from './render-header.ts';

// Answers of rollcall.v1.Locks as bytes; the numbers are those of the fields in proto/rollcall/v1/locks.proto.
const writer = new WireWriter();

export function renderLock({ fence, header }: LockAnswer): Uint8Array {
  writer.reset();
  writeHeader(writer, 1, header);
  return writer.uint(2, fence).finish();
}

export function renderUnlock({ header, held }: UnlockAnswer): Uint8Array {
  writer.reset();
  writeHeader(writer, 1, header);
  return writer.bool(2, held).finish();
}

export function renderLocks({ header, locks, more }: LocksAnswer): Uint8Array {
  writer.reset();
  writeHeader(writer, 1, header);
  for (const { fence, holder, name, waiters, waiting } of locks) {
    writer.beginMessage(2).string(1, name).uint(2, fence);
    writeOwner(3, holder);
    for (const waiter of waiters) writeOwner(4, waiter);
    writer.uint(5, waiting).endMessage();
  }
  return writer.bool(3, more).finish();
}

function writeOwner(field: number, { identity, leaseId, origin, reason, timeMs }: LockOwner): void {
  writer.beginMessage(field).uint(1, leaseId).string(2, identity).string(3, origin).string(4, reason);
  writer.uint(5, timeMs).endMessage();
}
