import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { WireError } from '../../../src/base/encoding/wire-reader.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import {
  decodeBatchIdentity,
  decodeBatchItems,
  decodeForm,
  decodeIdentity,
  decodeSnapshotResponse,
  decodeSnapshotBody,
  decodeSnapshotHead,
  encodeBatchHead,
  encodeForm,
  encodeIdentity,
  encodeItems,
  encodeSnapshotResponse,
  encodeSnapshotBody,
  encodeSnapshotHead,
  type PeerIdentity,
} from '../../../src/core/transport/peer-codec.ts';
import type { Forwarded } from '../../../src/core/transport/types.ts';
import type { Message } from '../../../src/core/raft/types.ts';
import { forwardedCalls, formStates, identities, messages } from '../../kit/support/transport/messages.ts';

const batches = fc.record({
  identity: identities,
  messages: fc.array(messages, { maxLength: 5 }),
  forwarded: fc.array(forwardedCalls, { maxLength: 3 }),
});

function encoded(batch: { identity: PeerIdentity; messages: Message[]; forwarded: Forwarded[] }): Buffer {
  const items = encodeItems(batch.messages, batch.forwarded);
  for (const item of items) expect(item.bytes).toBe(item.parts.reduce((sum, part) => sum + part.length, 0));
  return Buffer.concat([encodeBatchHead(batch.identity), ...items.flatMap((item) => item.parts)]);
}

function decodeAll(bytes: Uint8Array): unknown {
  const identity = decodeBatchIdentity(bytes);
  return { identity, ...decodeBatchItems(bytes, identity) };
}

/** Buffers and Uint8Arrays alike, and the messages of the generated code as plain objects. */
function plain(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (_key, field: unknown) =>
      field instanceof Uint8Array ? Buffer.from(field).toString('hex') : field,
    ),
  );
}

/** A decoder must succeed or throw WireError; any other error would crash the process. */
function onlyWireError(decode: (bytes: Uint8Array) => unknown, bytes: Uint8Array): 'taken' | 'refused' {
  try {
    decode(bytes);
    return 'taken';
  } catch (error) {
    if (error instanceof WireError) return 'refused';
    throw error;
  }
}

describe('a batch', () => {
  it('round-trips any content', async () => {
    await fc.assert(
      fc.property(batches, (batch) => {
        expect(plain(decodeAll(encoded(batch)))).toEqual(plain(batch));
      }),
      { numRuns: 400 },
    );
  });

  it('decodes identically with the generated protobuf code', async () => {
    await fc.assert(
      fc.property(batches, (batch) => {
        const bytes = encoded(batch);
        const generated = rollcall.raft.v1.PeerBatch.decode(bytes);
        expect(generated.messages).toHaveLength(batch.messages.length);
        expect(generated.forwarded).toHaveLength(batch.forwarded.length);
        // Nothing in it is unknown to the generated code, so it writes the same values again.
        const again = rollcall.raft.v1.PeerBatch.encode(generated).finish();
        expect(plain(decodeAll(again))).toEqual(plain(batch));
      }),
      { numRuns: 200 },
    );
  });

  it('truncated at any byte decodes or throws WireError', async () => {
    await fc.assert(
      fc.property(batches, fc.double({ min: 0, max: 1, noNaN: true, maxExcluded: true }), (batch, share) => {
        const bytes = encoded(batch);
        onlyWireError(decodeAll, bytes.subarray(0, Math.floor(bytes.length * share)));
      }),
      { numRuns: 400 },
    );
  });

  it('with any bit flipped decodes or throws WireError', async () => {
    let refused = 0;
    await fc.assert(
      fc.property(batches, fc.nat(), fc.nat({ max: 7 }), (batch, where, bit) => {
        const bytes = encoded(batch);
        const at = where % Math.min(bytes.length, 400);
        bytes[at] = (bytes[at] as number) ^ (1 << bit);
        if (onlyWireError(decodeAll, bytes) === 'refused') refused += 1;
      }),
      { numRuns: 1000 },
    );
    expect(refused).toBeGreaterThan(50);
  });
});

describe('every decoder', () => {
  const decoders = {
    decodeBatchIdentity,
    decodeIdentity,
    decodeSnapshotHead,
    decodeSnapshotBody,
    decodeSnapshotAnswer: decodeSnapshotResponse,
    decodeForm,
  };
  it.each(Object.entries(decoders))('%s decodes random bytes or throws WireError', async (_name, decode) => {
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => void onlyWireError(decode, bytes)));
  });
});

describe('other messages round-trip', () => {
  it('identity', async () => {
    await fc.assert(
      fc.property(identities, (identity) => {
        expect(decodeIdentity(encodeIdentity(identity))).toEqual(identity);
      }),
    );
  });

  it('form state, also through the generated code', async () => {
    await fc.assert(
      fc.property(formStates, (state) => {
        expect(decodeForm(encodeForm(state))).toEqual(state);
        const generated = rollcall.raft.v1.FormRequest.decode(encodeForm(state));
        expect(decodeForm(rollcall.raft.v1.FormRequest.encode(generated).finish())).toEqual(state);
      }),
    );
  });

  it('snapshot chunks and answer, also through the generated code', async () => {
    await fc.assert(
      fc.property(identities, fc.integer({ min: 1 }), fc.uint8Array({ minLength: 1 }), (identity, index, body) => {
        const head = { identity, term: 9, snapshot: { index, term: 8, hash: '0123456789abcdef' } };
        expect(decodeSnapshotHead(encodeSnapshotHead(head))).toEqual(head);
        const generated = rollcall.raft.v1.SnapshotChunk.decode(encodeSnapshotHead(head));
        expect(decodeSnapshotHead(rollcall.raft.v1.SnapshotChunk.encode(generated).finish())).toEqual(head);
        expect(decodeSnapshotBody(encodeSnapshotBody(body))).toEqual(body);
        expect(decodeSnapshotBody(encodeSnapshotBody(new Uint8Array(0)))).toBeUndefined();
        expect(decodeSnapshotResponse(encodeSnapshotResponse(index))).toBe(index);
      }),
    );
  });
});
