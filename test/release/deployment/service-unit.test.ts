import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText } from '../../kit/project/project.ts';

const units = ['rollcall.service', 'rollcall-agent.service', 'rollcall-notify@.service'];

it.for(units)('systemd accepts every line of %s', (unit, context) => {
  if (spawnSync('systemd-analyze', ['--version']).status !== 0) context.skip('needs systemd-analyze, of systemd');
  const text = readText(`cluster-configs/${unit}`);
  expect(text).toContain('ExecStart=rollcall ');
  // It looks whether the program is there.
  const file = new Scratch().write(unit, text.replace('ExecStart=rollcall', `ExecStart=${process.execPath}`));
  const { status, stdout, stderr } = spawnSync('systemd-analyze', ['verify', file], { encoding: 'utf8' });
  expect([status, stdout, stderr]).toEqual([0, '', '']);
});

it('the unit gives a member more processor time than other services get', () => {
  // 100 is the weight of a service that names none. LimitNICE only helps against threads of the same service.
  expect(readText('cluster-configs/rollcall.service')).toMatch(/^CPUWeight=1000$/m);
});

it('systemd keeps restarting a member whose disk is full or whose port is in use', () => {
  expect(readText('cluster-configs/rollcall.service')).toMatch(/^StartLimitIntervalSec=0$/m);
});

it('each notifier has its own state, in a directory that it may write', () => {
  const text = readText('cluster-configs/rollcall-notify@.service');
  expect(text).toMatch(/^StateDirectory=(\S+%i)$.*^ExecStart=rollcall notify --state %S\/\1 \$OPTIONS$/ms);
});
