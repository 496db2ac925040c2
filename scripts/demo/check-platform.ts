// `npm start` uses `exec` so that the demo receives signals. Windows has no `exec`, so report a clear error first.
import { isWindows, wslHint } from '../../src/base/system-platform.ts';

if (isWindows()) {
  process.stderr.write(`The demo does not run on Windows: ${wslHint}.\n`);
  process.exitCode = 1;
}
