// Programs import these from rollcall/dist/client/, although the library itself no longer does.
import { expect, it } from 'vitest';
import { ConfigWatches } from '../../../src/client/config/config-watch.ts';
import { checkName, isName } from '../../../src/client/input-checks.ts';
import { fromCheck, toCheck, toSelector } from '../../../src/client/traffic/convert-traffic.ts';
import type { TableWatchesOptions } from '../../../src/client/watch/table-watch.ts';

it('checks names by the released rule', () => {
  expect(['web-1.a', '', 'Web', 'a_b'].map(isName)).toEqual([true, true, false, false]);
  expect(() => checkName('service', 'Web')).toThrow('is "Web", must have at most 128 of a-z, 0-9, "-" and "."');
});

it('converts checks and drain selectors', () => {
  const check = { kind: 'http', path: '/health', intervalMs: 2_000 } as const;
  expect(fromCheck(toCheck(check) ?? {})).toMatchObject(check);
  expect(toSelector({ zone: 'a' })).toEqual({ zone: 'a' });
});

it('ends a watch of keys when its ConfigWatches is closed', async () => {
  const watches = new ConfigWatches({ pool: { size: 1 } } as TableWatchesOptions);
  const watch = watches.open({ prefix: 'app/' });
  watches.close();
  expect(await watch.next()).toEqual({ done: true, value: undefined });
});
