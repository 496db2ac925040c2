import type { Consistency, Header } from '../../registry/api/types.ts';
import type { WireWriter } from '../../base/encoding/wire-writer.ts';

const consistencies: Readonly<Record<Consistency, number>> = { linearizable: 0, stale: 1 };

/** Writes a rollcall.v1.ResponseHeader as the given field of the message that is being written. */
export function writeHeader(writer: WireWriter, field: number, header: Header): void {
  writer.beginMessage(field);
  writer.uint(1, header.revision).string(2, header.member).uint(3, consistencies[header.consistency]);
  writer.uint(4, Math.ceil(header.ageMs)).string(5, header.clusterId);
  writer.endMessage();
}
