import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { StatusResult } from '../../../src/cli/cluster/cluster-status.ts';
import { viewOf } from '../../../src/cli/cluster/cluster-status.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { runCli } from '../../../src/cli/program.ts';
import { topStats, topLines, topRow } from '../../../src/cli/cluster/top-stats.ts';
import { fromStatus } from '../../../src/client/convert.ts';
import type { rollcall } from '../../../src/gen/rollcall.js';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { Captured, cli, testIo } from '../../kit/fixtures/run-cli.ts';
import { holdTimers } from '../../kit/support/held-timers.ts';
import { clientLimits } from '../../../src/client/limits.ts';

type Status = rollcall.v1.StatusResponse.$Properties;

const { MEMBER_ROLE_FOLLOWER, MEMBER_ROLE_LEADER } = v1.MemberRole;

function respond(status: Status): StatusResult {
  const report = fromStatus(v1.StatusResponse.create({ clusterId: 'c1', ...status }));
  return { address: `${report.memberId}:1`, expected: true, report, error: undefined };
}

function silentAt(address: string): StatusResult {
  return { address, expected: true, report: undefined, error: 'gone' };
}

function sample(atMs: number, ...responses: readonly StatusResult[]) {
  return { atMs, view: viewOf(responses) };
}

const leader = { memberId: 'a', directoryId: 'd1', boot: 1, role: MEMBER_ROLE_LEADER, term: 3 };
const follower = { memberId: 'b', directoryId: 'd2', boot: 1, role: MEMBER_ROLE_FOLLOWER, term: 3 };

describe('top statistics', () => {
  it('are rates between samples, and sums over all members', () => {
    const before = sample(
      1_000,
      respond({ ...leader, revision: 100, appliedIndex: 50, watches: 1 }),
      respond({ ...follower, revision: 90, appliedIndex: 40 }),
    );
    const now = sample(
      3_000,
      respond({
        ...leader,
        revision: 1_700,
        appliedIndex: 450,
        commitIndex: 460,
        watches: 3,
        sessionStreams: 2,
        uptimeMs: 2_500,
      }),
      respond({ ...follower, revision: 1_500, appliedIndex: 43, watches: 4, sessionStreams: 5, uptimeMs: 61_999 }),
    );
    const figures = topStats(before, now);
    expect(figures).toMatchObject({ intervalMs: 2_000, writesPerSecond: 800, watches: 7, sessionStreams: 7 });
    expect(figures.members.map(({ appliedPerSecond }) => appliedPerSecond)).toEqual([200, 1.5]);
    const rows = figures.members.map((member) => topRow(member).join(' '));
    expect(rows).toEqual(['a leader 200 10 3 2  0 B 2s', 'b follower 1.5 417 4 5  0 B 1m1s']);
  });

  it('have no rate for a restarted, new or unresponsive member', () => {
    const before = sample(0, respond({ ...leader, appliedIndex: 9 }), respond({ ...follower, appliedIndex: 9 }));
    const restarted = respond({ ...follower, boot: 2, appliedIndex: 20 });
    const members = [{ memberId: 'c', clientAddress: 'c:1' }];
    const other = respond({ ...leader, directoryId: 'other', appliedIndex: 20, members });
    const now = sample(1_000, other, restarted, silentAt('c:1'));
    const figures = topStats(before, now).members;
    expect(figures.map(({ appliedPerSecond }) => appliedPerSecond)).toEqual([undefined, undefined, undefined]);
    expect(figures.map((each) => topRow(each).slice(0, 3))).toEqual([
      ['a', 'leader', ''],
      ['b', 'follower', ''],
      ['c', 'silent', ''],
    ]);
    // There is no rate for a zero interval, a lower revision, or a different cluster.
    expect(topStats(now, now).writesPerSecond).toBeUndefined();
    const back = sample(2_000, respond({ ...leader, revision: 5 }));
    expect(topStats(sample(1_000, respond({ ...leader, revision: 6 })), back).writesPerSecond).toBeUndefined();
    const elsewhere = sample(2_000, respond({ ...leader, clusterId: 'c2', revision: 9 }));
    expect(topStats(sample(1_000, respond({ ...leader, revision: 6 })), elsewhere).writesPerSecond).toBeUndefined();
  });
});

describe('the first line of top', () => {
  const members = [
    { memberId: 'a', clientAddress: 'a:1', reachable: true },
    { memberId: 'b', clientAddress: 'b:1' },
  ];
  const first = sample(0, respond({ ...leader }));

  function lineOf(...responses: readonly StatusResult[]): string | undefined {
    return topLines(topStats(first, sample(1_000, ...responses)))[0];
  }

  it('counts members separately from unidentified addresses', () => {
    const leads = respond({ ...leader, members: members.slice(0, 1) });
    expect(lineOf(leads)).toBe('leader a in term 3; 1 of 1 members answer');
    expect(lineOf(leads, silentAt('x:1'))).toBe('leader a in term 3; 1 of 1 members answer, 1 other address does not');
    expect(lineOf(respond({ ...leader, members }), silentAt('b:1'), silentAt('x:1'), silentAt('y:1'))).toBe(
      'no leader with a majority; 1 of 2 members answer, 2 other addresses do not',
    );
  });

  it('reports that the addresses belong to two clusters', () => {
    const leads = respond({ ...leader, members: members.slice(0, 1) });
    expect(lineOf(leads, respond({ ...follower, clusterId: 'c2' }))).toBe(
      'leader a in term 3; 2 of 2 members answer; the members belong to 2 clusters',
    );
  });
});

