import { WireWriter } from '../../../../src/base/encoding/wire-writer.ts';
import { writeView } from '../../../../src/core/state-machine/codecs/view-codec.ts';

/** An instance as the state has it after its first registration, at revision 1. */
export function viewOf(spec: Uint8Array): Uint8Array {
  const writer = new WireWriter();
  const [createTimeMs, modifyTimeMs, leaseId, specRevision] = [1, 1, 0, 0];
  const revisions = { incarnation: 1, createRevision: 1, modifyRevision: 1 };
  writeView(writer, spec, { ...revisions, createTimeMs, modifyTimeMs, leaseId, specRevision });
  return writer.finish();
}
