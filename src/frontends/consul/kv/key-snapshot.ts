import { RollcallError } from '../../../domain/errors.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { configTableName } from '../../../core/state-machine/tables/config-table.ts';
import type { TableReader, TableRecord } from '../../../core/state-machine/tables/table.ts';
import type { KeyChanges } from './key-changes.ts';
import type { ResponseWork } from '../responses/response-work.ts';

export interface SnapshotQuery<Row> {
  readonly scope: string;
  /** The candidates after an id, in order. */
  readonly read: (table: TableReader, afterId: string) => Iterable<TableRecord>;
  readonly matches: (id: string) => boolean;
  readonly rowOf: (record: TableRecord) => Row;
}

/** The memory of a row without its value. */
const rowBytes = 256;

/**
 * Reads many records in time slices, and returns them in order as of one revision, so that no reader sees half of a
 * transaction. Records that change after the scan has passed them are read again. Values share their memory with the
 * state.
 */
export async function snapshotOf<Row extends { readonly id: string }>(
  { matches, read, rowOf, scope }: SnapshotQuery<Row>,
  replica: Pick<Replica, 'state'>,
  changes: KeyChanges,
  work: ResponseWork,
): Promise<Iterable<Row>> {
  const rows: Row[] = [];
  /** Undefined: deleted. */
  const reread = new Map<string, Row | undefined>();
  let lastId = '';
  const scan = (): 'complete' | 'paused' => {
    for (const record of read(replica.state.table(configTableName), lastId)) {
      lastId = record.id;
      work.retain(rowBytes);
      if (matches(lastId)) rows.push(rowOf(record));
      if (work.mustPause()) return 'paused';
    }
    return 'complete';
  };
  while (scan() === 'paused') {
    const { revision } = replica.state.position;
    await work.pause();
    const missed = changes.after(revision);
    if (missed === undefined) {
      throw new RollcallError('OVERLOADED', 'too many keys changed during this read; retry', { retryAfterMs: 100 });
    }
    for (const { id } of missed.filter((change) => change.scope === scope && change.id <= lastId)) {
      if (!matches(id)) continue;
      const record = replica.state.table(configTableName).get(scope, id);
      reread.set(id, record && rowOf(record));
    }
  }
  return { [Symbol.iterator]: () => merged(rows, reread) };
}

function* merged<Row extends { readonly id: string }>(
  rows: readonly Row[],
  reread: ReadonlyMap<string, Row | undefined>,
): Generator<Row, void, undefined> {
  const newer = [...reread.values()].filter((row) => row !== undefined).sort((a, b) => (a.id < b.id ? -1 : 1));
  let at = 0;
  for (const row of rows) {
    for (let next = newer[at]; next !== undefined && next.id <= row.id; next = newer[++at]) yield next;
    if (!reread.has(row.id)) yield row;
  }
  yield* newer.slice(at);
}