describe('top', () => {
  let member: FakeMember;
  let revision = 0;
  let responses = 0;

  beforeEach(async () => {
    responses = 0;
    member = await FakeMember.start({
      unary: (method) => {
        if (method !== 'status') return { reason: 'UNKNOWN_METHOD' };
        responses++;
        revision += 1_000;
        const members = [{ memberId: 'a', clientAddress: member.address, reachable: true }];
        return v1.StatusResponse.encode({ clusterId: 'c1', ...leader, revision, instances: 42, members });
      },
    });
    vi.stubEnv('ROLLCALL_SERVER', member.address);
  });

  afterEach(() => void vi.unstubAllEnvs());

  /** Runs it on a terminal of this size. */
  function onScreen(columns: number, rows: number, ...args: readonly string[]) {
    const stdout = new Captured();
    const keys = new Set<(key: string) => void>();
    const controller = new AbortController();
    const screen = {
      size: () => ({ columns, rows }),
      onKey: (listener: (key: string) => void) => {
        keys.add(listener);
        return () => keys.delete(listener);
      },
    };
    const exitCode = runCli(
      ['top', '--interval', '20ms', ...args],
      testIo({ stdout, screen, signal: controller.signal }),
    );
    const press = (key: string): void => {
      for (const listener of keys) listener(key);
    };
    return { exitCode, stdout, press, keys, interrupt: () => controller.abort() };
  }

  it('prints once, with rates, if the output is not a terminal', async () => {
    vi.spyOn(performance, 'now').mockImplementation(() => 100 * responses);
    const { exitCode, stdout } = await cli('top', '--interval', '100ms');
    expect([exitCode, responses]).toEqual([exitCodes.ok, 2]);
    const [head, figures, more, empty, header, row, ...rest] = stdout.split('\n');
    expect([head, empty, rest]).toEqual(['leader a in term 3; 1 of 1 members answer', '', ['']]);
    const [, perSecond] = /^writes\/s (\d+) {2}revision \d+ {2}instances 42 /.exec(figures ?? '') ?? [];
    // 1,000 in 100 ms.
    expect(perSecond).toBe('10000');
    expect(more).toBe('sessions 0  leases 0  watches 0  session streams 0');
    expect([header?.split(/ {2,}/)[2], row?.split(/ {2,}/).slice(0, 4)]).toEqual([
      'APPLIED/S',
      ['a', 'leader', '0', '0'],
    ]);
  });

  it('exits with 5 if no leader responds', async () => {
    const { exitCode, stderr } = await cli('top', '--interval', '10ms', '--server', await deadAddress());
    expect([exitCode, stderr]).toEqual([exitCodes.unavailable, expect.stringContaining('no member answers at')]);
  });

  it.each(['q', 'Q', '\u0003'])('redraws until %j is pressed, and restores the terminal', async (key) => {
    const run = onScreen(200, 50);
    await until(() => responses > 3, 'it is drawn several times');
    run.press('x');
    run.press(key);
    expect([await run.exitCode, run.keys.size]).toEqual([exitCodes.ok, 0]);
    const { text } = run.stdout;
    expect(text.startsWith('\u001b[?1049h\u001b[?25l')).toBe(true);
    expect(text.endsWith('\u001b[?25h\u001b[?1049l')).toBe(true);
    const frames = text.split('\u001b[H').slice(2);
    expect(frames.length).toBeGreaterThan(2);
    expect(frames[0]).toContain('writes/s - ');
    expect(frames[1]).toMatch(/writes\/s [1-9]/);
    expect(frames[1]).toContain('press q to quit');
  });

  it('exits on SIGTERM, even while a member hangs', async () => {
    const timeout = holdTimers(clientLimits.attemptTimeoutMs);
    const hanging = await FakeMember.start({ unary: () => 'hang' });
    try {
      const run = onScreen(80, 24, '--server', hanging.address);
      await until(() => hanging.seen.length > 0, 'it is asked');
      expect(timeout.pendingCount).toBe(1);
      run.interrupt();
      expect(await run.exitCode).toBe(exitCodes.ok);
    } finally {
      hanging.kill();
    }
  });

  it('clips its output to the screen', async () => {
    const run = onScreen(10, 4);
    await until(() => responses > 2, 'it is drawn');
    run.press('q');
    await run.exitCode;
    const [, frame = ''] = run.stdout.text.split('\u001b[H').slice(1);
    const lines = frame.split('\r\n').slice(0, -1);
    expect(lines.map((line) => line.replace('\u001b[K', ''))).toEqual(['leader a i', 'writes/s -', 'sessions 0']);
  });

  it('prints JSON once, even on a terminal', async () => {
    const run = onScreen(80, 24, '--output', 'json');
    expect(await run.exitCode).toBe(exitCodes.ok);
    expect(JSON.parse(run.stdout.text)).toMatchObject({ schema: 'rollcall.top.v1', leader: 'a', instances: 42 });
  });
});
