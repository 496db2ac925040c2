import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Reason } from '../../../src/domain/errors.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { runCli } from '../../../src/cli/program.ts';
import { peerStatus } from '../../kit/doubles/replica-double.ts';
import type { ScriptedAdmin } from '../../kit/doubles/scripted-admin.ts';
import { recordedMember } from '../../kit/doubles/scripted-admin.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { ClusterDouble } from '../../kit/support/cli/cluster-double.ts';
import { Captured, cli, startCli, testIo } from '../../kit/fixtures/run-cli.ts';
import { paceTime } from '../../kit/support/paced-time.ts';

let double: ClusterDouble;
let admin: ScriptedAdmin;

beforeEach(async () => {
  double = await ClusterDouble.start();
  admin = double.replica.admin;
  vi.stubEnv('ROLLCALL_SERVER', double.address);
});

afterEach(async () => {
  vi.unstubAllEnvs();
  await double.stop();
});

function refused(problem: string, text = `refused: ${problem}`): RollcallError {
  return new RollcallError('MEMBERSHIP_REFUSED', text, { facts: { problem } });
}

const cluster = (...args: readonly string[]) => cli('cluster', ...args);
const lines = (text: string): string[] => text.trimEnd().split('\n');

describe('cluster members', () => {
  it('lists the members', async () => {
    const learner = recordedMember('d', { kind: 'learner', autoPromote: true });
    const leaving = recordedMember('c', { kind: 'outgoing' });
    const members = [recordedMember('a'), recordedMember('b'), leaving, learner, recordedMember('e')];
    admin.current = { ...admin.current, members, joint: true, removedIds: ['x', 'y'] };
    const { exitCode, stdout, stderr } = await cluster('members');
    expect(exitCode).toBe(exitCodes.ok);
    expect(lines(stdout).map((line) => line.split(/ {2,}/))).toEqual([
      ['ID', 'KIND', 'PEER ADDRESS', 'DIRECTORY'],
      ['a', 'voter', 'a:7401', '000000000000'],
      ['b', 'voter', 'b:7401', '000000000000'],
      ['c', 'voter (leaving)', 'c:7401', '000000000000'],
      ['d', 'learner (will vote)', 'd:7401', '000000000000'],
      ['e', 'voter', 'e:7401', '000000000000'],
    ]);
    expect(lines(stderr)).toEqual([
      'a change is in progress: decisions need a majority of both the old and the new voters',
      'removed ids, which can never be used again: x, y',
      expect.stringMatching(
        /^warning: 4 voters once all have caught up, an even number: they survive the loss of 1, as 3 /,
      ),
    ]);
  });

  it('prints JSON with full ids', async () => {
    const { stdout, stderr } = await cluster('members', '--output', 'json');
    expect(JSON.parse(stdout)).toEqual({
      schema: 'rollcall.cluster-members.v1',
      clusterId: 'c1',
      index: 5,
      joint: false,
      members: ['a', 'b', 'c'].map((memberId) => ({
        memberId,
        directoryId: memberId.padStart(32, '0'),
        peerAddress: `${memberId}:7401`,
        kind: 'voter',
        autoPromote: false,
      })),
      removedIds: [],
    });
    expect(stderr).toBe('');
  });

  it('reports a member that is starting, and prints a hint if none is listening', async () => {
    paceTime();
    admin.unreadable = new RollcallError('NOT_SERVING', 'the member is starting', { retryAfterMs: 10 });
    const starting = await cluster('members', '--timeout', '1s');
    expect([starting.exitCode, starting.stdout]).toEqual([exitCodes.unavailable, '']);
    expect(starting.stderr).toMatch(/^error: the member is starting.*\nnext: see which members answer: /);
    const away = await cluster('members', '--server', await deadAddress());
    expect([away.exitCode, away.stderr]).toEqual([exitCodes.unavailable, expect.stringContaining('`rollcall dev`')]);
  });
});

