import { assert } from '../../../base/assert.ts';
import { firstLevel, levelAllows } from '../../../domain/feature-levels.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { WireError } from '../../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import type { Restored } from '../interfaces.ts';

/** The counters of the whole state; part of the state hash. */
export interface MetaRecord {
  readonly revision: number;
  readonly replicatedTimeMs: number;
  /** Lease ids are never reused. */
  readonly nextLeaseId: number;
  readonly nextRequestSequence: number;
  /** Determines which formats the cluster writes. */
  readonly featureLevel: number;
  /** Undefined: the cluster began empty. */
  readonly restored: Restored | undefined;
}

/** The counters of a new cluster or an empty store. */
export const initialMeta: MetaRecord = {
  revision: 0,
  replicatedTimeMs: 0,
  nextLeaseId: 1,
  nextRequestSequence: 0,
  featureLevel: firstLevel,
  restored: undefined,
};

/*
 *   record = 1 counters | 2 featureLevel counters | 3 featureLevel counters restored
 *
 * Format 1 is that of the first release. All later formats must begin with the feature level, so that a build that
 * cannot read the rest can still report why.
 */
const metaFormat = 1;
const metaFormatOfLevels = 2;
const metaFormatOfRestored = 3;
const writer = new WireWriter();

export function encodeMeta(meta: MetaRecord): Uint8Array {
  const { featureLevel, restored } = meta;
  assert(restored === undefined || levelAllows(featureLevel, 'restored'), 'a restored state below its feature level');
  writer.reset();
  if (featureLevel === firstLevel) writer.byte(metaFormat);
  else writer.byte(restored === undefined ? metaFormatOfLevels : metaFormatOfRestored).varint(featureLevel);
  writer.varint(meta.revision).varint(meta.replicatedTimeMs).varint(meta.nextLeaseId).varint(meta.nextRequestSequence);
  if (restored !== undefined) writer.varint(restored.revision).varint(restored.replicatedTimeMs);
  return writer.finish();
}

/** @param accept Called with the feature level before decoding the rest, which may be in an unknown format. */
export function decodeMeta(bytes: Uint8Array, accept: (featureLevel: number) => void = () => undefined): MetaRecord {
  return decodeStrictly('meta record', bytes, (reader) => {
    const format = reader.byte();
    const featureLevel = format === metaFormat ? firstLevel : reader.varint();
    accept(featureLevel);
    const isKnown =
      format === metaFormat ||
      (format === metaFormatOfLevels && featureLevel > firstLevel) ||
      (format === metaFormatOfRestored && levelAllows(featureLevel, 'restored'));
    if (!isKnown) throw new WireError(`format ${format} at feature level ${featureLevel}`, reader.offset);
    return {
      featureLevel,
      revision: reader.varint(),
      replicatedTimeMs: reader.varint(),
      nextLeaseId: reader.varint(),
      nextRequestSequence: reader.varint(),
      restored:
        format === metaFormatOfRestored ? { revision: reader.varint(), replicatedTimeMs: reader.varint() } : undefined,
    };
  });
}
