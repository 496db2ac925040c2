import { expect, it, vi } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { configScope } from '../../../src/core/state-machine/tables/config-table.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';

it('rejects new keys of a large namespace at configKeysMax, but still updates existing ones', async () => {
  const double = new ConfigDouble();
  await double.put('old', '1');
  const size = vi.spyOn(double.replica.state.table('config'), 'size', 'get');
  size.mockReturnValue({ followed: apiLimits.configKeysMax - 1, bytes: 0 });
  await double.put('last', '1');
  size.mockReturnValue({ followed: apiLimits.configKeysMax, bytes: 0 });
  await double.put('in-a-small-namespace', '1');
  const table = double.replica.state.table('config');
  const count = table.count.bind(table);
  vi.spyOn(table, 'count').mockImplementation((scope) =>
    scope === configScope('default') ? apiLimits.configKeysMax / 100 : count(scope),
  );
  await expect(double.put('new', '1')).rejects.toMatchObject({ reason: 'OVERLOADED' });
  expect(await double.put('old', '2')).toMatchObject({ version: 2 });
});

it('limits watches to configWatchesMax, and frees a slot when one ends', async () => {
  const double = new ConfigDouble();
  const watches = Array.from({ length: apiLimits.configWatchesMax }, () => double.watch({ prefix: 'a' }));
  for (const watch of watches) await watch.next();
  await expect(double.watch().next()).rejects.toMatchObject({ reason: 'OVERLOADED' });
  await watches[0]?.return();
  expect((await double.watch().next()).value).toMatchObject({ kind: 'snapshot' });
});