describe('cluster add, promote, remove', () => {
  it('adds an auto-promoted learner, and warns of an even number of voters', async () => {
    admin.waiting.set('127.0.0.1:7441', 'd');
    const { exitCode, stdout, stderr } = await cluster('add', '127.0.0.1:7441');
    expect(exitCode).toBe(exitCodes.ok);
    expect(lines(stdout)[0]).toBe('added d (127.0.0.1:7441) as a learner: it becomes a voter once it has caught up');
    expect(lines(stdout)[5]).toMatch(/^d +learner \(will vote\) +127\.0\.0\.1:7441 /);
    expect(stderr).toBe(
      'warning: 4 voters once all have caught up, an even number: they survive the loss of 1, as 3 would. ' +
        'Add one, or remove one: `rollcall cluster remove ID`\n',
    );
    expect(admin.orders).toEqual([
      { order: { kind: 'add', peerAddress: '127.0.0.1:7441', autoPromote: true }, force: false },
    ]);
  });

  it('forwards the reason, actor and origin', async () => {
    const reason = 'its disk fails';
    admin.waiting.set('127.0.0.1:7441', 'd');
    await cluster('add', '127.0.0.1:7441', '--learner', '--reason', reason);
    await cluster('replace', 'c', 'd', '--reason', reason);
    await cluster('remove', 'b', '--reason', reason);
    const origin = expect.stringContaining('127.0.0.1:') as string;
    expect(admin.causes).toEqual(Array.from({ length: 3 }, () => ({ actor: 'anonymous', origin, reason })));
  });

  it('adds a permanent learner without a warning', async () => {
    admin.waiting.set('[::1]:7441', 'd');
    const { stdout, stderr } = await cluster('add', '[::1]:7441', '--learner');
    expect([lines(stdout)[0], stderr]).toEqual(['added d ([::1]:7441) as a learner', '']);
    expect(admin.orders[0]?.order).toMatchObject({ autoPromote: false });
    const promoted = await cluster('promote', 'd');
    expect([lines(promoted.stdout)[0], promoted.exitCode]).toEqual(['d is a voter', exitCodes.ok]);
    expect(promoted.stderr).toMatch(/^warning: 4 voters, an even number/);
  });

  it('reports that a member already belongs to the cluster', async () => {
    admin.current = { ...admin.current, members: [recordedMember('a'), recordedMember('b', { peerAddress: 'b:1' })] };
    // The member at that address is already a voter, so nothing changes.
    admin.changeMembership = async () => admin.current;
    expect(lines((await cluster('add', 'b:1')).stdout)[0]).toBe('b (b:1) is already a voter');
    expect(await cluster('add', 'b:1', '--learner')).toMatchObject({ exitCode: exitCodes.conflict, stdout: '' });
    const moved = await cluster('add', 'b:2');
    expect(lines(moved.stdout)[0]).toBe('the member at b:2 already belongs to the cluster');
  });

  it.each([
    [['remove', 'c'], exitCodes.conflict],
    [['replace', 'c', 'b'], exitCodes.conflict],
    [['replace', 'c', 'c.4f09c2d1'], exitCodes.ok],
  ])('exits after %j with %d while c has joined again', async (args, exitCode) => {
    const members = ['a', 'b', 'c.4f09c2d1'].map((id) => recordedMember(id));
    admin.changeMembership = async () => ({ ...admin.current, members, removedIds: ['c'] });
    expect((await cluster(...args)).exitCode).toBe(exitCode);
  });

  it('removes a member, and explains the consequences', async () => {
    const { exitCode, stdout, stderr } = await cluster('remove', 'c');
    expect([exitCode, lines(stdout)[0]]).toEqual([exitCodes.ok, 'removed c: its id can never be used again']);
    expect(lines(stderr)).toEqual([
      'removed ids, which can never be used again: c',
      'warning: 2 voters, an even number: they survive the loss of 0, as 1 would. ' +
        'Add one, or remove one: `rollcall cluster remove ID`',
    ]);
    const json = await cluster('remove', 'b', '--output', 'json');
    expect(JSON.parse(json.stdout)).toMatchObject({ members: [{ memberId: 'a' }], removedIds: ['c', 'b'] });
    expect(json.stderr).toBe('');
  });

  it.each([
    ['add', 'd'],
    ['add', 'd:0'],
    ['add', 'd:1', 'e:1'],
    ['add'],
    ['promote'],
    ['remove', ''],
    ['replace', 'c'],
    ['replace', 'c', 'c'],
    ['transfer', 'x'.repeat(129)],
  ])('rejects %s %s as a usage error, with a hint', async (...args: readonly string[]) => {
    const { exitCode, stdout, stderr } = await cluster(...args);
    expect([exitCode, stdout, admin.orders.length + admin.transfers.length]).toEqual([exitCodes.usage, '', 0]);
    expect(stderr).toMatch(/^error: .+\nnext: .{10}.*\n$/);
  });

  it.each([
    ['unknown-id', exitCodes.notFound, '`rollcall cluster members`'],
    ['removed-before', exitCodes.conflict, 'another memberId'],
    ['directory-differs', exitCodes.conflict, 'another memberId'],
    ['not-caught-up', exitCodes.conflict, '`rollcall cluster status`'],
    ['is-voter', exitCodes.conflict, '`rollcall cluster remove ID`'],
    ['not-learner', exitCodes.conflict, '`rollcall cluster add PEER-ADDRESS --learner`'],
    ['unreachable', exitCodes.unavailable, 'start the member there'],
    ['something newer', exitCodes.conflict, '`rollcall cluster members`'],
  ])('prints a hint for the problem %s', async (problem, exitCode, hint) => {
    admin.refusals.push(refused(problem, 'd cannot be promoted'));
    const { exitCode: ended, stderr } = await cluster('promote', 'd');
    expect([ended, lines(stderr)]).toEqual([
      exitCode,
      ['error: d cannot be promoted', expect.stringMatching(/^next: /)],
    ]);
    expect(stderr).toContain(hint);
  });

  it.each<[Reason, number, string]>([
    ['QUORUM_AT_RISK', exitCodes.conflict, '--force'],
    ['CHANGE_UNDER_WAY', exitCodes.unavailable, '`rollcall cluster members`'],
    ['NO_LEADER', exitCodes.unavailable, '`rollcall cluster status`'],
    ['OUTCOME_UNKNOWN', exitCodes.unavailable, 'check whether it was done: `rollcall cluster members`'],
  ])('maps %s to an exit code and a hint', async (reason, exitCode, hint) => {
    const retry = reason === 'QUORUM_AT_RISK' ? {} : { retryAfterMs: 60_000 };
    admin.refusals.push(new RollcallError(reason, 'not so', retry));
    const { exitCode: ended, stderr } = await cluster('remove', 'c', '--timeout', '30s');
    expect([ended, stderr]).toEqual([exitCode, expect.stringContaining(hint)]);
    expect(lines(stderr)).toHaveLength(2);
  });
});

