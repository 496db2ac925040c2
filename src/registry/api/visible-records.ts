import type { Access } from '../auth/access.ts';
import type { RecordKind } from '../../core/state-machine/tables/access-table.ts';
import type { Caller } from './types.ts';

interface SeenRecords<Row> {
  readonly namespace: string;
  readonly prefix: string;
  readonly kind: RecordKind;
  /** Returns the rows whose names begin with a prefix, in order. */
  readonly read: (prefix: string) => Iterable<Row>;
  readonly nameOf: (row: Row) => string;
}

/** The records of a list that its caller may see. */
export function* visibleRecords<Row>(
  access: Access,
  caller: Caller,
  { kind, nameOf, namespace, prefix, read }: SeenRecords<Row>,
): Generator<Row, void, undefined> {
  const pattern = `${namespace}/${prefix}*`;
  for (const part of access.partsSeen(caller, pattern, kind)) {
    const isPattern = part.endsWith('*');
    const name = part.slice(namespace.length + 1, isPattern ? -1 : undefined);
    for (const row of read(name)) {
      if (!isPattern && nameOf(row) !== name) break;
      yield row;
    }
  }
}
