// A child process that locks the given directory, prints the outcome, and holds the lock until it is killed.
import { setInterval } from 'node:timers';
import { lockDirectory } from '../../../src/core/storage/directory/directory-lock.ts';

lockDirectory(process.argv[2] ?? '').then(
  () => process.stdout.write('locked\n'),
  (error: unknown) => process.stdout.write(`${String(error)}\n`),
);
setInterval(() => undefined, 1_000);
