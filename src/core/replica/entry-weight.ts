import type { Registry } from '../state-machine/interfaces.ts';
import type { Command, CommandBody } from '../state-machine/types.ts';
import { policyTableName } from '../state-machine/tables/policy-table.ts';

/*
 * Estimates how long a command takes to apply. The leader limits its entries by that, since members answer nobody while
 * they apply an entry. Measured: changing an instance takes 30 to 45 us, plus 20 ms for each MiB that it moves. A MiB
 * of key values takes 10 ms.
 */
const changeUs = 45;
/** Adding or dropping a missing instance. */
const missingUs = 75;
const keyBytesPerUs = 100;
/** The most instances that one command changes. */
const changesMax = 1_000;

/** An entry has at most this weight, unless it has only one command. */
export const entryWeightMax = 50_000;
/** The most bytes of keys that one command may replace or delete. */
export const movedBytesMax = 24 * 1024 * 1024;
/** Heavier commands are rejected. */
export const commandWeightMax = movedBytesMax / keyBytesPerUs;

/**
 * The estimated time to apply, in microseconds. A single-instance command weighs nothing, since the number of commands
 * per entry is also limited.
 */
export function weightOf(state: Registry, { body }: Command): number {
  if (body.kind === 'change-table') return state.table(body.table).movedBytes(body.command) / keyBytesPerUs;
  const changes = changesOf(state, body);
  const mayChangeMissing = changes > 0 && state.table(policyTableName).count('fail-open') > 0;
  return changes * (mayChangeMissing ? changeUs + missingUs : changeUs);
}

/** Measured: a new service takes 4 KB, and the bytes of a command exist about four times until they are stored. */
export function memoryOf(commands: number, bytes: number, weight: number): number {
  return 4 * bytes + 4_096 * (commands + weight / changeUs);
}

/** The size of a command's specs or values. */
export function payloadBytesOf({ body }: Command): number {
  if (body.kind === 'change-table') return body.command.length;
  const parts: readonly object[] = 'items' in body ? body.items : 'operations' in body ? body.operations : [body];
  let bytes = 0;
  for (const part of parts) if ('spec' in part) bytes += (part.spec as Uint8Array).length;
  return bytes;
}

function changesOf(state: Registry, body: CommandBody): number {
  if ('items' in body) return body.items.length;
  if ('operations' in body) return body.operations.length;
  if ('verdicts' in body) return body.verdicts.length;
  if (body.kind === 'mark-drained') return changesMax;
  const leaseId = endedBy(body);
  const instances = leaseId === undefined ? 0 : (state.lease(leaseId)?.instances ?? 0);
  return instances < changesMax ? instances : changesMax;
}

/** The lease or session that the command ends, with its instances. */
function endedBy(body: CommandBody): number | undefined {
  if (body.kind === 'expire-lease' || body.kind === 'revoke-lease' || body.kind === 'reap-lease') return body.leaseId;
  return body.kind === 'close-session' ? body.sessionId : undefined;
}
