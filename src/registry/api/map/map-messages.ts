import { peerMessage } from '../../../base/encoding/peer-message.ts';
import { fields, flag, listOf, type Shape, text, varint } from '../../../base/encoding/record-shape.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import * as wire from '../../../gen/peer-queries.ts';
import type { VersionFigures } from './map-types.ts';
import type { PeerQuery } from '../../../core/replica/request-all.ts';

type MapQuery = PeerQuery<wire.MapEdgesRequest, wire.MapEdgesResponse>;

/** Versions per edge. Those with the fewest errors and calls count only in its totals. */
export const versionsMax = 16;

const max = { arrows: apiLimits.mapArrowsMax, versions: versionsMax };

// The positional records are released formats: a new field does not belong in them.
const figures = { callsPerMinute: varint, errorsPerMinute: varint, meanUs: varint, slowestUs: varint };
const totals = { caller: text, identity: text, target: text, programs: varint, reporting: varint, ...figures };

export const mapTopics = ['map', 'version-map', 'map-edges'] as const;
type MapTopic = (typeof mapTopics)[number];

export const mapMessages: Readonly<Record<MapTopic, MapQuery>> = {
  'map-edges': {
    query: peerMessage('map request', { write: wire.writeMapEdgesRequest, read: wire.readMapEdgesRequest }),
    response: peerMessage('map', {
      write: wire.writeMapEdgesResponse,
      read: (reader) => wire.readMapEdgesResponse(reader, max),
    }),
  },
  'version-map': positionalQuery(
    listOf(positional(wire.readVersionFigures, { version: text, ...figures }), versionsMax),
  ),
  map: positionalQuery({ write: () => undefined, read: () => [] }),
};

/** The newest topic that all members know. */
export function mapTopicAt(level: number): MapTopic {
  if (levelAllows(level, 'map-edges')) return 'map-edges';
  return levelAllows(level, 'version-map') ? 'version-map' : 'map';
}

function positionalQuery(versions: Shape<readonly VersionFigures[]>): MapQuery {
  const edges = listOf(positional(wire.readMapArrow, { ...totals, versions }), max.arrows);
  return {
    query: peerMessage('map request', positional(wire.readMapEdgesRequest, { name: text })),
    response: peerMessage('map', positional(wire.readMapEdgesResponse, { arrows: edges, truncated: flag })),
  };
}

/** A positional record with some fields of a protobuf message. The others are read as their defaults. */
function positional<Message extends object>(
  read: (reader: WireReader, limits: typeof max) => Message,
  shapes: NoInfer<{ readonly [Name in keyof Message]?: Shape<Message[Name]> }>,
): Shape<Message> {
  const defaults = read(new WireReader(new Uint8Array(0)), max);
  const record = fields<object>(shapes);
  return { ...record, read: (reader) => ({ ...defaults, ...record.read(reader) }) };
}
