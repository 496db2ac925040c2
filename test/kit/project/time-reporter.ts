import { appendFileSync } from 'node:fs';
import type { Reporter, TestModule } from 'vitest/node';

/** Appends the seconds and the path of each test file to the file `ROLLCALL_TIMES`, which `.ci/steps.sh` prints. */
export default class TimeReporter implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    const file = process.env['ROLLCALL_TIMES'];
    // A file may start its cluster while it is loaded.
    const { collectDuration, duration } = module.diagnostic();
    if (file) appendFileSync(file, `${Math.round((collectDuration + duration) / 1_000)} ${module.relativeModuleId}\n`);
  }
}
