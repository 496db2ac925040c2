import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { RunHarness } from './run-harness.ts';

let h: RunHarness;

beforeEach(async () => {
  h = await RunHarness.start();
});

afterEach(() => h.stop());

describe('rollcall lock', () => {
  it('names the holder while it waits, and leaves the queue if it is interrupted', async () => {
    await h.client.lock('report');
    const run = h.cli('lock', 'report', '--', 'server');
    await run.says('waiting for report, held by anonymous');
    expect((await h.client.listLocks({})).locks).toMatchObject([{ waiting: 1 }]);
    run.signal('SIGINT');
    expect([await run.exitCode, h.children]).toEqual([130, []]);
    expect((await h.client.listLocks({})).locks).toMatchObject([{ waiting: 0 }]);
  });

  it('extends the watchdog while it renews the lock, and kills the command before the next holder starts', async () => {
    const run = h.cli('lock', 'report', '--ttl', '5s', '--', 'server');
    await run.says('locked default/report');
    const next = h.client.lock('report');
    for (let i = 0; i < 100; i++) {
      await h.net.elapse(100);
      expect(h.guardDeadlineMs - h.nowMs).toBeGreaterThan(1_000);
    }
    h.net.disconnectLastClient();
    await h.child.exited;
    const killedMs = h.nowMs + (h.child.stopped?.graceMs ?? Infinity);
    await next;
    expect(killedMs).toBeLessThan(h.nowMs);
    expect(h.guardDeadlineMs).toBeLessThanOrEqual(h.nowMs - 500);
    expect(await run.exitCode).toBe(6);
  });
});
