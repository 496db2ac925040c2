import { expect, it } from 'vitest';
import { FleetProcess } from '../../../../scripts/demo/fleet-process.ts';
import { busyText, nextText } from '../../../../scripts/demo/machine.ts';
import { FakeMember, v1 } from '../../../kit/doubles/fake-member.ts';
import { cleanUp } from '../../../kit/fixtures/cleanup.ts';
import { until } from '../../../kit/fixtures/waiting.ts';

it('reports a busy machine when the load is high, with advice', () => {
  expect([busyText(1, 2), busyText(4, 2), busyText(9, 16)]).toEqual([undefined, undefined, undefined]);
  expect(busyText(10.24, 2)).toBe('the machine is busy (load 10.2 on 2 cores)');
  expect(nextText(busyText(10.24, 2))).toMatch(/^next: the machine is busy .+; end other work on it, then start it/);
  expect(nextText(undefined)).toMatch(/^next: look for the cause in the logs/);
});

it('a fleet process waits for slow members', async () => {
  let startMs: number | undefined;
  const member = await FakeMember.start({
    unary: () => {
      startMs ??= performance.now();
      if (performance.now() - startMs < 4_500) return { reason: 'NO_LEADER', retryAfterMs: 100 };
      return v1.RegisterResponse.encode({ header: { revision: 9, member: 'a' }, incarnation: 9, leaseId: 3 });
    },
  });
  const options = { service: 'greeter', id: 'greeter-1', servers: [member.address], ttlMs: 3_000 };
  const service = new FleetProcess({ ...options, onExit: () => undefined });
  cleanUp(() => service.end('SIGKILL'));
  await until(() => service.incarnation > 0 || service.failure !== '', 'an answer');
  expect([service.incarnation, service.failure]).toEqual([9, '']);
  // It may be killed before its first renewal.
  expect(service.renewedAtMs).toBeGreaterThan(0);
});

it.each([
  ['fails if its lease ends early', 3_600_000, /^its lease ended \d+ ms early$/],
  ['only registers again if its time to live had passed', 1, /^$/],
])('a process of the fleet %s', async (_title, ttlMs, failure) => {
  let incarnation = 0;
  const results = [{ leaseId: 1, status: v1.KeepAliveStatus.KEEP_ALIVE_STATUS_UNKNOWN }];
  const member = await FakeMember.start({
    unary: () => v1.RegisterResponse.encode({ header: { member: 'a' }, incarnation: ++incarnation, leaseId: 1 }),
    keepAlive: (stream) =>
      stream.once('data', () => stream.write(Buffer.from(v1.KeepAliveResponse.encode({ results }).finish()))),
  });
  const options = { service: 'greeter', id: 'greeter-1', servers: [member.address], ttlMs };
  const service = new FleetProcess({ ...options, onExit: () => undefined });
  cleanUp(() => service.end('SIGKILL'));
  await until(() => service.incarnation > 1 || service.failure !== '', 'the end of the lease');
  expect(service.failure).toMatch(failure);
});
