import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { root } from '../../kit/project/project.ts';

it('bench-grpc-calls finds no failed call while servers and members come and go', () => {
  const options = ['--seconds', '12', '--servers', '3', '--callers', '2'];
  const args = ['--import', 'tsx', 'scripts/bench/grpc-calls.ts', ...options];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
  expect({ status, stdout, stderr }).toMatchObject({ status: 0, stdout: expect.stringMatching(/No call failed/) });
});
