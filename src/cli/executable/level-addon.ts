// dlopen needs a file, so the single executable extracts the LevelDB addon to a temporary one.
import { randomUUID } from 'node:crypto';
import { closeSync, constants, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { executableRoot, readPackageFile } from '../../base/system-files.ts';

/** Linux's O_TMPFILE, for which Node has no constant. */
const withoutName = constants.O_DIRECTORY | 0o20000000;

/** Tells later threads the name under which the library is loaded. */
const loadedAs = 'rollcall-level-addon';

function opened(path: string): unknown {
  const addon = { exports: {} };
  process.dlopen(addon, path);
  setEnvironmentData(loadedAs, path);
  return addon.exports;
}

/** Uses an anonymous file, so nothing is left behind however the process ends. */
function loadUnnamed(folder: string, library: Buffer): unknown {
  const descriptor = openSync(folder, constants.O_RDWR | withoutName, 0o600);
  try {
    writeFileSync(descriptor, library);
    return opened(`/proc/self/fd/${descriptor}`);
  } finally {
    closeSync(descriptor);
  }
}

/** Fallback for systems without /proc, and file systems without O_TMPFILE. */
function loadNamed(folder: string, library: Buffer): unknown {
  const file = join(folder, `.rollcall-${randomUUID()}.node`);
  try {
    writeFileSync(file, library, { flag: 'wx', mode: 0o600 });
    return opened(file);
  } finally {
    rmSync(file, { force: true });
  }
}

/** @throws Error that says what to do. */
export function loadLevelAddon(): unknown {
  // dlopen finds a loaded library by name even after the file is gone. A second copy would be unloaded when its thread
  // exits, while LevelDB's background thread is still running.
  const loaded: unknown = getEnvironmentData(loadedAs);
  if (typeof loaded === 'string') return opened(loaded);
  const library = readPackageFile(`${executableRoot}level.node`);
  // Hardened machines mount the first three with noexec.
  const folders = [tmpdir(), '/dev/shm', '/var/tmp', process.cwd(), dirname(process.execPath)];
  let first: unknown;
  for (const load of [loadUnnamed, loadNamed]) {
    for (const folder of folders) {
      try {
        return load(folder, library);
      } catch (error) {
        first ??= error;
      }
    }
  }
  const next = 'set TMPDIR to a folder that this user may write, and that is not mounted noexec';
  throw new Error(`LevelDB cannot be loaded from ${folders.join(', ')}; ${next}`, { cause: first });
}
