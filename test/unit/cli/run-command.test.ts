import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { RunHarness } from './run-harness.ts';

let h: RunHarness;

beforeEach(async () => {
  h = await RunHarness.start();
});

afterEach(() => h.stop());

const service = 'web';
const check = ['--check', 'tcp://127.0.0.1:1'];

describe('starting a command with rollcall run', () => {
  beforeEach(() => {
    h.onStart = (child) => (child.healthy = false);
  });

  it('waits until it listens, then keeps it registered beyond its TTL', async () => {
    const run = h.run(['--ttl', '3s']);
    await run.says('not registered yet, because server is not ready');
    expect(await h.instance()).toBeUndefined();
    h.child.healthy = true;
    await run.says('registered web/web-1: incarnation');
    const incarnation = (await h.instance())?.incarnation;
    await h.net.elapse(10_000);
    expect(await h.instance()).toMatchObject({ incarnation });
  });

  it('checks often for five seconds, then at the check interval', async () => {
    h.run([...check, '--check-interval', '30s']);
    await h.net.elapse(41_000);
    const times = h.checkTimes.map((ms) => ms - (h.checkTimes[0] ?? 0)).filter((ms) => ms > 0);
    // The check at 10 s supplies the reason for the "not ready" message.
    expect(times).toEqual([...Array.from({ length: 25 }, (_, i) => 200 * (i + 1)), 10_000, 40_000]);
  });
});

