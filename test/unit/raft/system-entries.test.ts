import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { causeTextBytesMax, noMembership } from '../../../src/core/raft/membership.ts';
import {
  decodeFeatureLevel,
  decodeMembership,
  decodeMembershipEntry,
  encodeFeatureLevel,
  encodeMembership,
  featureLevelMax,
  isFeatureLevelData,
  isMembershipData,
  isSystemData,
} from '../../../src/core/raft/system-entries.ts';
import { learnerOf, membershipOf, recordOf } from '../../kit/fakes/memberships.ts';

const full = membershipOf(['a', 'e'], {
  outgoing: ['a', 'b', 'c'].map(recordOf),
  learners: [learnerOf('f', true), learnerOf('g')],
  learnersNext: [learnerOf('c')],
  removedIds: ['x', 'y'],
});

describe('a membership entry', () => {
  it('has a stable encoding', () => {
    const one = membershipOf(['a'], { learners: [learnerOf('b', true)], removedIds: ['x'] });
    const id = (text: string): string => Buffer.from(text).toString('hex');
    const directory = (text: string): string => id(text.padEnd(16, '-'));
    expect(Buffer.from(encodeMembership(one)).toString('hex')).toBe(
      `f001` +
        `01` +
        `01${id('a')}${directory('a')}06${id('a:7401')}` +
        `00` +
        `01` +
        `01${id('b')}${directory('b')}06${id('b:7401')}01` +
        `00` +
        `01` +
        `01${id('x')}`,
    );
  });

  it('round-trips', () => {
    expect(decodeMembership(encodeMembership(full))).toEqual(full);
  });

  it('appends the cause after the original fields', () => {
    const cause = { actor: 'anonymous', origin: '10.0.0.7:50000', reason: 'déjà vu' };
    const bytes = encodeMembership(full, cause);
    expect(decodeMembershipEntry(bytes)).toEqual({ membership: full, cause });
    const plain = encodeMembership(full);
    expect(decodeMembershipEntry(plain)).toEqual({ membership: full, cause: undefined });
    expect(Buffer.from(bytes.slice(2, plain.length))).toEqual(Buffer.from(plain.slice(2)));
    expect([plain[1], bytes[1]]).toEqual([1, 2]);
    const long = { ...cause, reason: 'x'.repeat(causeTextBytesMax) };
    expect(decodeMembershipEntry(encodeMembership(full, long)).cause).toEqual(long);
    expect(() => encodeMembership(full, { ...long, reason: `${long.reason}x` })).toThrow(/text of 257 bytes/);
  });

  it('is distinguishable from a command batch and a no-op', () => {
    expect(isMembershipData(encodeMembership(full))).toBe(true);
    expect(isSystemData(encodeMembership(full))).toBe(true);
    expect(isFeatureLevelData(encodeMembership(full))).toBe(false);
    for (const data of [new Uint8Array(0), Uint8Array.of(1, 240), Uint8Array.of(239)]) {
      expect(isSystemData(data)).toBe(false);
      expect(isMembershipData(data)).toBe(false);
    }
  });

  it('is rejected if truncated or followed by extra bytes', () => {
    const bytes = encodeMembership(full);
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeMembership(bytes.slice(0, length))).toThrow(InvariantError);
    }
    expect(() => decodeMembership(Uint8Array.of(...bytes, 0))).toThrow(/1 bytes left over/);
  });

  it('is rejected with an unknown tag, format or flag', () => {
    const bytes = encodeMembership(membershipOf(['a'], { learners: [learnerOf('b')] }));
    const with_ = (at: number, value: number): Uint8Array => bytes.with(at, value);
    expect(() => decodeMembership(with_(0, 0xf1))).toThrow(/tag 241/);
    expect(() => decodeMembership(with_(1, 3))).toThrow(/format 3/);
    expect(() => decodeMembership(with_(bytes.length - 3, 2))).toThrow(/flag of 2/);
    expect(() => decodeMembership(with_(2, 32))).toThrow(/32 elements/);
  });

  it('cannot encode or decode an invalid membership', () => {
    expect(() => encodeMembership({ ...full, removedIds: ['a'] })).toThrow(InvariantError);
    expect(() => decodeMembership(encodeMembership(noMembership))).toThrow(/no voter/);
    const bytes = encodeMembership(membershipOf(['a', 'b']));
    // The first voter's name comes after tag, format, count and length.
    expect(() => decodeMembership(bytes.with(4, 0x63))).toThrow(/order/);
  });

  it('never throws anything but InvariantError', async () => {
    const bytes = encodeMembership(full);
    await fc.assert(
      fc.property(fc.nat(bytes.length - 1), fc.nat(255), (at, value) => {
        try {
          decodeMembership(bytes.with(at, value));
        } catch (error) {
          expect(error).toBeInstanceOf(InvariantError);
        }
      }),
      { numRuns: 2_000 },
    );
  });
});

describe('a feature level entry', () => {
  it.each([1, 2, 300, featureLevelMax])('round-trips level %d', (level) => {
    const data = encodeFeatureLevel(level);
    expect(isFeatureLevelData(data)).toBe(true);
    expect(isMembershipData(data)).toBe(false);
    expect(decodeFeatureLevel(data)).toBe(level);
  });

  it('has a stable encoding', () => {
    expect([...encodeFeatureLevel(1)]).toEqual([0xf1, 1]);
  });

  it.each([0, -1, 1.5, featureLevelMax + 1])('cannot encode level %d', (level) => {
    expect(() => encodeFeatureLevel(level)).toThrow(InvariantError);
  });

  it.each([[[]], [[0xf1]], [[0xf1, 0]], [[0xf1, 1, 0]], [[0xf0, 1]], [[0xf1, 0xff, 0xff, 0x7f]]])(
    'cannot be decoded from %j',
    (bytes) => {
      expect(() => decodeFeatureLevel(Uint8Array.from(bytes))).toThrow(InvariantError);
    },
  );
});
