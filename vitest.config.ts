import { defineConfig } from 'vitest/config';
import { setExtraAuthoritiesAside } from './test/kit/project/downloads.ts';
import { effort } from './test/kit/project/effort.ts';

setExtraAuthoritiesAside();

/** Tests that start members or commands as processes. */
const processes = [
  'test/{server,cli,fuzz,remote}/**/*.test.ts',
  'test/client/session-cluster.test.ts',
  'test/docs/*pages.test.ts',
  // It changes the state of its process.
  'test/tracing/client-spans.test.ts',
  'test/testkit/programs.test.ts',
];
/** What takes ten seconds or more, while a quicker test covers the usual case: CI runs it. */
const slow = [
  'test/server/{bad-input,flipped-bits,peer-names,recover,rejoin,rolling-upgrade,rotation,tls}.test.ts',
  'test/client/session-cluster.test.ts',
  'test/cli/rolling-restart.test.ts',
  'test/docs/{release,spring}-pages.test.ts',
  'test/gateway/{foreign,http}-clients.test.ts',
  'test/sync/real-servers.test.ts',
  'test/transport/tls.test.ts',
];
/** Tests of the test kit, of scripts and of the examples. */
const kit = ['test/kit/**/*.test.ts'];
const tools = ['test/{scripts,examples,ui}/**/*.test.ts', ...slow];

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
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: [...processes, ...kit, ...tools],
          // Loading the same modules for each file takes longer than most tests.
          isolate: false,
        },
      },
      { extends: true, test: { name: 'kit', include: kit, isolate: false } },
      {
        extends: true,
        test: {
          name: 'processes',
          include: processes,
          exclude: slow,
          globalSetup: ['test/kit/processes/shared-cluster.ts'],
        },
      },
      {
        extends: true,
        test: { name: 'tools', include: tools, globalSetup: ['test/kit/processes/build.ts'] },
      },
    ],
  },
});
