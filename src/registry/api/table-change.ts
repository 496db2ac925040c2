import { invalidField } from '../../domain/errors.ts';
import { commandLimits } from '../../core/state-machine/codecs/command-shapes.ts';
import type { CommandBody } from '../../core/state-machine/types.ts';

/**
 * The body of a command that changes a table. A request that is just within its own limit may become a longer command,
 * which no entry of the log can hold.
 *
 * @param command The encoded table command.
 * @param field The request field to name in the error.
 * @throws RollcallError INVALID_FIELD
 */
export function tableChange(
  table: string,
  command: Uint8Array,
  field: string,
): Extract<CommandBody, { readonly kind: 'change-table' }> {
  const { specBytesMax } = commandLimits;
  if (command.length <= specBytesMax) return { kind: 'change-table', table, command };
  const problem = `makes a change of ${command.length} bytes, at most ${specBytesMax} are allowed`;
  throw invalidField(field, `${problem}; split it into several requests`);
}