describe('--force', () => {
  /** Runs a command, and answers its prompt. */
  async function answering(response: string, ...args: readonly string[]) {
    const questions: string[] = [];
    const stderr = new Captured();
    const prompt = async (question: string): Promise<string> => {
      questions.push(question);
      return response;
    };
    const exitCode = await runCli(['cluster', ...args], testIo({ stderr, prompt }));
    return { exitCode, stderr: stderr.text, questions };
  }

  it('explains the risk, and continues if confirmed', async () => {
    const { exitCode, stderr, questions } = await answering('yes', 'remove', 'c', '--force');
    expect([exitCode, questions]).toEqual([exitCodes.ok, ['continue? [y/N] ']]);
    expect(stderr).toMatch(/^warning: --force removes it although too few .* nothing can be written until a majority/);
    expect(admin.orders).toEqual([{ order: { kind: 'remove', memberId: 'c' }, force: true }]);
  });

  it.each(['', 'n', 'no', 'yesterday', 'ja'])('does nothing if the answer is "%s"', async (response) => {
    const { exitCode, stderr } = await answering(response, 'promote', 'c', '--force');
    expect([exitCode, admin.orders]).toEqual([exitCodes.other, []]);
    expect(stderr).toMatch(/\nerror: nothing was changed: the answer was not yes\nnext: .*--yes does not ask\n$/);
  });

  it('does not prompt with --yes, without a terminal, or without --force', async () => {
    expect((await answering('n', 'remove', 'c', '--force', '--yes')).questions).toEqual([]);
    expect((await answering('n', 'remove', 'b')).questions).toEqual([]);
    const { exitCode, stderr } = await cluster('promote', 'a', '--force', '--output', 'json');
    expect([exitCode, stderr]).toEqual([exitCodes.ok, expect.stringMatching(/^warning: --force makes it a voter/)]);
    expect(admin.orders.map(({ force }) => force)).toEqual([true, false, true]);
  });
});

