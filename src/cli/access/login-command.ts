import { dirname, resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Login } from '../../client/admin/credential-orders.ts';
import { RollcallClient } from '../../client/client.ts';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import { type CliIo, outputOf, silentMs } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import type { Output } from '../output/output.ts';
import {
  type ClusterOptions,
  forgetClusterVariables,
  givenCredentials,
  isOnCommandLine,
  overrideNote,
  unusedLoginNote,
} from './chosen-cluster.ts';
import { chosenName, logOut, timeoutOf } from './context-command.ts';
import { formatDateTime } from './credential-text.ts';
import { endLogin, isCompanyLogin, storeRenewal } from './login-renewal.ts';
import { type LoginTarget, loginTarget } from './login-target.ts';
import {
  contextNames,
  currentContext,
  defaultContext,
  isSameCluster,
  readLogin,
  readLogins,
  removeLogin,
  setCurrentContext,
  storeLogin,
} from './stored-login.ts';

const tokenBytesMax = 16 * 1_024;
const callbackPort = 7_409;

const loginExamples = `
Examples:
  rollcall login --server 10.0.0.1:7400 --ca ca.crt
  rollcall login --server 10.0.0.1:7400 --ca ca.crt < ci.token
  rollcall login prod --server 10.0.0.1:7400 --ca ca.crt --namespace shop
  rollcall login test --server 10.1.0.1:7400 --ca ca.crt --no-token \\
    --certificate client.crt --key client.key
  rollcall login prod                   # log in at the same cluster again`;

const logoutExamples = `
Examples:
  rollcall logout
  rollcall logout prod
  rollcall logout --all`;

interface LoginFlags {
  /** False with --no-token. */
  readonly token: boolean;
  readonly method?: 'oidc' | 'token';
  readonly port?: number;
}

export function addLoginCommands(program: Command, io: CliIo): void {
  program
    .command('login')
    .summary('store a cluster with your credentials, and use it')
    .description(
      'Opens the company login in a browser, if the cluster has one. Otherwise asks for a token, or reads it from ' +
        'standard input. Stores the result in ~/.config/rollcall, where only you can ' +
        'read it. With a certificate, the token may be empty. Commands without --server then use this cluster. ' +
        'Give each cluster a name to keep several: see `rollcall context`.',
    )
    .argument('[context]', 'a name for this login; default: `default`, or without --server the current context')
    .option('--no-token', 'ask for no token: use only the certificate, or no credential')
    .addOption(
      new Option(
        '--method <method>',
        'oidc: the company login; default: that, in a terminal, if the cluster has it',
      ).choices(['oidc', 'token']),
    )
    .option('--port <port>', `local port to which the provider sends the browser (default: ${callbackPort})`, parsePort)
    .addHelpText('after', loginExamples)
    .action((name: string | undefined, flags: LoginFlags, command: Command) => logIn(command, io, name, flags));
  program
    .command('logout')
    .summary('remove a stored login')
    .description(
      'Removes a stored login, and ends a company login. A token stays valid until an administrator revokes it.',
    )
    .argument('[context]', 'default: the current context')
    .option('--all', 'remove the logins of all contexts')
    .addHelpText('after', logoutExamples)
    .action(async (given: string | undefined, { all }: { readonly all?: true }, command: Command) => {
      const { environment } = io;
      const output = outputOf(command, io);
      if (all === undefined) {
        const name = chosenName(command, given);
        if (name === undefined) checkServer(command, environment);
        await logOut(command, io, name ?? currentContext(environment), name !== undefined);
        return;
      }
      if (given !== undefined || command.getOptionValueSourceWithGlobals('context') === 'cli') {
        throw new CliError(exitCodes.usage, '--all takes no context', 'leave out one of them', { field: 'all' });
      }
      forgetClusterVariables(environment);
      const logins = contextNames(environment).map((name) => readLogin(environment, name));
      const outcomes = await Promise.all(logins.map((login) => endLogin(login, timeoutOf(command))));
      const removed = contextNames(environment).filter((name) => removeLogin(environment, name));
      setCurrentContext(environment, defaultContext);
      output.message(removed.length === 0 ? 'you were not logged in' : `logged out of ${removed.join(', ')}`);
      const [failure, ...others] = outcomes.filter((each) => each !== undefined);
      for (const { message } of others) output.message(`warning: ${message}`);
      if (failure !== undefined) throw failure;
    });
}

/** --server chooses no login, so the one at that cluster would remain. */
function checkServer(command: Command, environment: CliIo['environment']): void {
  if (!isOnCommandLine(command, 'server')) return;
  const { server } = command.optsWithGlobals<ClusterOptions>();
  const names = readLogins(environment)
    .filter(({ servers }) => isSameCluster(servers, server))
    .map(({ name }) => name);
  const current = currentContext(environment);
  if (names.length === 0 || names.includes(current)) return;
  const message = `--server names the cluster of ${names.join(', ')}, but the current context is ${current}`;
  throw new CliError(exitCodes.usage, message, `name the context: \`rollcall logout ${names[0]}\``, {
    field: 'server',
  });
}

