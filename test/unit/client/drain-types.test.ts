import { expect, expectTypeOf, it } from 'vitest';
import { fromDrain } from '../../../src/client/traffic/convert-traffic.ts';

it('keeps a host out of the selector, whose cases released programs handle exhaustively', () => {
  const { host, selector } = fromDrain({ selector: { host: 'node' } });
  expect([host, selector]).toEqual(['node', undefined]);
  expectTypeOf<Extract<typeof selector, { host: string }>>().toBeNever();
});
