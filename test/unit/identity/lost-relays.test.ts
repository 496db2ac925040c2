import { expect, it } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { encodePolicyCommand, policyTableName } from '../../../src/core/state-machine/tables/policy-table.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { IdentityParts, SyncRequest } from '../../../src/registry/api/identity/identity-types.ts';
import { LostRelays } from '../../../src/registry/api/identity/lost-relays.ts';
import { Driver, nameOf, register } from '../../kit/support/state-machine/driver.ts';

type Handler = (from: string, query: Uint8Array) => Promise<Uint8Array>;

const { v1 } = rollcall;
const minute = 60_000;
const [former, present] = [1, 2];

/** Two members with one state. The rule changes at the time 0. */
function setUp() {
  const driver = new Driver();
  driver.raiseLevel(11);
  const time = { ms: 0 };
  const startMs = 1_800_000_000_000;
  const clock = { wallMs: () => startMs + time.ms, monotonicMs: () => time.ms };
  const handlers = new Map<string, Handler>();
  const [a, b] = ['a', 'b'].map((memberId) => {
    const replica = {
      memberId,
      state: driver.state,
      status: () => ({ peers: [{ memberId: 'b' }] }),
      onQuery: (_topic: string, handler: Handler) => handlers.set(memberId, handler),
      request: (to: string, _topic: string, query: Uint8Array) => handlers.get(to)?.('a', query),
    };
    return new LostRelays({ replica, clock } as unknown as IdentityParts);
  }) as [LostRelays, LostRelays];
  const report = (member: LostRelays, port: number, revision: number, isStopping = false): void => {
    const request = { ...nameOf(''), program: `i${port}`, relay: `10.0.0.1:${port}`, isStopping };
    member.note(request as unknown as SyncRequest, revision, time.ms + 6_000);
  };
  const expire = (port: number, metadata: Record<string, string> = { 'rollcall-relay': 'loopback' }): void => {
    const [name, stamp] = [nameOf(`i${port}`), { wallMs: clock.wallMs() }];
    const spec = v1.InstanceSpec.encode({ ...name, endpoints: [{ address: '10.0.0.1', port }], metadata }).finish();
    const { result } = driver.apply(register(name, { spec, lifetime: { kind: 'ttl', ttlMs: 1_000 } }), {}, stamp);
    assert(result.kind === 'registered', 'registration');
    driver.apply({ kind: 'expire-lease', leaseId: result.leaseId, epoch: 1, term: 1 }, {}, stamp);
  };
  const lostAt = async (ms: number): Promise<string[]> => {
    time.ms = ms;
    const lost = await a.of([nameOf('')], { revision: present, timeMs: startMs });
    return lost.map((each) => each.replace('default/web/', ''));
  };
  return { a, b, driver, time, report, expire, lostAt };
}

it('names a relay that has fallen silent without the change, for five minutes', async () => {
  const { a, b, lostAt, report } = setUp();
  report(b, 1, former);
  report(b, 2, present);
  report(a, 3, former, true);
  expect([await lostAt(5_000), await lostAt(6_000), await lostAt(5 * minute)]).toEqual([[], ['i1'], []]);
});

it('goes by the latest report from an address, whichever member has it', async () => {
  const { a, b, lostAt, report, time } = setUp();
  report(a, 1, former);
  report(a, 2, former, true);
  time.ms = 1_000;
  report(b, 1, present);
  report(b, 2, former);
  expect(await lostAt(minute)).toEqual(['i2']);
});

it('names an expired relay, unless a report shows that it had the change', async () => {
  const { b, expire, lostAt, report } = setUp();
  report(b, 2, present);
  for (const port of [1, 2]) expire(port);
  expire(3, {});
  expect([await lostAt(minute), await lostAt(5 * minute)]).toEqual([['i1'], []]);
});

it('names a relay while fail-open keeps it, unless it has expired long after the change', async () => {
  const { driver, expire, lostAt, time } = setUp();
  const policy = { kind: 'fail-open', mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } as const;
  const command = encodePolicyCommand({ kind: 'set', namespace: 'default', service: '*', policy });
  driver.apply({ kind: 'change-table', table: policyTableName, command });
  expire(1);
  time.ms = 5 * minute;
  expire(2);
  expect(await lostAt(30 * minute)).toEqual(['i1']);
});
