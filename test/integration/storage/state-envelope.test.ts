import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { StorageError } from '../../../src/domain/errors.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { noMembership, votersOnly } from '../../../src/core/raft/membership.ts';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { decodeHeadJson, encodeHead } from '../../../src/core/storage/snapshots/snapshot-format.ts';
import {
  envelopeHeadBytes,
  decodeEnvelope,
  encodeEnvelope,
  encodeStateKey,
  lentEnvelope,
  lentStateKey,
} from '../../../src/core/storage/state/state-envelope.ts';
import { decodeStateCheckpoint, encodeStateCheckpoint } from '../../../src/core/storage/state/state-checkpoint.ts';
import { readPointer, stateNumber, writePointer } from '../../../src/core/storage/state/state-pointer.ts';
import { takeInSlices } from '../../../src/core/storage/state/level-state-store.ts';
import { checkpointOf, membership } from './state-fixtures.ts';

const mark = {
  index: 41,
  term: 3,
  prefixHash: '0123456789abcdef',
  revision: 40,
  stateHash: '00112233445566778899aabbccddeeff',
};

describe('the envelope of a value', () => {
  const key = Buffer.from('i/default/web/a');

  it('keeps its on-disk format', () => {
    expect(encodeEnvelope(key, Buffer.from('payload')).toString('hex')).toBe('015e4e96ae7061796c6f6164');
    expect(decodeEnvelope(key, Buffer.from('015e4e96ae7061796c6f6164', 'hex'), 'f').toString()).toBe('payload');
  });

  it('round-trips any payload, and detects a wrong key or a bit flip', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 50 }), fc.nat(), (payload, random) => {
        const sealed = encodeEnvelope(key, payload);
        expect(sealed.length).toBe(payload.length + envelopeHeadBytes);
        expect(decodeEnvelope(key, sealed, 'f').equals(payload)).toBe(true);
        expect(() => decodeEnvelope(Buffer.from('i/default/web/b'), sealed, 'f')).toThrow(StorageError);
        const bit = random % (sealed.length * 8);
        sealed[bit >>> 3] = sealed.readUInt8(bit >>> 3) ^ (1 << (bit & 7));
        expect(() => decodeEnvelope(key, sealed, 'f')).toThrow(StorageError);
      }),
    );
  });

  it('is rejected if truncated, with the key in the message', () => {
    const sealed = encodeEnvelope(key, Buffer.from('payload'));
    for (let length = 0; length < sealed.length; length++) {
      expect(() => decodeEnvelope(key, sealed.subarray(0, length), 'state/data-1')).toThrow(/"i\/default\/web\/a"/);
    }
  });
});

describe('formats of the state', () => {
  it('keeps the checkpoint format, and rejects anything else', () => {
    const golden =
      '{"index":41,"term":3,"prefixHash":"0123456789abcdef","revision":40,' +
      '"stateHash":"00112233445566778899aabbccddeeff"}';
    expect(encodeStateCheckpoint(mark).toString()).toBe(golden);
    expect(decodeStateCheckpoint(Buffer.from(golden))).toEqual(mark);
    const others = [
      golden.replace('41', '-1'),
      golden.replace('41', '1.5'),
      golden.replace('41', '9007199254740992'),
      golden.replace('41', '"41"'),
      golden.replace('abcdef', 'ABCDEF'),
      golden.replace('abcdef', 'abcde'),
      golden.replace('"term":3,', ''),
      golden.replace('"term":3', '"term":3,"vote":"a"'),
      golden.slice(1),
      '[]',
      'null',
    ];
    for (const other of others) expect(decodeStateCheckpoint(Buffer.from(other))).toBeUndefined();
  });

  it('keeps the pointer format', async () => {
    const disk = new MemoryDisk();
    await disk.makeDirectory('state');
    const base = { index: 41, term: 3, hash: '0123456789abcdef' };
    const voters = membership.voters.slice(0, 1);
    const pointer = { active: 2, installed: { base, membership: votersOnly(voters) } };
    await writePointer(disk, 'state', pointer, () => undefined);
    const golden =
      '{"format":1,"active":2,"installed":{"base":{"index":41,"term":3,"hash":"0123456789abcdef"},' +
      '"membership":{"voters":[{"id":"a","directoryId":"00000000000000000000000000000000",' +
      '"peerAddress":"127.0.0.1:7401"}]}}}\n7bc10cd3d83a6a013cfdf8d871450ead2af3a4d7f6096a010bd19a091a43bd7c\n';
    expect(disk.contentOf('state/CURRENT-STATE').toString()).toBe(golden);
    expect(await readPointer(disk, 'state')).toEqual(pointer);
  });

  it('keeps the snapshot header format', () => {
    const head = encodeHead({ mark, membership: noMembership });
    expect(head.subarray(0, 10).toString('hex')).toBe('5243534e000100000096');
    expect(head.subarray(10).toString()).toBe(
      `{"mark":${encodeStateCheckpoint(mark).toString()},"membership":{"voters":[]}}`,
    );
  });

  const voter = { id: 'a', directoryId: '0'.repeat(32), peerAddress: '127.0.0.1:7401' };
  it.each([
    ['a member without an id', [{ ...voter, id: '' }]],
    ['a directory id of another form', [{ ...voter, directoryId: 'x'.repeat(32) }]],
    ['an unknown field', [{ ...voter, weight: 1 }]],
    ['more members than anyone runs', Array.from({ length: 101 }, () => voter)],
    ['no list', voter],
  ])('rejects a membership with %s', (_what, voters) => {
    expect(decodeHeadJson(Buffer.from(JSON.stringify({ mark, membership: { voters: [voter] } })))).toBeDefined();
    expect(decodeHeadJson(Buffer.from(JSON.stringify({ mark, membership: { voters } })))).toBeUndefined();
  });

  it('recognizes state directories by name', () => {
    expect(['data-1', 'data-20', 'data-0', 'data-01', 'data-', 'data-1x', 'lost+found'].map(stateNumber)).toEqual([
      1,
      20,
      ...Array.from({ length: 5 }, () => undefined),
    ]);
  });
});

describe('taking changes in slices', () => {
  it('passes a removal without a value', async () => {
    const seen: unknown[] = [];
    await takeInSlices([{ key: 'k', value: undefined }], new SystemClock(), (key, sealed) => {
      seen.push([key.toString(), sealed]);
    });
    expect(seen).toEqual([['k', undefined]]);
    expect(checkpointOf(0, new Map()).stateHash).toBe('0'.repeat(32));
  });
});

it('lends the same bytes that it encodes, at every size', () => {
  const keys = ['a', 'c/é', 'a\u0000b', 'k'.repeat(1_001), 'k'.repeat(4_096)];
  for (const [key, size] of keys.flatMap((each) => [0, 1, 999, 1_000, 50_000].map((n) => [each, n] as const))) {
    const payload = randomBytes(size);
    const lentKey = lentStateKey(key);
    const lent = lentEnvelope(lentKey, payload);
    expect([lentKey, lent]).toEqual([encodeStateKey(key), encodeEnvelope(encodeStateKey(key), payload)]);
    expect(decodeEnvelope(key, lent, 'state').equals(payload)).toBe(true);
  }
});
