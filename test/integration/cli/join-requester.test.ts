import { createServer } from 'node:http';
import { describe, expect, it } from 'vitest';
import type { rollcall } from '../../../src/gen/rollcall.js';
import { RollcallError } from '../../../src/domain/errors.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { JoinRequester } from '../../../src/cli/serve/join-requester.ts';
import type { FakeResponse, Behaviour } from '../../kit/doubles/fake-member.ts';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { paceTime } from '../../kit/support/paced-time.ts';

async function setUp(unary: Behaviour['unary'] & object, { learner = false, callTimeoutMs = 30_000 } = {}) {
  const member = await FakeMember.start({ unary });
  const troubles: string[] = [];
  const servers = [await deadAddress(), member.address];
  const onTrouble = (text: string): void => void troubles.push(text);
  const client = { callTimeoutMs, spread: false };
  const asker = new JoinRequester({ servers, learner, onTrouble, client });
  cleanUp(() => asker.close());
  return { member, asker, troubles };
}

const newerKind = 9 as rollcall.v1.MemberKind;
const taken = (): FakeResponse =>
  v1.AddMemberResponse.encode({
    membership: {
      clusterId: 'c1',
      index: 6,
      members: [
        { memberId: 'a', directoryId: 'd1', peerAddress: 'a:7401', kind: 1 },
        { memberId: 'd', directoryId: 'd4', peerAddress: 'd:7401', kind: 2, autoPromote: true },
        { memberId: 'e', directoryId: 'd5', peerAddress: 'e:7401', kind: newerKind },
      ],
    },
  });

describe('a member with --auto-join', () => {
  const { MEMBER_ROLE_FOLLOWER: follower, MEMBER_ROLE_FORMING: forming } = v1.MemberRole;
  const { MEMBER_KIND_VOTER: voter, MEMBER_KIND_LEARNER: learner } = v1.MemberKind;

  it.each([
    ['joins a cluster that lacks it', follower, { a: voter }, true],
    ['continues to join as a learner', follower, { a: voter, d: learner }, true],
    ['does not join as a voter', follower, { a: voter, d: voter }, false],
    ['does not join as a voter that has rejoined', follower, { a: voter, 'd.4f09c2d1': voter }, false],
    ['does not join members that bootstrap', forming, { a: voter }, false],
  ])('%s', async (_name, role, kinds, expected) => {
    const peers = Object.entries(kinds).map(([memberId, kind]) => ({ memberId, kind }));
    const { asker } = await setUp(() => v1.StatusResponse.encode({ memberId: 'a', role, members: peers }));
    expect(await asker.isLeftOut('d')).toBe(expected);
  });
});

describe('a join request', () => {
  it('is sent to a member that responds', async () => {
    const { member, asker, troubles } = await setUp(taken);
    expect(await asker.request('d:7401')).toMatchObject({
      clusterId: 'c1',
      members: [{ kind: 'voter' }, { memberId: 'd', kind: 'learner', autoPromote: true }, { kind: 'learner' }],
    });
    expect(troubles).toEqual([]);
    const [request = Buffer.alloc(0)] = member.seen.map((seen) => seen.request);
    const { peerAddress, learnerOnly, force } = v1.AddMemberRequest.decode(request);
    expect([peerAddress, learnerOnly, force]).toEqual(['d:7401', false, false]);
  });

  it('can ask to stay a learner', async () => {
    const { member, asker } = await setUp(taken, { learner: true });
    await asker.request('d:7401');
    expect(v1.AddMemberRequest.decode(member.seen[0]?.request ?? Buffer.alloc(0)).learnerOnly).toBe(true);
  });

  it('is retried until accepted, and each cause of delay is reported once', async () => {
    paceTime();
    // End each call at its first rejection. A retry could hit the deadline, which would be a different error.
    const retryAfterMs = 2_000;
    let response: FakeResponse = { reason: 'CHANGE_UNDER_WAY', retryAfterMs };
    const { asker, troubles, member } = await setUp(() => response, { callTimeoutMs: retryAfterMs });
    const asked = asker.request('d:7401');
    await until(() => troubles.length > 0, 'the time of a call is over');
    const before = member.seen.length;
    await until(() => member.seen.length > before + 1, 'it goes on');
    response = { reason: 'NO_LEADER', retryAfterMs };
    await until(() => troubles.length > 1, 'it is something else now');
    // The leader cannot yet reach a member that has just started listening.
    response = { reason: 'MEMBERSHIP_REFUSED', facts: { problem: 'unreachable' } };
    await until(() => troubles.length > 2, 'it is yet another thing');
    response = taken();
    await asked;
    expect(troubles.map((text) => text.replace(/^.*: /, ''))).toEqual([
      'CHANGE_UNDER_WAY',
      'NO_LEADER',
      'MEMBERSHIP_REFUSED',
    ]);
  });

  it('reports once that an address is an HTTP port', async () => {
    paceTime();
    let connections = 0;
    const port = await listen(createServer().on('connection', () => (connections += 1)));
    const troubles: string[] = [];
    const onTrouble = (text: string): void => void troubles.push(text);
    const client = { callTimeoutMs: 2_000 };
    const asker = new JoinRequester({ servers: [`127.0.0.1:${port}`], learner: false, onTrouble, client });
    cleanUp(() => asker.close());
    const asked = asker.request('d:7401').catch(() => undefined);
    await until(() => troubles.length > 0, 'it is said');
    const before = connections;
    await until(() => connections > before + 2, 'it goes on');
    asker.close();
    await asked;
    expect(troubles).toEqual([
      `127.0.0.1:${port}: no connection (this is not a gRPC port, but perhaps the HTTP port of a member; ` +
        'use the port of `listen.client`)',
    ]);
  });

  it('fails with the reason of a permanent rejection', async () => {
    const facts = { problem: 'removed-before' };
    const { asker } = await setUp(() => ({ reason: 'MEMBERSHIP_REFUSED', facts }));
    const error: unknown = await asker.request('d:7401').catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(RollcallError);
    expect(error).toMatchObject({ reason: 'MEMBERSHIP_REFUSED', facts, message: 'refused: MEMBERSHIP_REFUSED' });
  });

  it('fails with a hint if the server is not a member', async () => {
    paceTime();
    const { asker } = await setUp(() => ({ reason: 'UNKNOWN_METHOD' }), { callTimeoutMs: 2_000 });
    await expect(asker.request('d:7401')).rejects.toThrow(/; name the client addresses of members/);
  });

  it('is not retried after close', async () => {
    const { asker, troubles } = await setUp(() => ({ reason: 'NO_LEADER', retryAfterMs: 60_000 }));
    const asked = asker.request('d:7401').catch((thrown: unknown) => thrown);
    await until(() => troubles.length > 0, 'it waits');
    asker.close();
    expect(await asked).toBeInstanceOf(RollcallError);
  });
});

describe('serve --join', () => {
  it.each([[['--join', 'nowhere']], [['--join', '127.0.0.1:7410', '--join', '']], [['--learner']]])(
    'rejects %j with a hint',
    async (args) => {
      const config = 'cluster-configs/single.yaml';
      const { exitCode, stdout, stderr } = await cli('serve', '--config', config, ...args);
      expect([exitCode, stdout]).toEqual([exitCodes.usage, '']);
      expect(stderr).toMatch(/^error: .+\nnext: .{10}.*\n$/);
    },
  );
});
