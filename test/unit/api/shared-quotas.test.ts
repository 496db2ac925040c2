import { expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { watchedKeys } from '../../../src/registry/api/config/config-watch.ts';
import { LocalCallers } from '../../../src/registry/api/map/local-callers.ts';
import { LockWaiters } from '../../../src/registry/api/locks/locks-api.ts';
import { parseWatchConfig } from '../../../src/registry/api/config/parse-config.ts';
import { parseSession } from '../../../src/registry/api/sessions/parse-session.ts';
import { SessionHub } from '../../../src/registry/api/sessions/session-hub.ts';
import { TableWatchHub } from '../../../src/registry/api/config/table-watch-hub.ts';
import type { Caller } from '../../../src/registry/api/types.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { encodeLockCommand, lockTableName } from '../../../src/core/state-machine/tables/lock-table.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { SmallQuotas } from '../../kit/doubles/small-quotas.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

const large = { actor: 'anonymous', origin: '10.0.0.1:1' };
const small = { actor: 'anonymous', origin: '10.0.0.2:1' };

function setUp() {
  const { replica } = new ConfigDouble();
  return {
    replica,
    clock: replica.clock,
    state: () => replica.state,
    access: permissiveAccess(),
    quotas: new SmallQuotas(2),
  };
}

it('an address that uses all calls leaves the others their share', async () => {
  const admission = new Admission({ callsMax: 4 });
  const admitted = async (caller: Caller): Promise<number> => {
    const calls = Array.from({ length: 9 }, () => admission.run('read', caller, async () => 1));
    return (await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled').length;
  };
  for (let round = 0; round < 2; round++) expect(await Promise.all([large, small].map(admitted))).toEqual([4, 2]);
  expect([admission.used, admission.rejections]).toEqual([0, 24]);
});

it('a session stream of a small user replaces one of the largest', () => {
  const hub = new SessionHub({ ...setUp(), random: new SeededRandom(1), onFatal: () => undefined });
  const message = parseSession(rollcall.v1.SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish());
  const ended: unknown[] = [];
  const open = (caller: Caller): unknown =>
    message.kind === 'open' &&
    hub.open(
      message.request,
      { send: () => undefined, end: (error) => void ended.push([caller, error?.reason]) },
      caller,
    );
  for (const caller of [large, large, small]) open(caller);
  expect(() => open(large)).toThrow('the maximum');
  expect(ended).toEqual([[large, 'OVERLOADED']]);
});

it('a watch of settings of a small user replaces one of the largest', async () => {
  const hub = new TableWatchHub(setUp());
  const request = parseWatchConfig(new Uint8Array(0));
  const open = (caller: Caller) => hub.open(watchedKeys(request), request, caller, new AbortController().signal);
  const oldest = open(large);
  for (const watch of [oldest, open(large), open(small)])
    expect((await watch.next()).value).toMatchObject({ kind: 'snapshot' });
  for (const watch of [oldest, open(large)]) await expect(watch.next()).rejects.toThrow('the maximum');
});

it('a call report of a small user replaces one of the largest', () => {
  const callers = new LocalCallers({ ...setUp(), sessions: () => [] });
  const report = (caller: Caller, ...targets: string[]): void => {
    const counts = { calls: 1, errors: 0, clientErrors: 0, totalUs: 1, slowestUs: 1 };
    const digests = targets.map((target) => ({ target, version: '', ...counts }));
    callers.report({ name: '', intervalMs: 1_000, digests }, caller);
  };
  report(large, 'default/a', 'default/b');
  report(small, 'default/c');
  expect([...callers.arrows()].map(({ target }) => target)).toEqual(['default/c']);
});

it('only small users may wait for locks beyond the limit, and only within the reserve', () => {
  const { clock, replica, state } = setUp();
  const waiters = new LockWaiters(100, state, clock);
  const fillTo = (count: number): void => {
    for (let missing = count - waiters.used + Number(waiters.used === 0); missing > 0; missing--) {
      const { leaseId } = replica.driver.apply({ kind: 'grant-lease', ttlMs: 60_000 }) as { leaseId: number };
      const owner = { leaseId, identity: large.actor, origin: large.origin, reason: '' };
      const command = encodeLockCommand({
        kind: 'lock',
        namespace: 'default',
        name: 'a',
        ...owner,
        call: 1,
        waits: true,
      });
      replica.driver.apply({ kind: 'change-table', table: lockTableName, command });
    }
  };
  fillTo(99);
  expect(waiters.admit(large)).toBe(true);
  fillTo(100);
  expect([large, small, small].map((caller) => waiters.admit(caller))).toEqual([false, true, false]);
  fillTo(110);
  expect(waiters.admit({ ...small, actor: 'token:new' })).toBe(false);
});
