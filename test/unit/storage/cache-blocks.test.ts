import { describe, expect, it } from 'vitest';
import { BlockPacker, blockBytesMin } from '../../../src/core/storage/state/cache-blocks.ts';
import { encodeEnvelope } from '../../../src/core/storage/state/state-envelope.ts';

describe('a value in its envelope', () => {
  it.each([0, 1, 300, 3 * blockBytesMin])('of %i bytes is packed like the bare value', (bytes) => {
    const [sealed, bare] = [new BlockPacker(), new BlockPacker()];
    const value = Buffer.alloc(bytes, 7);
    for (const key of ['a', 'b', 'c/default/web/1']) {
      expect(sealed.addEnvelope(key, encodeEnvelope(Buffer.from(key), value))).toBe(bare.add(key, value));
    }
    expect(sealed.take().equals(bare.take())).toBe(true);
  });

  it('is rejected under another key, truncated, or with any byte changed', () => {
    const sealed = encodeEnvelope(Buffer.from('b/0001'), Buffer.from('value'));
    expect(() => new BlockPacker().addEnvelope('b/0002', sealed)).toThrow('does not match');
    for (const [at, byte] of sealed.entries()) {
      for (const bad of [sealed.subarray(0, at), Buffer.from(sealed.with(at, byte ^ 1))]) {
        expect(() => new BlockPacker().addEnvelope('b/0001', bad)).toThrow('does not match');
      }
    }
  });
});
