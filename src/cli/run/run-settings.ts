import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { isSettingKey, valuesFor } from '../../domain/settings/releases.ts';
import { isText } from '../config/config-text.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** Values by key name, without the prefix. */
export type Settings = ReadonlyMap<string, Uint8Array>;

/** Linux's size limit for one `NAME=value`. */
const variableBytesMax = 128 * 1024 - 1;

const useFiles = 'use --config-files for long or binary values';

/** A manifest of the written files, so that the next start can remove the files of deleted keys. */
const listName = '.rollcall-files.json';

/** The content of that manifest. */
interface Manifest {
  /** The cluster that the settings come from. */
  readonly clusterId: string;
  readonly files: readonly string[];
}

/** @param instance The id of the instance that gets them. */
export function settingsOf(entries: Iterable<ConfigEntry>, prefix: string, instance: string): Settings {
  const isSetting = (key: string): boolean => isSettingKey(key, prefix) && key !== prefix;
  // Consul keeps folders as empty keys, and an import may have brought them along.
  const isFolder = (key: string, { value }: ConfigEntry): boolean => key.endsWith('/') && value.length === 0;
  const shown = [...valuesFor(entries, instance)].filter(([key, entry]) => isSetting(key) && !isFolder(key, entry));
  return new Map(shown.map(([key, { value }]) => [key.slice(prefix.length), value]));
}

export function isSame(settings: Settings, other: Settings): boolean {
  const isEqual = ([name, value]: [string, Uint8Array]): boolean => {
    const present = other.get(name);
    return present !== undefined && Buffer.compare(present, value) === 0;
  };
  return settings.size === other.size && [...settings].every(isEqual);
}

/**
 * Converts settings to environment variables: `db/url` becomes DB_URL.
 *
 * @param reserved Variables that `run` sets itself.
 * @throws CliError if a key cannot be a variable.
 */
export function variablesOf(settings: Settings, reserved: readonly string[]): Readonly<Record<string, string>> {
  const names = new Map<string, string>();
  const variables: Record<string, string> = {};
  for (const [key, value] of settings) {
    const name = key.toUpperCase().replace(/[^A-Z0-9]/g, '_');
    const other = names.get(name);
    if (other !== undefined) throw wrongKey(key, `and ${other} would both be $${name}`);
    if (/^\d/.test(name)) throw wrongKey(key, 'begins with a digit, which is invalid in a variable name');
    if (reserved.includes(name)) throw wrongKey(key, `would replace $${name}, which this command sets`);
    if (!isText(value)) throw wrongKey(key, 'has a binary value', useFiles);
    if (name.length + 1 + value.length > variableBytesMax) throw wrongKey(key, 'is too long for a variable', useFiles);
    names.set(name, key);
    variables[name] = Buffer.from(value).toString();
  }
  return variables;
}

/**
 * Mirrors the settings into a directory: `db/url` is the file `url` in `db`. Each file is replaced atomically.
 *
 * @throws CliError if a key cannot be a file, or if the directory cannot be written.
 */
export function writeSettings(directory: string, settings: Settings, clusterId: string): void {
  checkNames([...settings.keys()], (name) => name);
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const list = join(directory, listName);
    const note = (files: Iterable<string>): void =>
      replaceFile(list, JSON.stringify({ clusterId, files: [...files] } satisfies Manifest));
    if (!existsSync(list)) note([]);
    // As on macOS by default, and in folders that it shares with containers.
    const ignoresCase = existsSync(join(directory, listName.toUpperCase()));
    if (ignoresCase) checkNames([...settings.keys()], (name) => name.normalize().toLowerCase());
    const gone = manifestIn(directory).files.filter((name) => !settings.has(name));
    // Write the manifest first, so that a crash leaves no untracked files.
    note([...settings.keys(), ...gone]);
    for (const name of gone) remove(directory, name);
    for (const [name, value] of settings) {
      const file = join(directory, name);
      if (existsSync(file) && Buffer.compare(readFileSync(file), value) === 0) continue;
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
      replaceFile(file, value);
    }
    note(settings.keys());
  } catch (error) {
    if (error instanceof CliError) throw error;
    const message = `the settings cannot be written: ${(error as Error).message}`;
    throw new CliError(exitCodes.usage, message, 'choose another directory', { field: 'config-files' });
  }
}

/** The settings that an earlier run has left in a directory, and their cluster. */
export function savedSettings(directory: string): { readonly clusterId: string; readonly settings: Settings } {
  const { clusterId, files } = manifestIn(directory);
  const settings = new Map<string, Uint8Array>();
  for (const name of files) {
    try {
      settings.set(name, readFileSync(join(directory, name)));
    } catch {
      // The manifest is written first, so a crash may have left a name without its file.
    }
  }
  return { clusterId, settings };
}

/** @param fileOf Equal for two names that the file system treats as one. */
function checkNames(names: readonly string[], fileOf: (name: string) => string): void {
  const owners = new Map(names.map((name) => [fileOf(name), name]));
  for (const name of names) {
    if (!isFileName(fileOf(name))) throw wrongKey(name, 'is not a valid file name');
    const owner = owners.get(fileOf(name));
    if (owner !== name) throw wrongKey(name, `and ${owner} would be one file, since the directory ignores case`);
    const blocked = directoriesOf(fileOf(name)).find((each) => owners.has(each));
    if (blocked !== undefined) throw wrongKey(name, `needs a directory, but ${owners.get(blocked)} is a file`);
  }
}

function isFileName(name: string): boolean {
  return !name.split('/').some((part) => ['', '.', '..', listName].includes(part));
}

/** The ancestors of a path: `a/b` and `a` for `a/b/c`. */
function directoriesOf(name: string): string[] {
  const parts = name.split('/').slice(0, -1);
  return parts.map((_, i) => parts.slice(0, parts.length - i).join('/'));
}

function manifestIn(directory: string): Manifest {
  try {
    const read = JSON.parse(readFileSync(join(directory, listName), 'utf8')) as Manifest | string[];
    // Version 0.3.0 wrote only the names.
    const { clusterId, files } = Array.isArray(read) ? { clusterId: '', files: read } : read;
    return { clusterId, files: files.filter(isFileName) };
  } catch {
    // There is no manifest, or this program did not write it.
    return { clusterId: '', files: [] };
  }
}

/** Also removes parent directories that become empty, since a new key may need such a name. */
function remove(directory: string, name: string): void {
  rmSync(join(directory, name), { force: true });
  for (const each of directoriesOf(name)) {
    const path = join(directory, each);
    if (existsSync(path) && readdirSync(path).length === 0) rmdirSync(path);
  }
}

/** Only the owner can read the file, because values may be secret. */
function replaceFile(file: string, content: Uint8Array | string): void {
  writeFileSync(`${file}.new`, content, { mode: 0o600 });
  renameSync(`${file}.new`, file);
}

function wrongKey(key: string, why: string, hint = 'rename the key'): CliError {
  return new CliError(exitCodes.usage, `the key ${key} ${why}`, hint, { field: 'with-config' });
}
