// dlopen needs a file, so the single executable extracts each addon to a temporary one.
import { randomUUID } from 'node:crypto';
import { closeSync, constants, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { executableRoot, readPackageFile } from '../../base/system-files.ts';

/** Linux's O_TMPFILE, for which Node has no constant. */
const withoutName = constants.O_DIRECTORY | 0o20000000;

type AddonName = 'level' | 'koffi';

/** The key under which later threads find the path of a loaded library. */
function loadedAs(name: AddonName): string {
  return `rollcall-${name}-addon`;
}

function opened(name: AddonName, path: string): unknown {
  const addon = { exports: {} };
  process.dlopen(addon, path);
  setEnvironmentData(loadedAs(name), path);
  return addon.exports;
}

/** Uses an anonymous file, so nothing is left behind however the process ends. */
function loadUnnamed(name: AddonName, folder: string, library: Buffer): unknown {
  const descriptor = openSync(folder, constants.O_RDWR | withoutName, 0o600);
  try {
    writeFileSync(descriptor, library);
    // The descriptor stays open: dlopen would mistake another library under the same path for this one.
    return opened(name, `/proc/self/fd/${descriptor}`);
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** Fallback for systems without /proc, and file systems without O_TMPFILE. */
function loadNamed(name: AddonName, folder: string, library: Buffer): unknown {
  const file = join(folder, `.rollcall-${randomUUID()}.node`);
  try {
    writeFileSync(file, library, { flag: 'wx', mode: 0o600 });
    return opened(name, file);
  } finally {
    rmSync(file, { force: true });
  }
}

/** @throws Error that says what to do. */
export function loadAddon(name: AddonName): unknown {
  // dlopen finds a loaded library by name even after the file is gone. A second copy would be unloaded when its thread
  // exits, while LevelDB's background thread is still running.
  const loaded: unknown = getEnvironmentData(loadedAs(name));
  if (typeof loaded === 'string') return opened(name, loaded);
  const library = readPackageFile(`${executableRoot}${name}.node`);
  // Hardened machines mount the first three with noexec.
  const folders = [tmpdir(), '/dev/shm', '/var/tmp', process.cwd(), dirname(process.execPath)];
  let first: unknown;
  for (const load of [loadUnnamed, loadNamed]) {
    for (const folder of folders) {
      try {
        return load(name, folder, library);
      } catch (error) {
        first ??= error;
      }
    }
  }
  const next = 'set TMPDIR to a folder that this user may write, and that is not mounted noexec';
  throw new Error(`${name === 'level' ? 'LevelDB' : 'Koffi'} cannot be loaded from ${folders.join(', ')}; ${next}`, {
    cause: first,
  });
}
