import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const options = { recursive: true, force: true, maxRetries: 10 };

/** Directories to remove on exit: a test runner may end the process before all registries are stopped. */
const left = new Set<string>();
process.once('exit', () => {
  for (const path of left) rmSync(path, options);
});

export async function makeTemporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'rollcall-testkit-'));
  left.add(path);
  return path;
}

export async function removeTemporaryDirectory(path: string): Promise<void> {
  await rm(path, options);
  left.delete(path);
}
