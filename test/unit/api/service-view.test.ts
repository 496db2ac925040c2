import { describe, expect, it } from 'vitest';
import type { SetQuery } from '../../../src/registry/routing/service-sets.ts';
import { ServiceView } from '../../../src/registry/routing/service-view.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import type { AppliedTurn } from '../../../src/core/replica/types.ts';
import { RegistryDriver } from '../../kit/doubles/registry-driver.ts';

function queryOf(service: string, changes: Partial<SetQuery> = {}): SetQuery {
  return { namespace: 'default', service, endpoint: '', protocol: '', matcher: matchAll, ...changes };
}

/** A view whose change notifications the test triggers. */
function viewed(historyRevisionsMax?: number) {
  const driver = new RegistryDriver(historyRevisionsMax);
  let source = driver;
  const applied: ((turn: AppliedTurn) => void)[] = [];
  const replaced: ((revision: number) => void)[] = [];
  const view = new ServiceView({
    replica: {
      get state() {
        return source.state;
      },
      onApplied: (listener) => void applied.push(listener) as never,
      onReplaced: (listener) => void replaced.push(listener) as never,
    },
  });
  const woken: string[] = [];
  /** Returns the names of the readers that got a new result since the last call. */
  const change = async (make: () => void): Promise<string[]> => {
    make();
    for (const listener of applied) listener({ ...driver.takeTurn(), sessions: [] });
    await new Promise(setImmediate);
    return woken.splice(0);
  };
  /** @param by Holds the replacement state. Default: the current state, reloaded from a snapshot. */
  const replace = async (by = driver): Promise<string[]> => {
    source = by;
    const revision = by.replace();
    for (const listener of replaced) listener(revision);
    await new Promise(setImmediate);
    return woken.splice(0);
  };
  const follow = (name: string, query: SetQuery) =>
    view.follow(query, () => woken.push(`${name}: ${view.read(query).registered}`));
  return { change, driver, follow, replace, view };
}

describe('a view of services', () => {
  it('notifies the readers of a changed service until they leave', async () => {
    const { change, driver, follow } = viewed();
    const leave = follow('web', queryOf('web'));
    follow('db', queryOf('db'));
    expect(await change(() => driver.register('api', 'x'))).toEqual([]);
    expect(await change(() => driver.register('web', 'a'))).toEqual(['web: 1']);
    expect(await change(() => driver.register('db', 'x'))).toEqual(['db: 1']);
    leave();
    expect(await change(() => driver.register('web', 'b'))).toEqual([]);
  });

  it('evaluates a query once for all its readers', async () => {
    const { change, driver, follow, view } = viewed();
    driver.register('web', 'a');
    let looks = 0;
    const matcher = { ...matchAll, key: 'counted', matches: () => ++looks > 0 };
    for (let i = 0; i < 100; i++) follow(`${i}`, queryOf('web', { matcher }));
    view.read(queryOf('web', { matcher }));
    looks = 0;
    expect(await change(() => driver.register('web', 'b'))).toHaveLength(100);
    expect(looks).toBe(1);
  });

  it('never lowers the revision of a service, even after its last instance has left', async () => {
    const { driver, replace, view } = viewed(2);
    const revisionOf = (service: string): number => view.read(queryOf(service)).revision;
    driver.register('web', 'a');
    driver.register('db', 'x');
    expect([revisionOf('web'), revisionOf('db')]).toEqual([1, 2]);
    driver.deregister('web', 'a');
    expect([revisionOf('web'), revisionOf('db')]).toEqual([3, 2]);
    for (const id of ['y', 'z', 'x']) driver.register('db', id);
    const forgotten = revisionOf('web');
    expect(forgotten).toBeGreaterThanOrEqual(3);
    await replace();
    expect([revisionOf('web'), revisionOf('db')]).toEqual([forgotten, 6]);
  });

  it('wakes a reader if the state of another member has other instances at the same revision', async () => {
    const { driver, follow, replace } = viewed();
    driver.register('web', 'a');
    const other = new RegistryDriver();
    other.register('web', 'b');
    follow('web', queryOf('web'));
    expect(await replace(other)).toEqual(['web: 1']);
  });
});