describe('stopping a command with rollcall run', () => {
  it('signals it only after every watcher has acknowledged the drain', async () => {
    const run = await h.registered(['--drain-timeout', '1m']);
    const watch = h.client.watch({ service });
    await watch.next();
    run.signal('SIGTERM');
    expect((await watch.next()).value?.events).toMatchObject([{ instance: { status: 'draining' } }]);
    await h.net.elapse(10_000);
    expect(h.child.running).toBe(true);
    // Requesting the next batch acknowledges the previous one.
    expect((await watch.next()).value?.events).toMatchObject([{ kind: 'delete' }]);
    expect(await run.exitCode).toBe(143);
    expect(run.stderr).not.toContain('acknowledged');
  });

  it('names a watcher that does not acknowledge in time, and signals the command', async () => {
    const run = await h.registered(['--drain-timeout', '500ms']);
    await h.client.watch({ service }).next();
    run.signal('SIGTERM');
    expect(await run.exitCode).toBe(143);
    expect(run.stderr).toMatch(/anonymous at \S+, served by member a has not acknowledged within 500ms that web\//);
  });

  it('waits for watchers even if it may not list them', async () => {
    const denied = new ClientError('PERMISSION_DENIED', 'PERMISSION_DENIED', '');
    vi.spyOn(RollcallClient.prototype, 'listWatchers').mockRejectedValue(denied);
    const run = await h.registered();
    await h.client.watch({ service }).next();
    run.signal('SIGTERM');
    await h.net.elapse(4_000);
    expect(h.child.running).toBe(true);
    expect(await run.exitCode).toBe(143);
    expect(run.stderr).toContain('a watcher has not acknowledged within 5s');
  });

  it('stops waiting when the command exits', async () => {
    const run = await h.registered(['--drain-timeout', '1m']);
    await h.client.watch({ service }).next();
    run.signal('SIGTERM');
    await h.net.elapse(2_000);
    h.child.exit(0);
    await h.net.elapse(300);
    expect([await h.instance(), await run.exitCode]).toEqual([undefined, 0]);
  });

  it('lets it serve for one more second if nobody watches', async () => {
    const run = await h.registered();
    run.signal('SIGTERM');
    await h.net.elapse(1_000);
    expect(h.child.running).toBe(true);
    await h.net.elapse(200);
    expect(h.child.running).toBe(false);
  });

  it('deregisters it at once with --no-drain', async () => {
    const run = await h.registered(['--no-drain']);
    const watch = h.client.watch({ service });
    await watch.next();
    run.signal('SIGTERM');
    expect((await watch.next()).value?.events).toMatchObject([{ kind: 'delete' }]);
    expect(await run.exitCode).toBe(143);
  });
});

describe('rollcall run without a registry', () => {
  it('keeps the command running, reports each outage once, and does not delay the stop', async () => {
    h.cluster.kill('a');
    const run = h.run();
    const outages = (): number | undefined => run.stderr.match(/the registry does not answer/g)?.length;
    await h.net.elapse(15_000);
    expect([h.child.running, outages()]).toEqual([true, 1]);
    await h.cluster.startMember('a');
    await run.says('registered');
    await run.says('the registry answers again');
    h.cluster.kill('a');
    await h.net.elapse(5_000);
    expect([h.child.running, outages()]).toEqual([true, 2]);
    const startMs = h.nowMs;
    run.signal('SIGTERM');
    expect(await run.exitCode).toBe(143);
    expect(h.nowMs - startMs).toBeLessThan(3_100);
    expect(run.stderr).toMatch(/could not confirm the deregistration \(.+\); web\/web-1 expires within 10s\n$/);
  });
});

describe('the instance of rollcall run', () => {
  async function takeOver(): Promise<number> {
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 2 }];
    const instance = { service, id: 'web-1', endpoints };
    return (await h.client.register({ instance, lifetime: { persistent: true } })).incarnation;
  }

  it('is left to another process that takes its id', async () => {
    const run = await h.registered();
    const incarnation = await takeOver();
    await run.says(`is no longer registered: another process registered its id as incarnation ${incarnation}`);
    expect(h.child.running).toBe(true);
    run.signal('SIGTERM');
    expect(await run.exitCode).toBe(143);
    expect(await h.instance()).toMatchObject({ incarnation });
  });

  it('stops with exit code 6 after a takeover, with --exit-when-superseded', async () => {
    const run = await h.registered(['--exit-when-superseded', '--output', 'json']);
    await takeOver();
    expect([await run.exitCode, h.child.stopped?.signal]).toEqual([6, 'SIGTERM']);
    const error: unknown = JSON.parse(run.stderr.trimEnd().split('\n').at(-1) ?? '');
    expect(error).toMatchObject({ schema: 'rollcall.error.v1', reason: 'SUPERSEDED', exitCode: 6 });
  });

  it('is not replaced by a second run that finds the port in use', async () => {
    const first = await h.registered();
    h.onStart = (child) => (child.healthy = false);
    const second = h.run();
    await h.net.elapse(60_000);
    h.child.exit(98);
    expect(await second.exitCode).toBe(98);
    expect(second.stderr).toContain(' is left as it was: server exited with 98, and another process answers at ');
    expect(first.stderr + second.stderr).not.toMatch(/took over|no longer registered/);
  });

  it('starts no command at a port in use, where the system does not show whose it is', async () => {
    await h.registered();
    h.showsSockets = false;
    const second = h.run();
    expect([await second.exitCode, h.children.length]).toEqual([1, 1]);
    expect(second.stderr).toContain('127.0.0.1:1 answers before server is started');
  });

  it('is registered again after a second run has taken its id and failed', async () => {
    const first = await h.registered();
    const second = h.run();
    await second.says('took over');
    h.child.exit(1);
    expect(await second.exitCode).toBe(1);
    await h.net.elapse(1_000);
    expect(await h.instance()).toBeDefined();
    expect(first.stderr).toMatch(/is no longer registered: .+\n.*registered web\/web-1: incarnation \d+\n$/);
  });

  it('stays deregistered if another client removes it, while the command keeps running', async () => {
    const run = await h.registered();
    await h.client.deregister({ service, id: 'web-1' });
    await run.says('another client deregistered it');
    await h.net.elapse(5_000);
    expect([h.child.running, await h.instance()]).toEqual([true, undefined]);
  });

  it('stops if the members reject its registration', async () => {
    const run = h.run(['--meta', `k=${'x'.repeat(9_000)}`]);
    expect([await run.exitCode, h.child.running]).toEqual([2, false]);
    expect(run.stderr).toMatch(/^error: .*metadata.*\nnext: /);
  });
});
