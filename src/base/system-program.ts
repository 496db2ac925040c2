import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { executableRoot, isInExecutable, readPackageFile } from './system-files.ts';

const sumBytes = 4;

/** The module wrapper, added at build time: adding it here would make V8 copy the whole source. */
export const programFrame = {
  begin: '(function (exports, require, module, __filename, __dirname) { ',
  end: '\n})',
};

export interface RunningProgram {
  readonly exports: unknown;
  /** The contents for the cache file: V8's code for all functions called so far. */
  cache(): Buffer;
}

/** The path of the code cache that the build writes for `file`. */
export function cacheFileOf(file: string): string {
  return `${file}.cache`;
}

/** Whether a code cache exists that matches this source and this Node version. */
export function hasCache(file: string): boolean {
  return readCache(file, readPackageFile(file)) !== undefined;
}

/**
 * Runs a program of one CommonJS file in `programFrame`. V8 compiles nothing that it finds in the cache file, if that
 * was made for this very source by this Node. Writes nothing.
 */
export function runProgram(file: string): RunningProgram {
  const source = readPackageFile(file);
  const cachedData = readCache(file, source);
  const options = cachedData === undefined ? { filename: file } : { filename: file, cachedData };
  // The build writes only ASCII.
  const script = new Script(source.toString('latin1'), options);
  const body = script.runInThisContext() as (...values: unknown[]) => void;
  const module = { exports: {} };
  body(module.exports, requireOf(file), module, file, dirname(file));
  return {
    exports: module.exports,
    cache: () => {
      const code = script.createCachedData();
      return Buffer.concat([sumOf(source, code), code]);
    },
  };
}

type Packages = Readonly<Record<string, (() => unknown) | undefined>>;
const bundles = new Map<string, Packages>();

/** `require` for a file of this package. The executable has no node_modules, but the bundles of src/cli/executable. */
export function requireOf(file: string): (name: string) => unknown {
  if (!isInExecutable(file)) return createRequire(file);
  return (name) => {
    if (isBuiltin(name)) return process.getBuiltinModule(name);
    const bundle = `${executableRoot}executable/${/^(?:classic-level|@koromix\/)/.test(name) ? 'level' : 'packages'}.cjs`;
    const packages = bundles.get(bundle) ?? (runProgram(bundle).exports as { packages: Packages }).packages;
    bundles.set(bundle, packages);
    const load = packages[name];
    if (load !== undefined) return load();
    throw Object.assign(new Error(`the executable has no package ${name}`), { code: 'MODULE_NOT_FOUND' });
  };
}

function readCache(file: string, source: Buffer): Buffer | undefined {
  let cache: Buffer;
  try {
    cache = readPackageFile(cacheFileOf(file));
  } catch {
    return undefined;
  }
  const code = cache.subarray(sumBytes);
  return sumOf(source, code).equals(cache.subarray(0, sumBytes)) ? code : undefined;
}

/** V8 checks its version, its flags and the source's length, but detects neither edits nor corruption. */
function sumOf(source: Buffer, code: Buffer): Buffer {
  const sum = Buffer.alloc(sumBytes);
  sum.writeUInt32BE(crc32(code, crc32(source, crc32(`${process.version} ${process.platform} ${process.arch}`))));
  return sum;
}
