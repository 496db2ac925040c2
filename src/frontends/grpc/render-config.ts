import type {
  ConfigBatch,
  KeysAnswer,
  PutConfigAnswer,
  TxnConfigAnswer,
} from '../../registry/api/config/config-types.ts';
import type { Header } from '../../registry/api/types.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { type ConfigKey, isLock } from '../../core/state-machine/tables/config-table.ts';
import { writeHeader } from './render-header.ts';

// Answers of rollcall.v1.Config as bytes; the numbers are those of the fields in proto/rollcall/v1/config.proto.
const writer = new WireWriter();
const batchKinds: readonly ConfigBatch['kind'][] = ['snapshot', 'delta', 'reset', 'progress'];

export function renderKey({ header, keys: [key] }: KeysAnswer): Uint8Array {
  begin(header);
  if (key !== undefined) writeKey(2, key);
  return writer.finish();
}

export function renderKeys({ header, keys, more }: KeysAnswer): Uint8Array {
  begin(header);
  for (const key of keys) writeKey(2, key);
  return writer.bool(3, more).finish();
}

export function renderHistory({ header, keys, more }: KeysAnswer): Uint8Array {
  begin(header);
  for (const key of keys) writeKey(2, key);
  return writer.bool(3, more).finish();
}

export function renderPut({ changed, header, version }: PutConfigAnswer): Uint8Array {
  begin(header);
  return writer.uint(2, version).bool(3, changed).finish();
}

export function renderDelete({ changed, header }: PutConfigAnswer): Uint8Array {
  begin(header);
  return writer.bool(2, changed).finish();
}

export function renderRollback({ header, version }: PutConfigAnswer): Uint8Array {
  begin(header);
  return writer.uint(2, version).finish();
}

export function renderTxn({ header, succeeded, versions }: TxnConfigAnswer): Uint8Array {
  begin(header);
  writer.bool(2, succeeded);
  for (const version of versions) writer.uintPresent(3, version);
  return writer.finish();
}

export function renderBatch({ entries, header, kind, more, toRevision }: ConfigBatch): Uint8Array {
  begin(header);
  writer.uint(2, batchKinds.indexOf(kind) + 1).uint(3, toRevision);
  for (const key of entries) writeKey(4, key);
  return writer.bool(5, more).finish();
}

function begin(header: Header): void {
  writer.reset();
  writeHeader(writer, 1, header);
}

function writeKey(field: number, key: ConfigKey): void {
  writer.beginMessage(field).string(1, key.key).bytes(2, key.value).uint64(3, key.flags).uint(4, key.version);
  writer.uint(5, key.createRevision).uint(6, key.modifyRevision).bool(7, key.isSecret).string(8, key.identity);
  writer
    .string(9, key.origin)
    .uint(10, key.timeMs)
    .string(11, key.reason)
    .bool(12, key.isDeleted)
    .bool(13, isLock(key));
  if (key.hold !== undefined && key.flags !== 0) writer.string(14, String(key.flags));
  if (isLock(key)) writer.boolPresent(15, key.hold?.leaseId !== 0);
  writer.endMessage();
}
