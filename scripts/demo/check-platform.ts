// Runs before `npm start`, whose `exec` lets signals reach the demo, but would fail on Windows without saying why.
import { isWindows, wslHint } from '../../src/base/system-platform.ts';

if (isWindows()) {
  process.stderr.write(`The demo does not run on Windows: ${wslHint}.\n`);
  process.exitCode = 1;
}
