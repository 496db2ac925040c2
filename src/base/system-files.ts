// The files of this package are in its folder, or inside the single executable.
import { readdirSync, readFileSync } from 'node:fs';
import { Pack, packAsset } from './system-pack.ts';

/** The virtual root of the files embedded in the executable. */
export const executableRoot = '/:rollcall:/';

let pack: Pack | undefined;

function ownPack(): Pack {
  const mapped = (): ArrayBuffer => process.getBuiltinModule('node:sea').getRawAsset(packAsset) as ArrayBuffer;
  // Unlike `process.execPath`, this stays the same file when an upgrade replaces it.
  return (pack ??= new Pack(Buffer.from(mapped()), '/proc/self/exe'));
}

export function isInExecutable(path: string): boolean {
  return path.startsWith(executableRoot);
}

/** Do not write into the result: it may be memory of the executable. */
export function readPackageFile(path: string): Buffer {
  return isInExecutable(path) ? ownPack().read(path.slice(executableRoot.length)) : readFileSync(path);
}

export function listPackageFolder(folder: string): string[] {
  if (!isInExecutable(folder)) return readdirSync(folder);
  const prefix = `${folder.slice(executableRoot.length)}/`;
  return ownPack().names.flatMap((name) => (name.startsWith(prefix) ? [name.slice(prefix.length)] : []));
}
