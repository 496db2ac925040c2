import { afterEach, describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import type { Behaviour, FakeMember as Member } from '../../kit/doubles/fake-member.ts';
import { FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { cli, startCli } from '../../kit/fixtures/run-cli.ts';

async function member(unary: Behaviour['unary']): Promise<Member> {
  const started = await FakeMember.start(unary === undefined ? {} : { unary });
  vi.stubEnv('ROLLCALL_SERVER', started.address);
  return started;
}

afterEach(() => void vi.unstubAllEnvs());

const header = { revision: 9, member: 'a', clusterId: 'c1' };
const main = { name: 'main', protocol: 'http', port: 80 };
const found = [
  { ...main, id: 'web-2', address: '10.0.0.2' },
  { ...main, id: 'web-1', address: '::1' },
];
const { CHECK_FAILURE_REFUSED, CHECK_FAILURE_TIMEOUT } = v1.CheckFailure;
const { INSTANCE_STATUS_DOWN } = v1.InstanceStatus;
const minuteMs = 60_000;

function drainNow() {
  const nowMs = Date.now();
  const times = { timeMs: nowMs - 5 * minuteMs - 1_000, expiresMs: nowMs + 25 * minuteMs + 30_000 };
  return { selector: { id: 'web-3' }, reason: 'new disk', identity: 'token:ops', ...times };
}

/** Four instances, of which two can be called. */
function reports() {
  const spec = (id: string) => ({ service: 'web', id, endpoints: [{ ...main, address: '10.0.0.1' }] });
  const failingSinceMs = Date.now() - 3 * minuteMs - 1_000;
  const checked = (memberId: string, failure = 0) => [{ member: memberId, ageMs: 2_000, failure }];
  const meta = { leaseId: 5 };
  const lease = { ttlMs: 10_000, ageMs: 3_000 };
  return [
    { instance: { spec: { ...spec('web-1'), check: { kind: 1 } }, meta }, callable: true, lease, checks: checked('b') },
    { instance: { spec: spec('web-2') }, callable: true, checks: checked('b', CHECK_FAILURE_TIMEOUT) },
    { instance: { spec: spec('web-3'), meta, condition: { drain: drainNow() } }, lease },
    {
      instance: { spec: spec('web-4'), meta, condition: { failure: CHECK_FAILURE_REFUSED, failingSinceMs } },
      lease,
      checks: checked('c', CHECK_FAILURE_REFUSED),
    },
  ];
}

describe('rollcall resolve', () => {
  it('prints one host:port per line, and sends its options in the request', async () => {
    const a = await member(() => v1.ResolveResponse.encode({ header, known: true, endpoints: found }));
    const options = ['--endpoint', 'main', '--protocol', 'http', '--zone', 'z', '--limit', '2', '--caller', 'me'];
    const filters = ['--tag', 'blue', '--version', '^1'];
    expect(await cli('resolve', 'web', ...options, ...filters, '--stale')).toEqual({
      exitCode: exitCodes.ok,
      stdout: '10.0.0.2:80\n[::1]:80\n',
      stderr: '',
    });
    const request = v1.ResolveRequest.decode(a.seen[0]?.request ?? Buffer.alloc(0));
    expect(request).toMatchObject({ service: 'web', endpoint: 'main', protocol: 'http', zone: 'z', limit: 2 });
    expect(request).toMatchObject({ caller: 'me', filter: { tags: ['blue'], versionRange: '^1', zones: [] } });
  });

  it('rejects --shares if the member sends none', async () => {
    await member(() => v1.ResolveResponse.encode({ header, known: true, endpoints: found }));
    const stderr = expect.stringContaining('member a is too old for --shares');
    expect(await cli('resolve', 'web', '--shares')).toEqual({ exitCode: exitCodes.usage, stdout: '', stderr });
  });

  it('says on standard error that all instances fail their checks', async () => {
    await member(() => v1.ResolveResponse.encode({ header, known: true, endpoints: found, degraded: true }));
    const { exitCode, stderr, stdout } = await cli('resolve', 'web');
    expect([exitCode, stdout]).toEqual([exitCodes.ok, '10.0.0.2:80\n[::1]:80\n']);
    expect(stderr).toBe('all instances of web fail their checks or are missing; see `rollcall explain web`\n');
  });

  it('points out a version that no range can match', async () => {
    const instances = [{ instance: { spec: { service: 'web', id: 'web-1', version: 'v1.1' } } }];
    await member((method) =>
      method === 'resolve'
        ? v1.ResolveResponse.encode({ header, known: true })
        : v1.ExplainResponse.encode({ header, known: true, instances }),
    );
    const { stderr } = await cli('resolve', 'web', '--version-range', '^1');
    expect(stderr).toContain('matches what you ask for; no range finds version v1.1 of web-1: write three numbers');
  });

  const out = reports().slice(2);
  const down = { instance: { spec: { id: 'web-5', status: INSTANCE_STATUS_DOWN } } };
  it.each([
    ['is unknown', {}, [], /^error: service web is unknown in namespace default\nnext: .+/],
    ['has left', { known: true }, [], /^error: web has no instance any more\nnext: .+`rollcall history web`\n$/],
    [
      'is out',
      { known: true, registered: 3 },
      [...out, down],
      /^error: no instance of web can be called \(1 drained, 1 failing, 1 down\)\nnext: .+`rollcall explain web`\n$/,
    ],
    [
      'has registered no port',
      { known: true },
      [{ instance: { spec: { id: 'a', endpoints: [{ ...main, address: 'a', port: 0 }] } }, callable: true }],
      /^error: web has registered no port to call\nnext: .+`rollcall discover web`\n$/,
    ],
    [
      'does not match',
      { known: true },
      reports(),
      /^error: no instance of web matches what you ask for\nnext: .+`rollcall discover web`\n$/,
    ],
  ])('exits with 3 and the reason if the service %s', async (_, response, instances, told) => {
    await member((method) =>
      method === 'resolve'
        ? v1.ResolveResponse.encode({ header, ...response })
        : v1.ExplainResponse.encode({ header, known: true, instances }),
    );
    const { exitCode, stderr, stdout } = await cli('resolve', 'web');
    expect([exitCode, stdout]).toEqual([exitCodes.notFound, '']);
    expect(stderr).toMatch(told);
  });
});

describe('rollcall explain', () => {
  it('prints the callable count, then why the other instances are excluded', async () => {
    const later = { ...drainNow(), selector: { version: '2 beta' }, reason: '', expiresMs: 0 };
    const drains = [drainNow(), later];
    await member(() => v1.ExplainResponse.encode({ header, known: true, instances: reports(), drains }));
    expect((await cli('explain', 'web')).stdout.split('\n')).toEqual([
      'web: 2 of 4 can be called',
      'ID     CALL  STATUS  CHECKED      LEASE       WHY',
      'web-3  no    up      -            3s of 10s   drained by token:ops 5m ago, ends in 25m: new disk',
      'web-4  no    up      2s ago by c  3s of 10s   check fails for 3m: the port refuses connections',
      'web-1  yes   up      2s ago by b  3s of 10s   -',
      'web-2  yes   up      2s ago by b  persistent  last check of b: no answer in time',
      'web/web-3 is drained; to end it: `rollcall drain web --id web-3 --undo`',
      'version 2 beta of web is drained by token:ops 5m ago; to end it: ' +
        "`rollcall drain web --version '2 beta' --undo`",
      '',
    ]);
  });

  it('says that one of several checks fails', async () => {
    const check = { kind: v1.CheckKind.CHECK_KIND_TCP };
    const instance = { spec: { id: 'a', check, moreChecks: [check] }, condition: { failure: CHECK_FAILURE_REFUSED } };
    await member(() => v1.ExplainResponse.encode({ header, known: true, instances: [{ instance }] }));
    expect((await cli('explain', 'web')).stdout).toMatch(
      /one of its checks fails for \S+: the port refuses connections$/m,
    );
  });

  it('exits with 3 for an unknown service or instance', async () => {
    await member((_, request) =>
      v1.ExplainResponse.encode({ header, known: v1.ExplainRequest.decode(request).service === 'web' }),
    );
    const unknown = await cli('explain', 'wbe');
    expect([unknown.exitCode, unknown.stdout]).toEqual([exitCodes.notFound, '']);
    const absent = await cli('explain', 'web', '--id', 'web-9');
    // Other instances may be there.
    expect([absent.exitCode, absent.stdout]).toEqual([exitCodes.notFound, '']);
    expect(absent.stderr).toContain('error: web/web-9 is not registered\n');
  });
});

describe('rollcall drain', () => {
  const watcher = { member: 'b', identity: 'token:shop', origin: '10.0.0.9:4711', acknowledgedRevision: 8 };

  /** A member whose watchers lag for this many polls. */
  function draining(behind: number): Promise<Member> {
    let asked = 0;
    return member((method) => {
      if (method === 'drain') return v1.DrainResponse.encode({ header, instances: 1 });
      if (method === 'resolve') return v1.ResolveResponse.encode({ header, known: true, registered: 4, callable: 3 });
      if (method === 'undrain') return v1.UndrainResponse.encode({ header, existed: behind > 0 });
      if (method === 'discover') return v1.DiscoverResponse.encode({ header });
      if (method === 'getMap') return v1.GetMapResponse.encode({ header });
      // The request after the last poll lists all watchers.
      const watchers = asked++ === behind ? [] : [watcher];
      return v1.ListWatchersResponse.encode({ header, watchers, recentCallersComplete: true });
    });
  }

  it.each([
    [['--id', 'web-1'], { id: 'web-1' }, 'web/web-1'],
    [['--version', '1.4.0'], { version: '1.4.0' }, 'version 1.4.0 of web'],
    [['--zone', 'z'], { zone: 'z' }, 'zone z of web'],
    [['--all'], { all: true }, 'all of web'],
  ])('drains the selection %j, with reason and expiry', async (option, selector, covered) => {
    const a = await draining(0);
    expect(await cli('drain', 'web', ...option, '--reason', 'new disk', '--for', '30d')).toEqual({
      exitCode: exitCodes.ok,
      stdout: `drained ${covered}: 1 instance, revision 9\n`,
      stderr: '3 of 4 instances of web can still be called\n',
    });
    const request = v1.DrainRequest.decode(a.seen[1]?.request ?? Buffer.alloc(0));
    expect(request).toMatchObject({ service: 'web', selector, reason: 'new disk', ttlMs: 30 * 86_400_000 });
  });

  it('with --wait returns when every watcher has acknowledged it', async () => {
    const a = await draining(2);
    const { exitCode, stderr } = await cli('drain', 'web', '--id', 'web-1', '--wait', '30s');
    expect(exitCode).toBe(exitCodes.ok);
    expect(stderr).toMatch(/^3 of 4 .+\nevery watcher has acknowledged it \(1 watcher\)\n$/);
    const asked = a.seen.filter(({ method }) => method === 'listWatchers');
    expect(asked.map(({ request }) => v1.ListWatchersRequest.decode(request).behindRevision)).toEqual([9, 9, 9, 0]);
  });

  it('with --wait lists watchers that do not acknowledge in time, and exits with 7', async () => {
    await draining(Number.POSITIVE_INFINITY);
    const { exitCode, stderr } = await cli('drain', 'web', '--id', 'web-1', '--wait', '300ms');
    expect(exitCode).toBe(exitCodes.timeout);
    expect(stderr).toContain(
      'error: not acknowledged by every watcher within 300ms\n' +
        '  token:shop at 10.0.0.9:4711, served by member b\nnext: the drain stays',
    );
  });

  it('with --wait names a member that does not report its watchers', async () => {
    await member((method) =>
      method === 'drain'
        ? v1.DrainResponse.encode({ header, instances: 1 })
        : v1.ListWatchersResponse.encode({ header, silentMembers: ['c'] }),
    );
    const { exitCode, stderr } = await cli('drain', 'web', '--all', '--wait', '300ms');
    expect([exitCode, stderr]).toEqual([exitCodes.timeout, expect.stringContaining('member c, which does not answer')]);
  });

  it('stops waiting on Ctrl-C', async () => {
    const a = await draining(Number.POSITIVE_INFINITY);
    const run = startCli('drain', 'web', '--all', '--wait', '1h');
    await until(() => a.seen.some(({ method }) => method === 'listWatchers'), 'it waits');
    run.interrupt();
    expect(await run.exitCode).toBe(exitCodes.timeout);
    expect(run.stderr()).toContain('error: stopped waiting\n');
  });

  it('with --undo ends the drain, and says if there was none', async () => {
    await draining(1);
    expect((await cli('drain', 'web', '--id', 'web-1', '--undo')).stdout).toBe(
      'ended the drain of web/web-1: revision 9\n',
    );
    await draining(0);
    const none = await cli('drain', 'web', '--id', 'web-1', '--undo');
    expect([none.exitCode, none.stdout]).toEqual([exitCodes.ok, '']);
    expect(none.stderr).toBe(
      'there was no drain of web/web-1; nothing changed\nwarning: no instance of web matches --id web-1\n',
    );
  });

  it.each([
    [[], 'what to drain is missing'],
    [['--id', 'a', '--all'], 'more than one choice'],
    [['--all', '--undo', '--for', '5m'], "'--for <duration>' cannot be used with option '--undo'"],
    [['--all', '--undo', '--wait', '5m'], "'--wait <duration>' cannot be used with option '--undo'"],
  ])('rejects %j', async (options, told) => {
    const { exitCode, stderr } = await cli('drain', 'web', ...options);
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining(told)]);
  });
});
