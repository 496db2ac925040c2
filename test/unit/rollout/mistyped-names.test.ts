import { expect, it } from 'vitest';
import { raisedVersions } from '../../../src/domain/routing/raised-versions.ts';
import { Shop } from './shop.ts';

const route = (text: string) =>
  Array.from(text.matchAll(/(\S+)=(\d+)/g), ([, version = '', percent]) => ({ version, percent: Number(percent) }));

it.each([
  ['v2=10', '2=0', 'v1 v2', 'v2'],
  ['v2=0', 'v3=10', 'v1 v2 v3', 'v2'],
  ['v2=0', 'v1=90 v3=5', 'v1 v2 v3', 'v2'],
  ['v2=0 v1=100', '1=100', 'v1 v2', 'v2'],
  ['v2=0', '', 'v1 v2', 'v2'],
  ['v1=80 v2=10 v3=10', 'v3=0', 'v1 v2 v3', 'v2'],
  ['v2=0', 'v3=10', 'v1 v3', ''],
  ['v2=0', 'v1=90 v3=10', 'v1 v2 v3', ''],
  ['v2=10', '', 'v1 v2', ''],
  ['v2=100', 'v3=10', 'v2 v3', ''],
  ['v1=90 v2=10', 'v2=0', 'v1 v2', ''],
  ['v1=0 v2=100', 'v2=0', 'v1 v2', ''],
  ['v1=0', '', 'v1', ''],
])('from "%s" to "%s", with %s running, raises "%s"', (present, next, running, raised) => {
  expect(raisedVersions(route(present), route(next), running.split(' ')).join(' ')).toBe(raised);
});

it('a mistyped rollback keeps the route and its guard, and the next canary keeps a bad version out', async () => {
  const shop = await Shop.start('1.0.0', '1.1.0');
  await shop.run('route web 1.1.0=10 --guard');
  const rejected = { code: 6, text: expect.stringMatching(/omits 1\.1\.0.* such as 1\.1\.0=0/) };
  expect(await shop.run('route web 1.1=0')).toMatchObject(rejected);
  expect((await shop.client.getRollout('web')).policy?.guard?.state).toBe('watching');
  expect(await shop.run('route web 1.1.0=0')).toMatchObject({ code: 0 });
  expect(await shop.run('route web 1.2.0=10')).toMatchObject(rejected);
  expect(await shop.run('route web --remove')).toMatchObject(rejected);
  expect(await shop.route()).toBe('1.1.0=0');
  expect(await shop.run('route web 1.2.0=10 1.1.0=0')).toMatchObject({ code: 0 });
});

it.each(['web --id web1', 'web --version 1.0', 'wbe --all', 'web --zone b', 'web --host b'])(
  'the mistyped `drain %s` exits with 3, and stores nothing unless it is forced',
  async (what) => {
    const shop = await Shop.start('1.0.0');
    expect(await shop.run(`drain ${what} --wait 5s`)).toMatchObject({
      code: 3,
      text: expect.stringContaining('--force'),
    });
    expect((await shop.client.listDrains()).drains).toEqual([]);
    expect(await shop.run(`drain ${what} --force`)).toMatchObject({ code: 0 });
    expect(await shop.run(`drain ${what} --for 1h`)).toMatchObject({ code: 0 });
    expect((await shop.client.listDrains()).drains).toHaveLength(1);
  },
);
