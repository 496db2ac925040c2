import type { Reporter, TestCase, TestModule, TestSuite } from 'vitest/node';

type Skipped = { readonly name: string; readonly reason: string };

/**
 * Says at the end of a run how many tests were skipped, which, and why; with `CI=true` (or `1`) any skipped test
 * fails the run. A test skips itself with a reason: `context.skip('needs docker')`. It also names the tests that
 * failed, and why, for those who see only the end of a log.
 */
export default class SkipReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    for (const { children, relativeModuleId } of modules) {
      for (const test of children.allTests('failed')) {
        const [error] = test.result().errors ?? [];
        // Despite its type, `actual` may be any value.
        const texts = [error?.message, error?.actual].filter((text) => typeof text === 'string');
        const cause = texts.map((text) => text.slice(0, 400).replace(/\s+/g, ' ')).join(' ');
        process.stderr.write(`FAILED: ${relativeModuleId} > ${test.fullName}\n  ${cause}\n`);
      }
    }
    const skipped = modules.flatMap((module) => skippedTests(module));
    if (skipped.length === 0) return;
    const lines = skipped.map(({ name, reason }) => `  - ${name}: ${reason}`);
    process.stderr.write(`\nSKIPPED: ${skipped.length} test(s) did not run\n${lines.join('\n')}\n`);
    const ci = process.env['CI'] ?? '';
    if (ci !== '' && ci !== '0' && ci !== 'false') {
      process.stderr.write('CI is set: a skipped test fails the run\n');
      process.exitCode = 1;
    }
  }
}

function skippedTests(module: TestModule): Skipped[] {
  const skipped: Skipped[] = [];
  for (const test of module.children.allTests('skipped')) {
    skipped.push({ name: `${module.relativeModuleId} > ${test.fullName}`, reason: reasonOf(test) });
  }
  return skipped;
}

function reasonOf(test: TestCase): string {
  const result = test.result();
  const note = result.state === 'skipped' ? result.note : undefined;
  if (note !== undefined && note !== '') return note;
  return test.options.mode === 'todo' ? 'not written yet' : (failureOf(test.parent) ?? 'no reason given');
}

/** vitest skips the tests whose `beforeAll` has failed. Its own report may lie far above the end of a log. */
function failureOf(suite: TestSuite | TestModule): string | undefined {
  const [error] = suite.errors();
  if (error !== undefined) return `its suite failed: ${error.message.slice(0, 1_000)}`;
  return suite.type === 'module' ? undefined : failureOf(suite.parent);
}
