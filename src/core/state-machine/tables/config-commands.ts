import { assert } from '../../../base/assert.ts';
import { keyBytesMax } from '../../../domain/settings/key-names.ts';
import { encoded, type Shape, text, variant } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import {
  changeKeys,
  changesShape,
  commandShape,
  configTableName,
  hiddenBytes,
  movedBytes,
  resultShape,
  versionsScope,
} from './config-table.ts';
import type { ConfigCommand, ConfigResult } from './config-types.ts';
import {
  endSession,
  type EndSessionCommand,
  endSessionShape,
  keySessionsScope,
  openSession,
  type OpenSessionCommand,
  openSessionShape,
} from './key-sessions.ts';
import {
  applySteps,
  onlyDeletes,
  passesLocks,
  stepBytes,
  type StepsCommand,
  stepsResultShape,
  stepsShape,
  type StepsResult,
} from './key-steps.ts';
import { isNamespace } from '../names.ts';
import type { Table } from './table.ts';

/** Commands issued through the Consul API. */
export type KeyCommand = StepsCommand | OpenSessionCommand | EndSessionCommand;

const keyCommandShape = variant<KeyCommand>('change of keys', {
  steps: stepsShape,
  'open-session': openSessionShape,
  'end-session': endSessionShape,
});

/** A ConfigCommand begins with a non-empty namespace, so an empty string marks a KeyCommand. */
const anyCommandShape: Shape<ConfigCommand | KeyCommand> = {
  write: (writer, command) => {
    if (!('kind' in command)) return commandShape.write(writer, command);
    text.write(writer, '');
    return keyCommandShape.write(writer, command);
  },
  read: (reader) => {
    const namespace = text.read(reader);
    if (namespace === '') return keyCommandShape.read(reader);
    assert(isNamespace(namespace), 'invalid namespace name');
    return { namespace, ...changesShape.read(reader) };
  },
};

/**
 * Keys with their values, and the sessions that hold some. Records, by scope:
 *
 *   =NAMESPACE          by key: its present version
 *   versions:NAMESPACE  by key and version: the former ones, and deletions
 *   deleted             by revision, namespace and key: the bytes of its versions, which go first if there are too many
 *   total               one record, `deleted`
 *   sessions            by lease
 *   held:LEASE          by namespace and key: what a session holds
 *   delays              by namespace and key: the end of its lock delay
 *   delayends           the lock delays, indexed by end time
 */
export const configTable: Table<ConfigCommand | KeyCommand, ConfigResult | StepsResult> = {
  name: configTableName,
  commands: anyCommandShape,
  results: {
    write: (writer, result) => {
      if ('rows' in result) stepsResultShape.write(writer, result);
      else resultShape.write(writer, result);
    },
  },
  changeBytesMax: (limits) => limits.keyChangeBytesMax,
  // An id may also have a namespace and a number.
  idLengthMax: keyBytesMax + 256,
  isFollowed: (scope) => scope.startsWith('=') || scope === keySessionsScope,
  isNumbered: (scope) => scope.startsWith(versionsScope('')),
  onlyRemoves: (command) => {
    if (!('kind' in command)) return [...command.then, ...command.otherwise].every(({ kind }) => kind === 'delete');
    return command.kind === 'end-session' || (command.kind === 'steps' && onlyDeletes(command));
  },
  passesLocks: (table, command) => 'kind' in command && command.kind === 'steps' && passesLocks(table, command),
  movedBytes: (table, command) => {
    if ('kind' in command) return command.kind === 'steps' ? stepBytes(table, command) : 0;
    const moved = [...command.then, ...command.otherwise].map(
      (each) => movedBytes(table, command.namespace, each) + hiddenBytes(table, command.namespace, each),
    );
    return moved.reduce((sum, each) => sum + each, 0);
  },
  apply: (turn, command) => {
    if (!('kind' in command)) return changeKeys(turn, command);
    if (command.kind === 'steps') return applySteps(turn, command);
    if (command.kind === 'end-session') endSession(turn, command);
    else if (!openSession(turn, command)) return { failures: [{ step: 0, problem: 'no-session', found: 0 }], rows: [] };
    return { failures: [], rows: [] };
  },
};

export function encodeKeyCommand(command: KeyCommand): Uint8Array {
  return encoded(anyCommandShape, command);
}

export function decodeStepsResult(result: Uint8Array): StepsResult {
  return decodeStrictly('result of steps', result, (reader) => stepsResultShape.read(reader));
}
