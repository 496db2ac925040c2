import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** The cluster and credentials that `rollcall login` saved. */
export interface StoredLogin {
  readonly servers: readonly string[];
  /** File paths; absent: taken from the environment. */
  readonly tls?: ClientTls;
  readonly tokenFile: string;
}

type Environment = Readonly<Record<string, string | undefined>>;

function folderOf({ XDG_CONFIG_HOME: configured = '', HOME }: Environment): string {
  if (configured !== '') return join(configured, 'rollcall');
  try {
    return join(HOME ?? homedir(), '.config', 'rollcall');
  } catch {
    throw new CliError(exitCodes.usage, 'this user has no home directory for a login', 'set HOME or XDG_CONFIG_HOME');
  }
}

/** Returns undefined if there is no login or it is unreadable: the user then counts as logged out. */
export function readLogin(environment: Environment): StoredLogin | undefined {
  try {
    const login = JSON.parse(readFileSync(join(folderOf(environment), 'login.json'), 'utf8')) as StoredLogin;
    return Array.isArray(login.servers) && typeof login.tokenFile === 'string' ? login : undefined;
  } catch {
    return undefined;
  }
}

/** Only the user can read the files. Returns the folder. */
export function storeLogin(environment: Environment, token: string, login: Omit<StoredLogin, 'tokenFile'>): string {
  const folder = folderOf(environment);
  const tokenFile = join(folder, 'token');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  for (const [path, text] of [
    [tokenFile, `${token}\n`],
    [join(folder, 'login.json'), `${JSON.stringify({ ...login, tokenFile }, undefined, 2)}\n`],
  ] as const) {
    writeFileSync(`${path}.new`, text, { mode: 0o600 });
    // An older file may have other permissions.
    chmodSync(`${path}.new`, 0o600);
    renameSync(`${path}.new`, path);
  }
  return folder;
}

/** Returns false if there was no login. */
export function removeLogin(environment: Environment): boolean {
  const folder = folderOf(environment);
  const existed = readLogin(environment) !== undefined;
  for (const name of ['login.json', 'token']) rmSync(join(folder, name), { force: true });
  return existed;
}
