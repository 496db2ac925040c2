// ExecuteRequest of forwarding.proto, for src/gen/forwarding.ts. It is not generated, since it interleaves two fields.
import { WireError, type WireReader } from '../base/encoding/wire-reader.ts';
import type { WireWriter } from '../base/encoding/wire-writer.ts';

export interface ForwardedCommand {
  /** The encoded command. */
  readonly command: Uint8Array;
  /** How long its caller still waits, in ms above 0; Infinity if unknown. Rounded down when sent. */
  readonly remainingMs: number;
}

export interface ExecuteRequest {
  readonly commands: readonly ForwardedCommand[];
}

export function writeExecuteRequest(writer: WireWriter, { commands }: ExecuteRequest): void {
  for (const { command, remainingMs } of commands) {
    writer.bytesPresent(1, command);
    if (remainingMs !== Number.POSITIVE_INFINITY) writer.uintPresent(2, Math.max(0, Math.floor(remainingMs)));
  }
}

export function readExecuteRequest(reader: WireReader): ExecuteRequest {
  const commands: { command: Uint8Array; remainingMs: number }[] = [];
  while (reader.next()) {
    if (reader.field === 1) {
      commands.push({ command: reader.bytes(), remainingMs: Number.POSITIVE_INFINITY });
      continue;
    }
    if (reader.field !== 2) throw new WireError(`unknown field ${reader.field} of ExecuteRequest`, reader.offset);
    const last = commands.at(-1);
    if (last === undefined) throw new WireError('a deadline without a command', reader.offset);
    last.remainingMs = reader.uint();
  }
  return { commands };
}
