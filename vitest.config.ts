import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { setExtraAuthoritiesAside } from './test/kit/project/downloads.ts';
import { effort } from './test/kit/project/effort.ts';

setExtraAuthoritiesAside();

function folder(name: string, options: TestProjectInlineConfiguration['test']): TestProjectInlineConfiguration {
  return { extends: true, test: { name, include: [`test/${name}/**/*.test.ts`], ...options } };
}

export default defineConfig({
  test: {
    pool: 'forks',
    // On two cores: tests of processes wait for two fifths of their time.
    maxWorkers: 3,
    // The slowest that say nothing themselves take 10 s.
    testTimeout: effort === 'long' ? 3_600_000 : 120_000,
    hookTimeout: 120_000,
    // The default of 1 s would assert a time.
    expect: { poll: { timeout: 30_000 } },
    teardownTimeout: 5_000,
    reporters: ['default', './test/kit/project/skip-reporter.ts'],
    // A forgotten `.only` or a skipped file must never look like a pass.
    allowOnly: false,
    passWithNoTests: false,
    restoreMocks: true,
    projects: [
      // Not isolated: loading the same modules for each file takes longer than most tests.
      folder('unit', { isolate: false }),
      folder('integration', { isolate: false }),
      folder('e2e', { globalSetup: ['test/kit/processes/shared-cluster.ts'] }),
      folder('release', { globalSetup: ['test/kit/processes/build.ts'] }),
    ],
  },
});
