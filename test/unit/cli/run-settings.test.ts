import { expect, it } from 'vitest';
import { settingsOf } from '../../../src/cli/run/run-settings.ts';
import { fromEntry } from '../../../src/client/config/config-entry.ts';

it('omits Consul folder keys from the settings', () => {
  const entries = Object.entries({ 'shop/': '', 'shop/db/': '', 'shop/db/url': 'x', 'shop/empty': '' });
  const settings = settingsOf(
    entries.map(([key, value]) => fromEntry({ key, value: Buffer.from(value) })),
    'shop/',
    'shop-1',
  );
  expect([...settings.keys()]).toEqual(['db/url', 'empty']);
});
