import { expect, it } from 'vitest';
import { downReason, withDownReason } from '../../../src/cli/run/down-reason.ts';

const url = 'http://user:secret@127.0.0.1/healthz';

it.each([
  [`${url} answers 503`, 'its http check fails: status 503'],
  [`${url} does not answer within 2000 ms`, 'its http check fails: timeout'],
  [`${url}: connect ECONNREFUSED 127.0.0.1:80`, 'its http check fails: ECONNREFUSED'],
  [`${url}: other`, 'its http check fails'],
])('publishes "%s" without the URL', (why, reason) => {
  expect(downReason({ kind: 'http', url }, why)).toBe(reason);
});

it('removes the reason after a recovery, and omits it if the metadata is full', () => {
  const down = withDownReason({ team: 'a' }, 'why');
  expect([down, withDownReason(down, undefined)]).toEqual([
    { team: 'a', 'rollcall-down-reason': 'why' },
    { team: 'a' },
  ]);
  const pairs = Object.fromEntries(Array.from({ length: 64 }, (_, i) => [`k${i}`, '']));
  for (const full of [pairs, { k: 'x'.repeat(8_190) }]) expect(withDownReason(full, 'why')).toEqual(full);
});
