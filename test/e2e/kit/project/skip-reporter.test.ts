import { spawnSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Scratch } from '../../../kit/fixtures/scratch.ts';
import { root } from '../../../kit/project/project.ts';

const skipping = `
it('runs', () => expect(1).toBe(1));
it('needs more', (context) => context.skip('needs a second machine'));
it.skip('is switched off', () => {});
it.todo('is not written');
`;

describe('SkipReporter', () => {
  function run(test: string, ci: string): { status: number | null; stderr: string } {
    const folder = dirname(new Scratch().write('a.test.ts', test));
    const reporter = join(root, 'test/kit/project/skip-reporter.ts');
    const options = ['--root', folder, '--globals', `--reporter=${reporter}`];
    const { VITEST: _vitest, VITEST_POOL_ID: _pool, VITEST_WORKER_ID: _worker, ...env } = process.env;
    const vitest = join(root, 'node_modules/vitest/vitest.mjs');
    return spawnSync(process.execPath, [vitest, 'run', ...options], {
      cwd: root,
      encoding: 'utf8',
      env: { ...env, CI: ci },
    });
  }

  it('counts skipped tests and says why', () => {
    const { status, stderr } = run(skipping, '');
    expect(stderr).toMatch(/SKIPPED: 3 test\(s\) did not run/);
    expect(stderr).toMatch(/a\.test\.ts > needs more: needs a second machine/);
    expect(stderr).toMatch(/is switched off: no reason given/);
    expect(stderr).toMatch(/is not written: not written yet/);
    expect(status).toBe(0);
  });

  it('fails the run in CI if tests were skipped', () => {
    const { status, stderr } = run(skipping, 'true');
    expect(stderr).toMatch(/a skipped test fails the run/);
    expect(status).toBe(1);
  });

  it('names the failure that kept a test from running', () => {
    const test = "beforeAll(() => { throw new Error('no leader'); }); describe('a', () => it('b', () => {}));";
    expect(run(test, '').stderr).toContain('a > b: its suite failed: no leader');
  });

  it('names each test that failed, and why', () => {
    const { stderr } = run("it.each(['a', 'b', 'c'])('%s', (name) => expect(name).toBe('b'));", '');
    expect(stderr.match(/^FAILED.*/gm)).toEqual(['FAILED: a.test.ts > a', 'FAILED: a.test.ts > c']);
    expect(stderr).toContain("FAILED: a.test.ts > c\n  expected 'c' to be 'b'");
  });

  it('continues after a failure whose actual value is not a string', () => {
    const { stderr } = run("it.each(['a', 'b'])('%s', () => expect(2).toBeLessThan(1));", '');
    expect(stderr).toContain('FAILED: a.test.ts > b\n  expected 2 to be less than 1');
  });

  it('says nothing when all tests ran', () => {
    const { status, stderr } = run("it('runs', () => expect(1).toBe(1));", 'true');
    expect(stderr).not.toMatch(/SKIPPED/);
    expect(status).toBe(0);
  });
});
