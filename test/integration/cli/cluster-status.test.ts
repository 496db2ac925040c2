import { afterEach, describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import type { rollcall } from '../../../src/gen/rollcall.js';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

type Status = rollcall.v1.StatusResponse.$Properties;
type Peer = rollcall.v1.MemberStatus.$Properties;

const { MEMBER_ROLE_FOLLOWER, MEMBER_ROLE_FORMING, MEMBER_ROLE_LEADER, MEMBER_ROLE_STARTING } = v1.MemberRole;
const { MEMBER_KIND_VOTER, MEMBER_KIND_LEARNER, MEMBER_KIND_OUTGOING } = v1.MemberKind;
const clusterId = 'c1';

afterEach(() => void vi.unstubAllEnvs());

async function member(status: () => Status): Promise<string> {
  const started = await FakeMember.start({ unary: () => v1.StatusResponse.encode({ clusterId, ...status() }) });
  return started.address;
}

/** Runs `cluster status` and parses its table. */
async function statusAt(address: string) {
  const { exitCode, stdout, stderr } = await cli('cluster', 'status', '--wide', '--server', address);
  const [header = [], ...rows] = stdout
    .trimEnd()
    .split('\n')
    .map((line) => line.split(/ {2,}/));
  const cells = rows.map((row) => Object.fromEntries(header.map((name, i) => [name, row[i]])));
  return { exitCode, stderr, rows: cells };
}

describe('cluster status', () => {
  it('shows the status of all members in one table', async () => {
    const dead = await deadAddress();
    const peers: Peer[] = [];
    const uptimeMs = 60_000;
    const levels = { featureLevel: 1, featureLevelMax: 2 };
    const leader: Status = { memberId: 'a', role: MEMBER_ROLE_LEADER, term: 7, commitIndex: 500, appliedIndex: 500 };
    const a = await member(() => ({
      ...leader,
      members: peers,
      revision: 90,
      diskFreeBytes: 5 * 2 ** 30,
      ...levels,
      uptimeMs,
    }));
    const learner: Status = { memberId: 'd', role: MEMBER_ROLE_FOLLOWER, term: 7, commitIndex: 480, appliedIndex: 350 };
    const d = await member(() => ({
      ...learner,
      members: peers,
      diskFreeBytes: 900,
      version: '0.2.0',
      featureLevel: 1,
    }));
    const kind = MEMBER_KIND_VOTER;
    peers.push(
      { memberId: 'a', clientAddress: a, reachable: true, kind },
      { memberId: 'b', clientAddress: dead, matchIndex: 460, lastContactMs: 8_000, kind },
      { memberId: 'c', reachable: true, matchIndex: 500, lastContactMs: 20, kind: MEMBER_KIND_OUTGOING },
      {
        memberId: 'd',
        clientAddress: d,
        reachable: true,
        lastContactMs: 40,
        kind: MEMBER_KIND_LEARNER,
        readReplica: true,
      },
      { memberId: 'e', reachable: true, lastContactMs: uptimeMs, kind },
    );
    const { exitCode, rows, stderr } = await statusAt(a);
    expect(exitCode).toBe(exitCodes.ok);
    const table = rows.map((row) => Object.values(row).join(' '));
    expect(Object.keys(rows[0] ?? {}).join(' ')).toBe(
      'ID ROLE TERM COMMIT APPLIED LAG REVISION STATE HASH HEARD DISK FREE VERSION LEVEL ADDRESS',
    );
    expect(table).toEqual([
      `a leader 7 500 500 0 90 - - 5.0 GiB - 1 of 2 ${a}`,
      `b silent - - - 40 - - 8s - - - ${dead}`,
      'c silent - - - 0 - - 20ms - - - -',
      `d learner (read replica) 7 480 350 150 0 - 40ms 900 B 0.2.0 1 ${d}`,
      'e silent - - - - - - never - - - -',
    ]);
    expect(stderr).toContain(`${dead}: no connection`);
    expect(stderr).toContain('member c: no other member knows its address for clients\n');
    const json: unknown = JSON.parse((await cli('cluster', 'status', '--server', a, '--output', 'json')).stdout);
    expect(json).toMatchObject({
      leader: 'a',
      members: [
        { memberId: 'a', kind: 'voter', lag: 0, error: null },
        { memberId: 'b', kind: 'voter', lag: 40, address: dead },
        { memberId: 'c', kind: 'outgoing', lag: 0, address: '' },
        { memberId: 'd', kind: 'learner', lag: 150, role: 'follower' },
        { memberId: 'e', kind: 'voter', lag: null },
      ],
    });
  });

  it('does not mark a member silent if it responds at an unadvertised address', async () => {
    const inside = await deadAddress();
    const address = await member(() => ({
      memberId: 'a',
      role: MEMBER_ROLE_LEADER,
      members: [{ memberId: 'a', clientAddress: inside, reachable: true, kind: MEMBER_KIND_VOTER }],
    }));
    const { rows, stderr } = await statusAt(address);
    expect(rows).toMatchObject([{ ID: 'a', ROLE: 'leader', ADDRESS: address }]);
    expect(stderr).toBe('');
  });

  it('computes lag per cluster if the addresses belong to two clusters', async () => {
    const lead = async (id: string, committed: number, applied: number): Promise<string> => {
      const kind = MEMBER_KIND_VOTER;
      const follower: string = await member(() => ({ clusterId: id, memberId: 'b', appliedIndex: applied }));
      const leader: string = await member(() => ({
        clusterId: id,
        memberId: 'a',
        role: MEMBER_ROLE_LEADER,
        commitIndex: committed,
        appliedIndex: committed,
        members: [
          { memberId: 'a', clientAddress: leader, reachable: true, kind },
          { memberId: 'b', clientAddress: follower, reachable: true, kind },
        ],
      }));
      return leader;
    };
    const { rows, stderr, exitCode } = await statusAt(`${await lead('c2', 9_000, 8_990)},${await lead('c1', 20, 15)}`);
    expect(rows.map(({ ID, LAG }) => `${ID} ${LAG}`)).toEqual(['a 0', 'b 5', 'a 0', 'b 10']);
    expect([exitCode, stderr]).toEqual([exitCodes.ok, 'the members belong to 2 clusters: c1, c2\n']);
  });

  it.each([
    ['waits for others', MEMBER_ROLE_FORMING, 'start the members that it waits for'],
    ['reads its data', MEMBER_ROLE_STARTING, 'ask again when the starting members have read their data'],
    ['elects', MEMBER_ROLE_FOLLOWER, 'ask again in a moment; .+'],
  ])('prints a hint if there is no leader and a member %s', async (_what, role, hint) => {
    const address = await member(() => ({ memberId: 'a', role }));
    const { exitCode, stderr } = await statusAt(address);
    expect(exitCode).toBe(exitCodes.unavailable);
    expect(stderr).toMatch(new RegExp(`error: no leader with a majority answers\\nnext: ${hint}\\n$`));
  });

  it('counts only voters toward a majority', async () => {
    const other = { reachable: true, kind: MEMBER_KIND_LEARNER };
    let kind: number = MEMBER_KIND_VOTER;
    const address: string = await member(() => ({
      memberId: 'a',
      role: MEMBER_ROLE_LEADER,
      members: [
        { memberId: 'a', clientAddress: address, reachable: true, kind: MEMBER_KIND_VOTER },
        { memberId: 'b', kind },
        { memberId: 'd', ...other },
        { memberId: 'e', ...other },
      ],
    }));
    const lost = await statusAt(address);
    expect([lost.exitCode, lost.rows.length]).toEqual([exitCodes.unavailable, 4]);
    expect(lost.stderr).toMatch(/error: no leader with a majority answers\nnext: start the silent members; .+\n$/);
    kind = MEMBER_KIND_LEARNER;
    expect((await statusAt(address)).exitCode).toBe(exitCodes.ok);
  });

  it('marks leaving and fenced members', async () => {
    const address: string = await member(() => ({
      memberId: 'b',
      role: MEMBER_ROLE_FOLLOWER,
      fenced: true,
      members: [{ memberId: 'b', clientAddress: address, reachable: true, kind: MEMBER_KIND_OUTGOING }],
    }));
    expect((await statusAt(address)).rows).toMatchObject([{ ROLE: 'follower (fenced, leaving)', LAG: '0' }]);
  });
});
