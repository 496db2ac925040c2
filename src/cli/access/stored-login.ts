// The files of `rollcall login`, below ~/.config/rollcall:
//
//   current-context       the name of the current context; absent: `default`
//   contexts/NAME/        everything of one context
//   login.json, token     these two files of the context `default`, where released programs and scripts read them
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** The context of a login without a name. */
export const defaultContext = 'default';

/** What the user chooses at login. */
export interface LoginSettings {
  readonly servers: readonly string[];
  /** File paths. */
  readonly tls?: ClientTls | undefined;
  /** The namespace of commands that name none. */
  readonly namespace?: string | undefined;
}

/** The content of login.json. */
interface LoginFile extends LoginSettings {
  /** Absent: the login has no token. Write a renewed token here. */
  readonly tokenFile?: string | undefined;
  /**
   * A link to `tokenFile`, which a login at another cluster removes. Running programs reread their token, and must not
   * send the token of that cluster to theirs.
   */
  readonly tokenLink?: string | undefined;
}

/** A context: the cluster and credentials that `rollcall login` saved under a name. */
export interface StoredLogin extends LoginFile {
  readonly name: string;
  /** For further files. Logout and each new login clear it. Missing if a released version stored the login. */
  readonly folder: string;
}

type Environment = Readonly<Record<string, string | undefined>>;

export function isContextName(name: string): boolean {
  return /^[A-Za-z0-9][\w.@-]{0,62}$/.test(name);
}

/** Whether two lists of addresses have a member in common. */
export function isSameCluster(one: readonly string[], other: readonly string[]): boolean {
  return one.some((address) => other.includes(address));
}

function rootOf({ XDG_CONFIG_HOME: configured = '', HOME }: Environment): string {
  if (configured !== '') return join(configured, 'rollcall');
  try {
    return join(HOME ?? homedir(), '.config', 'rollcall');
  } catch {
    throw new CliError(exitCodes.usage, 'this user has no home directory for a login', 'set HOME or XDG_CONFIG_HOME');
  }
}

function pathsOf(environment: Environment, name: string): Readonly<Record<'folder' | 'login' | 'token', string>> {
  const root = rootOf(environment);
  const folder = join(root, 'contexts', name);
  const home = name === defaultContext ? root : folder;
  return { folder, login: join(home, 'login.json'), token: join(home, 'token') };
}

/** The context of commands that choose none. It may have been logged out. */
export function currentContext(environment: Environment): string {
  try {
    return readFileSync(join(rootOf(environment), 'current-context'), 'utf8').trim() || defaultContext;
  } catch {
    return defaultContext;
  }
}

export function setCurrentContext(environment: Environment, name: string): void {
  const file = join(rootOf(environment), 'current-context');
  if (name === defaultContext) rmSync(file, { force: true });
  else writePrivately(file, `${name}\n`);
}

/** Returns undefined if there is no such login or it is unreadable: the user then counts as logged out. */
export function readLogin(environment: Environment, name: string): StoredLogin | undefined {
  if (!isContextName(name)) return undefined;
  try {
    const { folder, login, token } = pathsOf(environment, name);
    const stored = JSON.parse(readFileSync(login, 'utf8')) as LoginFile;
    if (!Array.isArray(stored.servers)) return undefined;
    // The folder may have been moved, or mounted into a container.
    const isOwn = stored.tokenFile?.endsWith(token.slice(dirname(rootOf(environment)).length)) === true;
    const tokenLink = stored.tokenLink && join(folder, basename(stored.tokenLink));
    return { ...stored, ...(isOwn && { tokenFile: token, tokenLink }), name, folder };
  } catch {
    return undefined;
  }
}

/** Also the names of unreadable logins. */
export function contextNames(environment: Environment): readonly string[] {
  try {
    const names = readdirSync(join(rootOf(environment), 'contexts')).filter(isContextName);
    return [...new Set([defaultContext, ...names])].sort();
  } catch {
    return [defaultContext];
  }
}

/** By name. */
export function readLogins(environment: Environment): readonly StoredLogin[] {
  return contextNames(environment).flatMap((name) => readLogin(environment, name) ?? []);
}

/** Replaces the login of this name. Only the user can read the files. */
export function storeLogin(
  environment: Environment,
  name: string,
  token: string | undefined,
  settings: LoginSettings,
): StoredLogin {
  const { folder, login, token: tokenFile } = pathsOf(environment, name);
  const former = readLogin(environment, name);
  const staysThere = token !== undefined && former !== undefined && isSameCluster(former.servers, settings.servers);
  const keptLink = staysThere ? former.tokenLink : undefined;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const kept = [login, tokenFile, keptLink ?? ''].map((path) => basename(path));
  for (const entry of readdirSync(folder)) {
    if (!kept.includes(entry)) rmSync(join(folder, entry), { recursive: true, force: true });
  }
  let file: LoginFile = settings;
  if (token === undefined) {
    rmSync(tokenFile, { force: true });
  } else {
    writePrivately(tokenFile, `${token}\n`);
    const tokenLink = keptLink ?? join(folder, `token-${crypto.randomUUID().slice(0, 8)}`);
    rmSync(tokenLink, { force: true });
    file = { ...settings, tokenFile: linkOrMove(tokenFile, tokenLink), tokenLink };
  }
  writeLoginFile(login, file);
  return { ...file, name, folder };
}

/** Returns where the file is now. Windows allows symbolic links only to administrators and in Developer Mode. */
function linkOrMove(file: string, link: string): string {
  try {
    symlinkSync(relative(dirname(link), file), link);
    return file;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
    renameSync(file, link);
    return link;
  }
}

export function setNamespace(environment: Environment, login: StoredLogin, namespace: string): void {
  const { name, folder: _, ...file } = login;
  writeLoginFile(pathsOf(environment, name).login, { ...file, namespace });
}

/** Returns false if there was no login. */
export function removeLogin(environment: Environment, name: string): boolean {
  if (!isContextName(name)) return false;
  const existed = readLogin(environment, name) !== undefined;
  const { login, token, folder } = pathsOf(environment, name);
  for (const path of [login, token, folder]) rmSync(path, { recursive: true, force: true });
  return existed;
}

function writeLoginFile(path: string, file: LoginFile): void {
  writePrivately(path, `${JSON.stringify(file, undefined, 2)}\n`);
}

export function writePrivately(path: string, text: string): void {
  const draft = `${path}.${process.pid}.new`;
  writeFileSync(draft, text, { mode: 0o600 });
  // An older file may have other permissions.
  chmodSync(draft, 0o600);
  renameSync(draft, path);
}
