import { describe, expect, it } from 'vitest';
import { WireReader } from '../../../src/base/encoding/wire-reader.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { readMapArrow, readVersionFigures } from '../../../src/gen/peer-queries.ts';
import { writeMapArrow } from '../../../src/gen/responses.ts';
import { mapMessages, mapTopicAt, mapTopics, versionsMax } from '../../../src/registry/api/map/map-messages.ts';
import { golden } from '../../kit/project/golden.ts';

const empty = new WireReader(new Uint8Array(0));
const figures = { callsPerMinute: 300, errorsPerMinute: 3, meanUs: 4, slowestUs: 5 };
const version = { ...readVersionFigures(empty), version: 'v1', ...figures };
const totals = { caller: 'a/b', identity: 'c', target: 'a/d', programs: 2, reporting: 1, ...figures };
const edge = { ...readMapArrow(empty, { versions: 0 }), ...totals, versions: [version] };
const response = { arrows: [edge], truncated: true };
const { query, response: reply } = mapMessages['map-edges'];

describe('the peer query of the map', () => {
  it('uses the newest topic that the level allows', () => {
    expect([8, 9, 10].map(mapTopicAt)).toEqual(['map', 'version-map', 'map-edges']);
  });

  it('keeps the wire format of each topic', () => {
    const samples = mapTopics.flatMap((topic): [string, Uint8Array][] => [
      [`${topic}-request`, mapMessages[topic].query.encode({ name: 'a/b' })],
      [`${topic}-response`, mapMessages[topic].response.encode(response)],
    ]);
    const kept = golden('map-queries-v10.hex', new Map(samples));
    const decoded = mapTopics.map((topic) => mapMessages[topic].response.responseIn(kept.get(`${topic}-response`)));
    expect(decoded).toEqual([{ ...response, arrows: [{ ...edge, versions: [] }] }, response, response]);
  });

  it('skips the fields of a newer member', () => {
    const writer = new WireWriter();
    expect(query.decode(writer.uint(99, 1).string(1, 'a/b').finish())).toEqual({ name: 'a/b' });
    writeMapArrow(writer.string(99, 'new').beginMessage(1).uint(99, 1), edge);
    expect(reply.decode(writer.endMessage().bool(2, true).finish())).toEqual(response);
  });

  it('has defaults for the fields that an older member lacks', () => {
    const bytes = new WireWriter().beginMessage(1).string(3, 'a/d').endMessage().finish();
    expect(reply.decode(bytes)).toMatchObject({
      arrows: [{ caller: '', target: 'a/d', meanUs: 0, versions: [] }],
      truncated: false,
    });
  });

  it.each([0, 1])('limits its lists: %i beyond the maximum', (excess) => {
    const many = Array.from({ length: apiLimits.mapArrowsMax + excess }, () => edge);
    const versions = Array.from({ length: versionsMax + excess }, () => version);
    for (const arrows of [many, [{ ...edge, versions }]]) {
      const decoded = reply.responseIn(reply.encode({ ...response, arrows }));
      expect(decoded?.arrows.length).toBe(excess === 0 ? arrows.length : undefined);
    }
  });

  it('treats a malformed response as none', () => {
    expect(reply.responseIn(reply.encode(response).subarray(0, -1))).toBeUndefined();
  });
});