describe('cluster transfer', () => {
  it('prints the new leader', async () => {
    const named = await cluster('transfer', 'b');
    expect([named.exitCode, named.stdout, named.stderr]).toEqual([exitCodes.ok, 'b leads\n', '']);
    const any = await cluster('transfer', '--output', 'json');
    expect(JSON.parse(any.stdout)).toEqual({ schema: 'rollcall.cluster-transfer.v1', leader: 'b' });
    expect(admin.transfers).toEqual(['b', '']);
  });

  it('is not retried, and reports that the old leader remains', async () => {
    admin.refusals.push(new RollcallError('TRANSFER_FAILED', 'b did not take over; a goes on', { retryAfterMs: 1 }));
    const { exitCode, stderr } = await cluster('transfer', 'b');
    expect([exitCode, admin.transfers.length]).toEqual([exitCodes.unavailable, 1]);
    expect(stderr).toBe(
      'error: b did not take over; a goes on\nnext: check the lag of the other members: `rollcall cluster status`\n',
    );
  });
});

describe('cluster replace', () => {
  const behind = (match: number, state = 'replicate') => {
    const d = { ...peerStatus('d', 100, true), matchIndex: match, replicationState: state };
    double.replica.reported = {
      peers: [peerStatus('b', 100, true), peerStatus('c', undefined, false), d],
      commit: 5_000,
    };
  };

  beforeEach(() => {
    const learner = recordedMember('d', { kind: 'learner' });
    admin.current = { ...admin.current, members: [...admin.current.members, learner] };
  });

  it('replaces immediately if the new member has caught up', async () => {
    const { exitCode, stdout, stderr } = await cluster('replace', 'c', 'd');
    expect([exitCode, lines(stdout)[0]]).toEqual([exitCodes.ok, 'd has taken the place of c']);
    expect(
      lines(stdout)
        .slice(2)
        .map((line) => line.split(/ +/)[0]),
    ).toEqual(['a', 'b', 'd']);
    expect(stderr).toBe('removed ids, which can never be used again: c\n');
  });

  it('waits for the new member, and prints its progress', async () => {
    behind(0, 'snapshot');
    admin.refusals.push(refused('not-caught-up'), refused('not-caught-up'), refused('not-caught-up'));
    const run = startCli('cluster', 'replace', 'c', 'd');
    await until(() => run.stderr().includes('it receives the whole state'), 'the snapshot');
    behind(4_000);
    await until(() => run.stderr().includes('waiting for d to catch up: 1000 entries behind'), 'the rest');
    expect([await run.exitCode, admin.orders.length]).toEqual([exitCodes.ok, 4]);
    expect(lines(run.stdout())[0]).toBe('d has taken the place of c');
  });

  it('gives up after --timeout, and at Ctrl-C', async () => {
    paceTime();
    behind(4_999);
    const always = Array.from({ length: 100 }, () => refused('not-caught-up'));
    admin.refusals.push(...always);
    const late = await cluster('replace', 'c', 'd', '--timeout', '2s');
    expect(late.exitCode).toBe(exitCodes.timeout);
    expect(lines(late.stderr)).toEqual([
      'waiting for d to catch up: 1 entry behind',
      'error: d has not caught up within 2s; c was not replaced',
      expect.stringMatching(/^next: see how far it is: `rollcall cluster status`/),
    ]);
    const run = startCli('cluster', 'replace', 'c', 'd');
    await until(() => run.stderr().includes('1 entry behind'), 'it waits');
    run.interrupt();
    expect(await run.exitCode).toBe(exitCodes.other);
    expect(run.stderr()).toContain('error: interrupted before d had caught up; c was not replaced\n');
  });

  it('does not retry a permanent rejection', async () => {
    admin.refusals.push(refused('is-voter', 'd is a voter'));
    const { exitCode, stderr } = await cluster('replace', 'c', 'd');
    expect([exitCode, stderr]).toEqual([
      exitCodes.conflict,
      'error: d is a voter\nnext: it already votes; to remove the other one: `rollcall cluster remove ID`\n',
    ]);
  });
});
