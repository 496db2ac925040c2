import { describe, expect, it } from 'vitest';
import { type ServiceViewQuery, ServiceView } from '../../../src/registry/api/traffic/service-view.ts';
import type { Access } from '../../../src/registry/auth/access.ts';
import { RollcallError } from '../../../src/base/errors.ts';
import { compileFilter, matchAll } from '../../../src/core/filter/compile-filter.ts';
import type { AppliedTurn } from '../../../src/core/replica/types.ts';
import { anyInstance } from '../filter/any-instance.ts';
import { RegistryDriver } from '../../kit/doubles/registry-driver.ts';

const caller = { actor: 'cert:op' };
const never = new AbortController().signal;

function question(service: string, changes: Partial<ServiceViewQuery> = {}): ServiceViewQuery {
  return { namespace: 'default', service, endpoint: '', protocol: '', matcher: matchAll, ...changes };
}

/** A view whose change notifications the test triggers. */
function viewed(historyRevisionsMax?: number, access?: Access) {
  const driver = new RegistryDriver(historyRevisionsMax);
  let source = driver;
  const applied: ((turn: AppliedTurn) => void)[] = [];
  const replaced: ((revision: number) => void)[] = [];
  const view = new ServiceView({
    replica: {
      get state() {
        return source.state;
      },
      assertServing: () => undefined,
      onApplied: (listener) => void applied.push(listener) as never,
      onReplaced: (listener) => void replaced.push(listener) as never,
    },
    access,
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
  const follow = (name: string, asked: ServiceViewQuery): void => {
    const { revision } = view.of(asked, caller);
    view.next(asked, revision, caller, never).then(
      () => woken.push(name),
      (error: RollcallError) => woken.push(`${name}: ${error.reason}`),
    );
  };
  return { change, driver, follow, replace, view };
}

describe('a view of services', () => {
  it('notifies a reader only if its query result changes', async () => {
    const { change, driver, follow } = viewed();
    driver.register('web', 'a');
    follow('any', question('web'));
    follow('only a', question('web', { matcher: compileFilter({ ...anyInstance, ids: ['a'] }) }));
    follow('everything', question('web', { everything: true }));
    follow('db', question('db'));
    expect(await change(() => driver.register('api', 'x'))).toEqual([]);
    // This change does not affect callers, but readers with `everything` see it.
    expect(await change(() => driver.register('web', 'a'))).toEqual(['everything']);
    expect(await change(() => driver.register('web', 'b'))).toEqual(['any']);
    expect(await change(() => driver.deregister('web', 'a'))).toEqual(['only a']);
    expect(await change(() => driver.register('db', 'x'))).toEqual(['db']);
  });

  it('evaluates a query once for all its readers', async () => {
    const { change, driver, follow } = viewed();
    driver.register('web', 'a');
    let looks = 0;
    const matcher = { ...matchAll, key: 'counted', matches: () => ++looks > 0 };
    for (let i = 0; i < 100; i++) follow(`${i}`, question('web', { matcher }));
    looks = 0;
    expect(await change(() => driver.register('web', 'b'))).toHaveLength(100);
    expect(looks).toBe(1);
  });

  it('returns at once if the service has changed since the given revision', async () => {
    const { driver, view } = viewed();
    driver.register('web', 'a');
    const { revision } = view.of(question('web'), caller);
    driver.register('web', 'b');
    expect(await view.next(question('web'), revision, caller, never)).toMatchObject({ callable: 2, revision: 2 });
  });

  it('never lowers the revision of a service, even after its last instance has left', async () => {
    const { driver, replace, view } = viewed(2);
    const revisionOf = (service: string): number => view.of(question(service), caller).revision;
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

  it('notifies nobody if the state is replaced by an equal one', async () => {
    const { change, driver, follow, replace } = viewed();
    driver.register('web', 'a');
    follow('web', question('web'));
    expect(await replace()).toEqual([]);
    expect(await change(() => driver.register('web', 'b'))).toEqual(['web']);
  });

  it('wakes a reader if the state of another member has other instances at the same revision', async () => {
    const { driver, follow, replace } = viewed();
    driver.register('web', 'a');
    const other = new RegistryDriver();
    other.register('web', 'b');
    follow('web', question('web'));
    expect(await replace(other)).toEqual(['web']);
  });

  it('rechecks the read permission before returning, and removes aborted readers', async () => {
    let isAllowed = true;
    const check = (): undefined => {
      if (!isAllowed) throw new RollcallError('PERMISSION_DENIED', 'no');
    };
    const { change, driver, follow, view } = viewed(undefined, { check } as unknown as Access);
    follow('web', question('web'));
    const gone = new AbortController();
    const waiting = view.next(question('web'), 0, caller, gone.signal);
    gone.abort(new Error('gone'));
    await expect(waiting).rejects.toThrow('gone');
    isAllowed = false;
    expect(await change(() => driver.register('web', 'a'))).toEqual(['web: PERMISSION_DENIED']);
  });
});
