import { encoded, type Shape, varint } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import type { Table, TableReader } from './table.ts';

const mib = 1024 * 1024;

export const retentionTableName = 'retention';

/** Part of the format. */
export const retentionLimits = {
  /** Without a record, each history has its own limit, which is at most this. */
  bytesMax: 64 * mib,
  bytesMin: 4 * mib,
  /** One command lowers the limit by at most this, so that it trims little at once. */
  stepBytes: 2 * mib,
} as const;

const [scope, id] = ['limit', 'bytes'];
const bytesShape: Shape<number> = varint;
/** The history of instances, that of keys, and the deleted keys. */
const historyCount = 3;

/**
 * One record: how many bytes each history may hold, while voters are short of memory. A command names the wanted limit,
 * and its result is the limit from then on. RegistryState trims the histories. Needs 'history-limit'.
 */
export const retentionTable: Table<number, number> = {
  name: retentionTableName,
  commands: bytesShape,
  results: bytesShape,
  isFollowed: () => false,
  onlyRemoves: () => true,
  movedBytes: () => historyCount * retentionLimits.stepBytes,
  apply: (turn, wanted) => {
    const { bytesMax, bytesMin, stepBytes } = retentionLimits;
    const before = retainedBytesMax(turn);
    const lowest = before - stepBytes < bytesMin ? bytesMin : before - stepBytes;
    const capped = wanted > bytesMax ? bytesMax : wanted;
    const after = capped < lowest ? lowest : capped;
    if (after === before) return after;
    if (after === bytesMax) turn.remove(scope, id, '');
    else turn.put(scope, id, encoded(bytesShape, after), '');
    return after;
  },
};

export function encodeRetentionCommand(wantedBytes: number): Uint8Array {
  return encoded(bytesShape, wantedBytes);
}

export function retainedBytesMax(table: TableReader): number {
  const record = table.get(scope, id);
  if (record === undefined) return retentionLimits.bytesMax;
  return decodeStrictly('limit of the histories', record.value, (reader) => bytesShape.read(reader));
}
