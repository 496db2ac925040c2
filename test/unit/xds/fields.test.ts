import { expect, it } from 'vitest';
import { joined, text } from '../../../src/frontends/xds/fields.ts';

it('gives a resource memory of its own, so that keeping it keeps no block of a pool', () => {
  const resource = joined(text(1, 'web'), text(2, 'pay'));
  expect(resource.buffer.byteLength).toBe(resource.length);
});
