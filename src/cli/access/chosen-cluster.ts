// Decides which cluster a command uses, and with which credentials. docs/reference/cli.md has the rules.
import type { Command } from 'commander';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { isCompanyLogin } from './login-renewal.ts';
import type { StoredLogin } from './stored-login.ts';
import { currentContext, defaultContext, isSameCluster, readLogin, readLogins } from './stored-login.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** The global options that say where a command goes. */
export interface ClusterOptions {
  readonly server: readonly string[];
  readonly context?: string;
  readonly ca?: string;
  readonly certificate?: string;
  readonly key?: string;
  readonly tokenFile?: string;
}

export interface ChosenCluster {
  /** The context in use, if any. */
  readonly login: StoredLogin | undefined;
  readonly servers: readonly string[];
  /** Undefined: from the environment. */
  readonly tls: ClientTls | undefined;
  /** Undefined: from the environment. */
  readonly tokenFile: string | undefined;
  /** To print before the first request. */
  readonly note?: string | undefined;
  /** To throw before the first request. Commands that contact no cluster still work. */
  readonly problem?: CliError | undefined;
}

const credentialVariables = [
  'ROLLCALL_CA',
  'ROLLCALL_CERTIFICATE',
  'ROLLCALL_KEY',
  'ROLLCALL_TOKEN',
  'ROLLCALL_TOKEN_FILE',
] as const;

export function isOnCommandLine(command: Command, option: string): boolean {
  return command.getOptionValueSourceWithGlobals(option) === 'cli';
}

/** The context that --context or its variable names. `--context "$UNSET"` is a name too, and an unknown one. */
export function namedContext(command: Command): string | undefined {
  const { context } = command.optsWithGlobals<ClusterOptions>();
  return isOnCommandLine(command, 'context') ? context : context || undefined;
}

export function chooseCluster(command: Command, environment: Environment): ChosenCluster {
  const name = namedContext(command);
  const isOverridden = isOnCommandLine(command, 'server') && !isOnCommandLine(command, 'context');
  if (name !== undefined && !isOverridden) return namedCluster(command, environment, existingLogin(environment, name));

  const options = command.optsWithGlobals<ClusterOptions>();
  const isServerGiven = command.getOptionValueSourceWithGlobals('server') !== 'default';
  // A stored token is sent only to the cluster that it was stored for.
  const usesLogin = !isServerGiven && (environment['ROLLCALL_TOKEN'] ?? '') === '';
  const current = currentContext(environment);
  const login = usesLogin ? readLogin(environment, current) : undefined;
  // The client reads the variable itself, and names it in its errors.
  const isTokenInVariable = command.getOptionValueSourceWithGlobals('tokenFile') === 'env';
  const chosen = {
    login,
    servers: login?.servers ?? options.server,
    tls: tlsOver(login?.tls, options),
    tokenFile: isTokenInVariable ? undefined : (options.tokenFile ?? tokenOf(login, options)),
  };
  if (isOnCommandLine(command, 'server')) return chosen;
  const hasOtherTarget = current !== defaultContext && login === undefined;
  if (hasOtherTarget && usesLogin) return { ...chosen, problem: unknownContext(environment, current, true) };
  // `run`, `watch` and `lock` set the variables on purpose.
  if ((environment['ROLLCALL_SERVICE'] ?? environment['ROLLCALL_LOCK']) !== undefined) return chosen;
  const note = hasOtherTarget ? overrideNote(command, environment) : undefined;
  return { ...chosen, note: note ?? unusedLoginNote(environment) };
}

/** Says which variables keep commands from the current company login: they may be those of an administrator. */
export function unusedLoginNote(environment: Environment): string | undefined {
  const names = ['ROLLCALL_SERVER', 'ROLLCALL_CERTIFICATE', 'ROLLCALL_TOKEN', 'ROLLCALL_TOKEN_FILE'];
  const set = names.filter((name) => (environment[name] ?? '') !== '');
  if (set.length === 0) return undefined;
  const current = currentContext(environment);
  if (!isCompanyLogin(readLogin(environment, current))) return undefined;
  return `note: commands do not use your company login, because of ${set.join(', ')}; to use it, add --context ${current}`;
}

