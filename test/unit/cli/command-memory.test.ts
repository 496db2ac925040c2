import { expect, it } from 'vitest';
import { checkFreeMemory } from '../../../src/cli/snapshot/command-memory.ts';

const mib = 1024 * 1024;
const versions = {
  1: (limit: string, used: number, cached: number): Record<string, string> => ({
    '/proc/self/cgroup': '4:memory:/',
    '/sys/fs/cgroup/memory/memory.limit_in_bytes': limit === 'max' ? '9223372036854771712' : limit,
    '/sys/fs/cgroup/memory/memory.usage_in_bytes': `${used * mib}\n`,
    '/sys/fs/cgroup/memory/memory.stat': `inactive_file ${cached * mib}\ntotal_inactive_file ${cached * mib}\n`,
  }),
  2: (limit: string, used: number, cached: number): Record<string, string> => ({
    '/proc/self/cgroup': '0::/',
    '/sys/fs/cgroup/memory.max': limit,
    '/sys/fs/cgroup/memory.current': `${used * mib}\n`,
    '/sys/fs/cgroup/memory.stat': `file ${cached * mib}\ninactive_file ${cached * mib}\n`,
  }),
};

it.each([1, 2] as const)('rejects a nearly full cgroup of version %i, whose page cache counts as free', (version) => {
  const check = (limit: string, used: number, cached: number) => () =>
    checkFreeMemory((path) => versions[version](limit, used, cached)[path] ?? '');
  const limit = String(512 * mib);
  expect(check(limit, 510, 8)).toThrow(/has 10(?:\.0)? MiB of free memory/);
  expect(check(limit, 481, 0)).toThrow(/needs 32(?:\.0)? MiB/);
  expect(check(limit, 480, 0)).not.toThrow();
  expect(check(limit, 513, 0)).toThrow('free memory');
  expect(check(limit, 512, 100)).not.toThrow();
  expect(check('max', 512, 0)).not.toThrow();
});
