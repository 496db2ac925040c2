import { describe, expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import { WireError } from '../../../src/base/encoding/wire-reader.ts';
import {
  decodeResponse,
  decodeForwardRequest,
  encodeResponse,
  encodeRequest,
  type ForwardResponse,
  type ForwardRequest,
} from '../../../src/core/replica/forwarding/forward-codec.ts';

const requests: ForwardRequest[] = [
  {
    kind: 'execute',
    commands: [
      { command: new Uint8Array([1, 2, 3]), remainingMs: Number.POSITIVE_INFINITY },
      { command: new Uint8Array(), remainingMs: 0 },
      { command: new Uint8Array([4]), remainingMs: 1_500 },
    ],
  },
  { kind: 'renew', leaseIds: [1, 2 ** 40, 3] },
  { kind: 'hash-query', index: 12 },
  {
    kind: 'hash-report',
    index: 12,
    hashes: new Map([
      ['a', '00'],
      ['b', '11'],
    ]),
  },
];

const responses: ForwardResponse[] = [
  {
    kind: 'executed',
    outcomes: [
      { ok: true, result: new Uint8Array([9]) },
      { ok: false, error: new RollcallError('NOT_PROPOSED', 'this member does not lead', { retryAfterMs: 50 }) },
    ],
  },
  {
    kind: 'renewed',
    results: [
      { leaseId: 5, status: 'renewed', ttlMs: 1_000 },
      { leaseId: 6, status: 'unknown', ttlMs: 0 },
      { leaseId: 7, status: 'unavailable', ttlMs: 0 },
    ],
  },
  { kind: 'hash', hash: 'abc' },
  { kind: 'hash', hash: '' },
];

describe('forwarded calls', () => {
  it.each(requests)('round-trips a $kind request', (request) => {
    expect(decodeForwardRequest(encodeRequest(request))).toEqual(request);
  });

  it.each(responses)('round-trips a $kind response', (response) => {
    expect(decodeResponse(encodeResponse(response))).toEqual(response);
  });

  it('preserves the reason, message and retry hint of an error', () => {
    const decoded = decodeResponse(encodeResponse(responses[0] as ForwardResponse));
    const outcome = decoded.kind === 'executed' ? decoded.outcomes[1] : undefined;
    expect(outcome?.ok === false && [outcome.error.reason, outcome.error.message, outcome.error.retryAfterMs]).toEqual([
      'NOT_PROPOSED',
      'this member does not lead',
      50,
    ]);
  });

  it.each([
    ['an unknown kind', decodeForwardRequest, '4200'],
    ['two kinds', decodeForwardRequest, '32003200'],
    ['an unknown field', decodeForwardRequest, '1a021001'],
    ['an unknown topic', decodeForwardRequest, '3a02087f'],
    ['a timeout without a command', decodeForwardRequest, '0a021001'],
    ['an unknown renewal status', decodeResponse, '12040a021003'],
    ['an outcome without a result or reason', decodeResponse, '0a020a00'],
    ['an admin response without an outcome', decodeResponse, '2200'],
  ])('rejects %s', (_what, decode, hex) => {
    expect(() => decode(Buffer.from(hex, 'hex'))).toThrow(WireError);
  });

  it('rejects every truncation, and every bit flip that does not yield another valid message', () => {
    for (const bytes of [...requests.map(encodeRequest), ...responses.map(encodeResponse)]) {
      for (let length = 0; length < bytes.length; length++) expectTypedRefusal(bytes.subarray(0, length), true);
      for (let bit = 0; bit < bytes.length * 8; bit++) {
        const flipped = Uint8Array.from(bytes);
        flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        expectTypedRefusal(flipped, false);
      }
    }
  });
});

function expectTypedRefusal(bytes: Uint8Array, must: boolean): void {
  for (const decode of [decodeForwardRequest, decodeResponse]) {
    let error: unknown;
    try {
      decode(bytes);
    } catch (caught) {
      error = caught;
    }
    if (error !== undefined || must) expect(error).toBeInstanceOf(WireError);
  }
}
