// Keeps the token of a company login valid. The folder of its context has a file for that.
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CredentialOrders, Login } from '../../client/admin/credential-orders.ts';
import { ClientError } from '../../client/client-error.ts';
import { RollcallClient } from '../../client/client.ts';
import { withHint } from '../cluster/operation-errors.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import type { Output } from '../output/output.ts';
import { type LoginSettings, type StoredLogin, writePrivately } from './stored-login.ts';

/** The times are Unix ms on this machine's clock. */
interface Renewal {
  readonly renewal: string;
  /** Equal to `expiresMs` if the login cannot be renewed. */
  readonly renewAtMs: number;
  readonly expiresMs: number;
}

export interface Renewing {
  /** True while the token is due and may still be renewed, as after a laptop has slept. */
  readonly isDue: () => boolean;
  readonly stop: () => void;
}

/** A member may wait for its provider several times. A repeated call would find its code used. */
const attemptTimeoutMs = 20_000;
/** Timers do not count the time in which a laptop sleeps. */
const lookEveryMs = 5_000;
const lockPollMs = 100;

/** Runs `use` with a client that has no token. */
export async function withLoginCalls<Result>(
  { servers, tls }: LoginSettings,
  timeoutMs: number,
  use: (calls: CredentialOrders) => Promise<Result>,
): Promise<Result> {
  const callTimeoutMs = Math.min(timeoutMs, 600_000);
  const options = { namespace: 'default', servers, tls, callTimeoutMs, attemptTimeoutMs, failFast: true };
  // In this order, so that a repeated renewal reaches the member that remembers its result.
  const client = new RollcallClient({ ...options, spread: false });
  try {
    return await use(client.access.credentials);
  } finally {
    client.close();
  }
}

export function storeRenewal({ folder }: StoredLogin, { lastsMs, renewal, validMs }: Login): void {
  const expiresMs = Date.now() + validMs;
  const renewAtMs = lastsMs === validMs ? expiresMs : expiresMs - Math.ceil(validMs / 2);
  writePrivately(fileIn(folder), `${JSON.stringify({ renewal, renewAtMs, expiresMs } satisfies Renewal)}\n`);
}

/**
 * Renews the token if that is due, and goes on doing so until it is stopped. Undefined: it is no company login.
 *
 * @throws CliError or ClientError if the token has expired, and cannot be renewed.
 */
export async function keepRenewed(
  login: StoredLogin,
  timeoutMs: number,
  output: Output,
): Promise<Renewing | undefined> {
  if (renewalOf(login) === undefined) return undefined;
  let warned = '';
  let isRefused = false;
  const warn = (error: unknown): void => {
    const { message } = error as Error;
    if (message !== warned) output.message(`warning: the login cannot be renewed: ${message}`);
    warned = message;
    isRefused = (error as Partial<ClientError>).code === 'UNAUTHENTICATED';
  };
  await renewIfDue(login, timeoutMs).catch((error: unknown) => {
    if (Date.now() < (renewalOf(login)?.expiresMs ?? 0)) return warn(error);
    if (!(error instanceof ClientError) || error.reason !== 'LOGIN_UNAVAILABLE') throw error;
    // Dex reports a removed person as its own failure.
    const failure = cliErrorOf(error);
    throw withHint(failure, `${failure.hint}; if the provider works, run \`rollcall login\``);
  });
  let timer: NodeJS.Timeout | undefined;
  const lookLater = (): void => {
    const untilDueMs = (renewalOf(login)?.renewAtMs ?? 0) - Date.now();
    timer = setTimeout(look, untilDueMs > 0 ? Math.min(untilDueMs, lookEveryMs) : lookEveryMs).unref();
  };
  const look = (): void =>
    void renewIfDue(login, timeoutMs)
      .then(() => void (isRefused = false), warn)
      .finally(() => timer && lookLater());
  lookLater();
  return {
    isDue: () => !isRefused && Date.now() >= (renewalOf(login)?.renewAtMs ?? Infinity),
    stop: () => {
      clearTimeout(timer);
      timer = undefined;
    },
  };
}

