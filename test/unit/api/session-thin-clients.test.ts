import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { parseSession } from '../../../src/registry/api/sessions/parse-session.ts';
import type { CheckedOperation } from '../../../src/registry/api/types.ts';
import { nameOf, SessionCluster, start, type TestStream } from './session-cluster.ts';

const { v1 } = rollcall;
let all: SessionCluster;
let leader: string;
let follower: string;

beforeEach(async () => {
  all = await SessionCluster.started();
  leader = await all.cluster.leader();
  follower = all.cluster.members.find(({ id }) => id !== leader)?.id ?? '';
});
afterEach(() => all.stop());

function parsed(operations: rollcall.v1.SessionOperation.$Properties[], address?: string): readonly CheckedOperation[] {
  const message = parseSession(v1.SessionRequest.encode({ write: { sequence: 1, operations } }).finish(), address);
  return message.kind === 'write' ? message.operations : [];
}

describe('retire', () => {
  const retire = (id: string, timeoutMs: number = 0) => ({ retire: { key: nameOf(id), timeoutMs } });

  it('leaves an instance of another session unchanged, and drains nothing for a write out of order', async () => {
    const { stream: owner } = await all.open(leader);
    await owner.write(1, [start('x')]);
    const view = (): number[] => [...(all.cluster.replica(leader).state.view('default', 's', 'x') ?? [])];
    const before = view();
    const { stream } = await all.open(follower);
    expect(await stream.write(1, parsed([retire('x'), retire('y')]))).toMatchObject([
      { reason: 'SUPERSEDED' },
      { status: 'absent' },
    ]);
    owner.call.receive({ kind: 'write', sequence: 3, operations: parsed([retire('x')]) });
    expect(await owner.endReason()).toBe('INVALID_FIELD');
    expect(view()).toEqual(before);
  });

  it('works at its limits through a follower, and repeats its result on another member', async () => {
    const ids = Array.from({ length: 100 }, (_, i) => `i${i}`);
    const { stream, sessionId } = await all.open(follower);
    await stream.write(
      1,
      ids.map((id) => start(id)),
    );
    const operations = parsed(ids.map((id) => retire(id, 86_400_000)));
    const results = await stream.write(2, operations);
    expect(results).toMatchObject(ids.map(() => ({ status: 'deregistered' })));
    const { stream: next } = await all.open(leader, { sessionId, attachment: 2 });
    expect(await next.write(2, operations)).toEqual(results);
    expect(() => parsed([...ids, 'x'].map((id) => retire(id)))).toThrow('at most 100');
    expect(() => parsed([retire('x', 86_400_001)])).toThrow('retire.timeout_ms');
    expect(() => parsed([retire('x'), { deregister: { key: nameOf('y') } }])).toThrow('mixes retire');
  });
});

describe('the defaults of a registration', () => {
  const register = (port: number, id: string = '') => ({
    register: { instance: { service: 's', id, endpoints: [{ port }] } },
  });

  it('stay the same in a repeat from another address', async () => {
    const specs = async (stream: TestStream, address: string): Promise<unknown[]> => {
      const results = await stream.write(1, parsed([register(80), register(81), register(82, 'x')], address));
      return results.map(({ instance }) => instance && v1.InstanceSpec.decode(instance));
    };
    const endpoints = [{ name: 'main', protocol: 'tcp', address: '10.0.0.1' }];
    const expected = ['10.0.0.1:80', '10.0.0.1:81', 'x'].map((id) => ({ id, endpoints }));
    const { stream, sessionId } = await all.open(leader);
    expect(await specs(stream, '10.0.0.1')).toMatchObject(expected);
    const { stream: next } = await all.open(follower, { sessionId, attachment: 2 });
    expect(await specs(next, '10.0.0.2')).toMatchObject(expected);
  });

  it('need a visible address, and must fit a write', () => {
    expect(() => parsed([register(80)])).toThrow('write.operations[0].register.instance.endpoints[0].address');
    const large = Array.from({ length: 1_000 }, (_, i) => ({
      register: { instance: { ...register(i + 1).register.instance, metadata: { a: 'x'.repeat(960) } } },
    }));
    expect(() => parsed(large, '10.0.0.1')).toThrow('with the defaults, at most 1000000');
  });
});

describe('a member without a leader', () => {
  function setLinks(member: string, action: 'cut' | 'heal'): void {
    for (const { id } of all.cluster.members.filter((each) => each.id !== member)) {
      all.cluster.network[action](member, id);
      all.cluster.network[action](id, member);
    }
  }

  it.each(['leader', 'follower'])('ends a stream in time for a move, if it is an isolated %s', async (role) => {
    const [member, other] = role === 'leader' ? [leader, follower] : [follower, leader];
    const { stream, sessionId } = await all.open(member);
    await stream.write(1, [start('x')]);
    setLinks(member, 'cut');
    await all.cluster.run(3_333);
    expect(await stream.ping(1)).toBe(false);
    expect([await stream.endReason(), stream.all('going').length]).toEqual(['NO_LEADER', 1]);
    const { stream: next } = await all.open(other, { sessionId, attachment: 2 });
    expect(next.all('opened')).toMatchObject([{ instances: 1 }]);
  });

  it('keeps its streams through an election', async () => {
    const { stream } = await all.open(follower);
    all.cluster.crash(leader);
    await stream.ping(1);
    await all.cluster.run(6_000);
    expect([await stream.ping(2), stream.all('going'), stream.ended]).toEqual([true, [], undefined]);
  });

  it('loses no session with the majority, and keeps the stream of a short TTL', async () => {
    const long = await all.open(follower, { ttlMs: 5_000 });
    const { stream } = await all.open(follower, { ttlMs: 4_999 });
    for (const member of [leader, follower]) setLinks(member, 'cut');
    await long.stream.ping(1);
    for (let i = 1; i <= 5; i++) {
      await stream.ping(i);
      await all.cluster.run(1_500);
    }
    expect([stream.all('going').length, stream.ended, await long.stream.endReason()]).toEqual([
      1,
      undefined,
      'NO_LEADER',
    ]);
    for (const member of [leader, follower]) setLinks(member, 'heal');
    await all.cluster.leader();
    await all.cluster.run(2_000);
    const resumed = await all.open(follower, { sessionId: long.sessionId, attachment: 2 });
    expect([await stream.ping(6), await resumed.stream.ping(1)]).toEqual([true, true]);
  });
});
