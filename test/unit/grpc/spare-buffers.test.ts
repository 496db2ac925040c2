import { beforeEach, describe, expect, it } from 'vitest';
import { returnWhenWritten, takeBuffer } from '../../../src/frontends/grpc/wire/spare-buffers.ts';

function written(bytes: number, error?: Error): Buffer {
  const buffer = Buffer.alloc(bytes);
  returnWhenWritten(buffer)?.(error);
  return buffer;
}

// Other tests leave spares behind.
beforeEach(() => {
  for (let left = 32; left > 0; left -= 1) takeBuffer(4_096);
});

describe('a written buffer', () => {
  it.each([
    [4_095, 4_095, false],
    [4_096, 4_096, true],
    [4_096, 4_097, false],
    [8_192, 4_096, true],
    [8_193, 4_096, false],
    [131_072, 131_072, true],
    [131_073, 131_072, false],
  ])('of %i bytes is reused for a write of %i: %s', (bytes, wanted, isUsed) => {
    expect(written(bytes) === takeBuffer(wanted)).toBe(isUsed);
  });

  it('is dropped after a failed write', () => {
    expect(written(4_096, new Error('closed'))).not.toBe(takeBuffer(4_096));
  });

  it('is dropped if 32 are kept already', () => {
    const all = Array.from({ length: 33 }, () => written(4_096));
    expect(all.filter(() => all.includes(takeBuffer(4_096)))).toHaveLength(32);
  });
});