function namedCluster(command: Command, environment: Environment, login: StoredLogin): ChosenCluster {
  const { server } = command.optsWithGlobals<ClusterOptions>();
  const source = command.getOptionValueSourceWithGlobals('server');
  const addresses = login.servers.join(',');
  if (source === 'cli' && !server.every((address) => login.servers.includes(address))) {
    const message = `--server names an address outside the context ${login.name}, which has ${addresses}`;
    throw new CliError(exitCodes.usage, message, 'leave out --server or --context', { field: 'server' });
  }
  if (source === 'env' && !isOnCommandLine(command, 'context') && !isSameCluster(server, login.servers)) {
    const message = `ROLLCALL_CONTEXT names ${login.name} at ${addresses}, but ROLLCALL_SERVER names ${server.join(',')}`;
    throw new CliError(exitCodes.usage, message, 'unset one of them, or choose with --context', { field: 'context' });
  }
  // Beside ROLLCALL_SERVER, the credentials evidently belong to that cluster.
  const unused = source === 'env' ? [] : credentialVariables.filter((name) => (environment[name] ?? '') !== '');
  forgetClusterVariables(environment);
  const given = givenCredentials(command);
  return {
    login,
    servers: source === 'cli' ? server : login.servers,
    tls: tlsOver(login.tls, given),
    tokenFile: given.tokenFile ?? tokenOf(login, given),
    note:
      unused.length === 0
        ? undefined
        : `note: the context ${login.name} has its own credentials, so it does not use ${unused.join(', ')}`,
  };
}

type Credentials = ClientTls & { readonly tokenFile?: string | undefined };

/** Those of the command line, without the variables. */
export function givenCredentials(command: Command): Credentials {
  const options = command.optsWithGlobals<ClusterOptions>();
  const names = (['ca', 'certificate', 'key', 'tokenFile'] as const).filter((name) => isOnCommandLine(command, name));
  return Object.fromEntries(names.map((name) => [name, options[name]]));
}

/** The stored files, with those replaced that the user named. A certificate and its key go together. */
export function tlsOver(stored: ClientTls | undefined, given: ClientTls): ClientTls | undefined {
  if ([given.ca, given.certificate, given.key].every((file = '') => file === '')) return stored;
  const { certificate, key } = (given.certificate ?? given.key) === undefined ? (stored ?? given) : given;
  return { ca: given.ca ?? stored?.ca, certificate, key };
}

/** A certificate beats a company login: it is an administrator's way in while the provider is down. */
function tokenOf(login: StoredLogin | undefined, { certificate }: ClientTls): string | undefined {
  if (certificate && isCompanyLogin(login)) return undefined;
  return login?.tokenLink ?? login?.tokenFile;
}

/** Removes the variables from this process: the client and child processes would fill gaps of a context with them. */
export function forgetClusterVariables(environment: Environment): void {
  for (const name of credentialVariables) Reflect.deleteProperty(environment, name);
}

/** Says which variable keeps commands from the current context, if any. */
export function overrideNote(command: Command, environment: Environment): string | undefined {
  const current = currentContext(environment);
  const { ROLLCALL_CONTEXT: named = '', ROLLCALL_SERVER: servers = '', ROLLCALL_TOKEN: token = '' } = environment;
  const noteOn = (variable: string, target: string): string =>
    `note: ${variable} is set, so commands go to ${target}, not to the current context ${current}; ` +
    'unset it, or add --context';
  if (named !== '') return named === current ? undefined : noteOn('ROLLCALL_CONTEXT', named);
  if (servers === '') return token === '' ? undefined : noteOn('ROLLCALL_TOKEN', 'this machine');
  const addresses = isOnCommandLine(command, 'server')
    ? servers.split(',').map((address) => address.trim())
    : command.optsWithGlobals<ClusterOptions>().server;
  const isSame = isSameCluster(addresses, readLogin(environment, current)?.servers ?? []);
  return isSame ? undefined : noteOn('ROLLCALL_SERVER', addresses.join(','));
}

/** @throws CliError if there is no such context. */
export function existingLogin(environment: Environment, name: string): StoredLogin {
  const login = readLogin(environment, name);
  if (login === undefined) throw unknownContext(environment, name);
  return login;
}

export function unknownContext(environment: Environment, name: string, isCurrent = false): CliError {
  const what = isCurrent ? 'the current context' : 'the context';
  const names = readLogins(environment).map((login) => login.name);
  const add = 'add it with `rollcall login NAME --server HOST:PORT`';
  const choose = isCurrent ? ' with `rollcall context use NAME`' : '';
  const hint = names.length === 0 ? add : `choose one of ${names.join(', ')}${choose}, or ${add}`;
  return new CliError(exitCodes.usage, `${what} "${name}" has no login`, hint, { field: 'context' });
}
