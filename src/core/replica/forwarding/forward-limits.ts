import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { keyBytesMax } from '../../../domain/settings/key-names.ts';
import { configTable } from '../../state-machine/tables/config-commands.ts';
import { stepLimits } from '../../state-machine/tables/key-steps.ts';
import type { Command } from '../../state-machine/types.ts';

/** Forwarded messages share the peer link and its queue with Raft, so they stay below the limits of the transport. */
export const forwardLimits = {
  /** Size limit of one request or response. */
  messageBytesMax: 7 * 1024 * 1024,
  /** Commands that a follower has forwarded, plus their possible results. Further large commands wait. */
  windowBytesMax: 16 * 1024 * 1024,
  /** Commands up to this size never wait, so that large writes cannot delay registrations. */
  smallBytesMax: 4 * 1024,
} as const;

/** The key and the numbers of one row. */
const rowBytesMax = keyBytesMax + 64;
const readResultBytesMax = stepLimits.readBytesMax + (stepLimits.rowsMax + stepLimits.stepsMax) * rowBytesMax;

/** The most stored data that a command returns. All other results are about as small as their commands. */
export function resultBytesOf({ body }: Command): number {
  if (body.kind !== 'change-table' || body.table !== configTable.name) return 0;
  const command = configTable.commands.read(new WireReader(body.command));
  return 'steps' in command && command.steps.some(({ kind }) => kind.startsWith('get')) ? readResultBytesMax : 0;
}