/** Ends a company login in its cluster. Call it before the files are removed. Resolves with a failure, if any. */
export async function endLogin(login: StoredLogin | undefined, timeoutMs: number): Promise<CliError | undefined> {
  const known = login && renewalOf(login);
  if (login === undefined || known === undefined) return undefined;
  try {
    await withLoginCalls(login, timeoutMs, (calls) => calls.endLogin(known.renewal));
    return undefined;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    // The members accept no copy of it either.
    if (error.reason === 'UNAUTHENTICATED') return undefined;
    const failure = cliErrorOf(error);
    const message = `the cluster could not end the login ${login.name}, so a copy of it stays valid: ${error.message}`;
    const hint = 'it ends after auth.oidc.hours; if a copy has leaked, have your account blocked at the provider';
    return new CliError(failure.exitCode, message, hint, failure);
  }
}

export function isCompanyLogin(login: StoredLogin | undefined): boolean {
  return login !== undefined && renewalOf(login) !== undefined;
}

async function renewIfDue(login: StoredLogin, timeoutMs: number): Promise<void> {
  const known = renewalOf(login);
  if (known === undefined || Date.now() < known.renewAtMs) return;
  if (known.renewAtMs === known.expiresMs) {
    const facts = { reason: 'UNAUTHENTICATED', code: 'UNAUTHENTICATED' } as const;
    throw new CliError(exitCodes.denied, 'the login has expired', 'run `rollcall login`', facts);
  }
  const lock = join(login.folder, 'renewing');
  if (!tryLock(lock)) {
    if (Date.now() < known.expiresMs) return;
    await sleep(lockPollMs);
    return renewIfDue(login, timeoutMs);
  }
  const resumeSignals = deferSignals();
  try {
    if (renewalOf(login)?.renewal === known.renewal) await renew(login, known, timeoutMs);
  } finally {
    rmSync(lock, { force: true });
    resumeSignals();
  }
}

/** A renewal that is not stored may end the login. A second signal still ends the command at once. */
function deferSignals(): () => void {
  const unhandled = (['SIGINT', 'SIGTERM'] as const).filter((signal) => process.listenerCount(signal) === 0);
  let received: NodeJS.Signals | undefined;
  const defer = (signal: NodeJS.Signals): void => void (received = signal);
  for (const signal of unhandled) process.once(signal, defer);
  return () => {
    for (const signal of unhandled) process.off(signal, defer);
    if (received !== undefined) process.kill(process.pid, received);
  };
}

async function renew(login: StoredLogin, known: Renewal, timeoutMs: number): Promise<void> {
  const { login: renewed, problem } = await withLoginCalls(login, timeoutMs, (calls) =>
    calls.renewLogin(known.renewal),
  );
  // Meanwhile the user may have logged in again, or out.
  if (renewalOf(login)?.renewal !== known.renewal || login.tokenFile === undefined) return;
  if (problem !== '') {
    writePrivately(fileIn(login.folder), `${JSON.stringify({ ...known, renewal: renewed.renewal })}\n`);
    throw new ClientError('FAILED_PRECONDITION', 'LOGIN_UNAVAILABLE', problem);
  }
  writePrivately(login.tokenFile, `${renewed.token}\n`);
  storeRenewal(login, renewed);
}

/** A provider may accept its refresh token only once, and two commands may reach different members. */
function tryLock(path: string): boolean {
  try {
    writeFileSync(path, `${process.pid} ${hostname()}`, { flag: 'wx' });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    // Its command may have been killed.
    const ageMs = Date.now() - (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now());
    if (Math.abs(ageMs) > attemptTimeoutMs || isHolderGone(path)) rmSync(path, { force: true });
    return false;
  }
}

function isHolderGone(lock: string): boolean {
  try {
    const [pid, host] = readFileSync(lock, 'utf8').split(' ');
    if (host === hostname()) process.kill(Number(pid), 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}

function renewalOf({ folder, tokenLink = '' }: StoredLogin): Renewal | undefined {
  try {
    // The link is gone once the context stands for another cluster, whose secret must not go to this one.
    readFileSync(tokenLink);
    return JSON.parse(readFileSync(fileIn(folder), 'utf8')) as Renewal;
  } catch {
    return undefined;
  }
}

function fileIn(folder: string): string {
  return join(folder, 'renewal.json');
}