async function logIn(command: Command, io: CliIo, given: string | undefined, flags: LoginFlags): Promise<void> {
  const output = outputOf(command, io);
  const target = loginTarget(command, io, given);
  const { name, settings, notes } = target;
  const { tokenFile } = givenCredentials(command);
  checkFlags(flags, tokenFile);
  const environment = { ...io.environment };
  forgetClusterVariables(io.environment);
  const timeoutMs = timeoutOf(command);
  const former = readLogin(environment, name);
  const mayUseProvider = flags.token && tokenFile === undefined && flags.method !== 'token';
  const wantsProvider = flags.method === 'oidc' || flags.port !== undefined;
  let person: Login | undefined;
  if (wantsProvider || (mayUseProvider && io.prompt !== undefined)) {
    const { hasCompanyLogin, logInAtProvider } = await import('./company-login.ts');
    if (wantsProvider || (await hasCompanyLogin(settings, timeoutMs))) {
      person = await logInAtProvider({ io, output, settings, timeoutMs, port: flags.port ?? callbackPort });
    }
  }
  // The token of a company login would expire without its renewal.
  const asked = isCompanyLogin(former) ? { ...target, formerTokenFile: undefined } : target;
  const token = person?.token ?? (flags.token ? await givenToken(io, output, asked, tokenFile) : undefined);
  const identity = person?.identity ?? (await identityAt(settings, token, timeoutMs));
  const failure = await endLogin(former, timeoutMs);
  if (failure !== undefined) output.message(`warning: ${failure.message}`);
  const stored = storeLogin(environment, name, token, settings);
  if (person !== undefined) storeRenewal(stored, person);
  setCurrentContext(environment, name);
  const kept = dirname(stored.tokenFile ?? resolve(stored.folder, name === defaultContext ? '..' : 'login.json'));
  output.message(`logged in${name === defaultContext ? '' : ` to ${name}`} as ${identity}; kept in ${kept}`);
  const override = overrideNote(command, environment) ?? unusedLoginNote(environment);
  const allNotes = [...(person === undefined ? [] : notesOn(person)), ...notes, override];
  for (const note of allNotes) if (note !== undefined) output.message(note);
}

function checkFlags({ method, port, token }: LoginFlags, tokenFile: string | undefined): void {
  const withProvider = method === 'oidc' ? '--method oidc' : port === undefined ? undefined : '--port';
  const withToken = tokenFile === undefined ? method === 'token' && '--method token' : '--token-file';
  const [first, second] = [!token && '--no-token', withProvider, withToken].filter((each) => typeof each === 'string');
  if (first === undefined || second === undefined) return;
  const field = first.slice(2).replace(/ .*/, '');
  throw new CliError(exitCodes.usage, `${first} contradicts ${second}`, 'leave out one of them', { field });
}

function parsePort(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new InvalidArgumentError('write a port from 1 to 65535');
}

function notesOn({ groups, lastsMs, warnings }: Login): readonly string[] {
  return [
    ...(groups.length === 0 ? [] : [`your groups: ${groups.join(', ')}`]),
    `the login lasts until ${formatDateTime(Date.now() + lastsMs)} at the latest`,
    ...warnings.map((warning) => `note: ${warning}`),
  ];
}

/** @throws CliError if the cluster rejects the token. */
async function identityAt(
  { servers, tls }: { readonly servers: readonly string[]; readonly tls?: ClientTls | undefined },
  token: string | undefined,
  timeoutMs: number,
): Promise<string> {
  const callTimeoutMs = Math.min(timeoutMs, 600_000);
  const client = new RollcallClient({ namespace: 'default', servers, token, tls, callTimeoutMs, failFast: true });
  try {
    const { identity, problem } = await client.access.whoAmI();
    if (problem === '') return identity;
    const hint = 'an administrator creates tokens: `rollcall token create NAME`';
    throw new CliError(exitCodes.denied, problem, hint, { reason: 'UNAUTHENTICATED', code: 'UNAUTHENTICATED' });
  } finally {
    client.close();
  }
}

/** Returns undefined if the user gives none, and has a certificate. */
async function givenToken(
  io: CliIo,
  output: Output,
  { settings, formerTokenFile }: LoginTarget,
  tokenFile: string | undefined,
): Promise<string | undefined> {
  const hasCertificate = settings.tls?.certificate !== undefined;
  let token: string;
  if (tokenFile === undefined) {
    const isOptional = hasCertificate && formerTokenFile === undefined;
    if (isOptional && io.prompt !== undefined) output.message('Press Enter to use the certificate alone.');
    token = (io.prompt === undefined ? await tokenOnInput(io, output) : await io.prompt('Token: ')).trim();
    if (token === '' && isOptional) return undefined;
    if (token === '' && formerTokenFile !== undefined) token = await tokenIn(formerTokenFile, io);
  } else {
    token = await tokenIn(tokenFile, io);
  }
  if (/^[!-~]+$/.test(token)) return token;
  const hint = 'type or paste the token alone, or give a file: `rollcall login < FILE`';
  if (token !== '') throw new CliError(exitCodes.usage, 'the input is not a valid token', hint);
  const others = 'if the cluster needs none, add --no-token; for its company login, add --method oidc';
  throw new CliError(exitCodes.usage, 'no token was given', `${hint}; ${others}`);
}

async function tokenIn(file: string, io: CliIo): Promise<string> {
  const tooLarge = (): CliError =>
    new CliError(exitCodes.usage, 'the input is too long for a token', 'give the token alone');
  return Buffer.from(await bytesOf(file, io, tokenBytesMax, tooLarge))
    .toString('utf8')
    .trim();
}

async function tokenOnInput(io: CliIo, output: Output): Promise<string> {
  // A job may have a standard input that nobody closes.
  const waiting = setTimeout(() => output.message('waiting for a token on standard input; see --no-token'), silentMs);
  try {
    return await tokenIn('-', io);
  } finally {
    clearTimeout(waiting);
  }
}
