import type { Readable, Writable } from 'node:stream';
import type { Command } from 'commander';
import { Option } from 'commander';
import type { Clock } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { ClientOptions } from '../client/client-options.ts';
import { localServers } from '../client/connection/addresses.ts';
import type { ClientTls } from '../client/connection/client-tls.ts';
import { grpcChannels } from '../client/connection/grpc-channel.ts';
import { RollcallClient } from '../client/client.ts';
import type { ClientError } from '../client/client-error.ts';
import { chooseCluster, isOnCommandLine } from './access/chosen-cluster.ts';
import { keepRenewed } from './access/login-renewal.ts';
import type { StoredLogin } from './access/stored-login.ts';
import type { OutputFormat, OutputOptions } from './output/output.ts';
import { Output, outputFormats } from './output/output.ts';
import { retryNotice } from './output/retry-text.ts';
import { parseDuration, parseServers } from './values.ts';

type ServiceName = Readonly<Record<'namespace' | 'service', string>>;

/** A command's interface to its process: streams, environment and signals. */
export interface CliIo {
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly workingDirectory: string;
  /** How the user starts this program: `rollcall`, or `npx rollcall`. */
  readonly programName: string;
  /** `shop/` if the user has typed a name such as `shop/web`. Messages put it before the service's name. */
  readonly namePrefix?: string | undefined;
  /** Absolute path of the launcher; undefined when running from source. */
  readonly launcherPath: string | undefined;
  /** Opened lazily, so that unread input is left for child processes. */
  stdin(): Readable;
  /** Child processes inherit these variables, with some additions. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /**
   * Aborted by Ctrl-C, SIGTERM, SIGHUP, or when standard output is closed. Signals then do nothing else. A server
   * ignores SIGHUP, unless its terminal was closed.
   */
  interrupted(kind?: 'server'): AbortSignal;
  /** Aborted when nobody reads standard output any more, even while nothing is written. */
  readerGone(): AbortSignal;
  /** Why writing to standard output failed; undefined if it works, or if its reader has closed it. */
  outputFailure(): Promise<Error | undefined>;
  /** Prompts on standard error and resolves with the typed line. Undefined without a terminal. */
  readonly prompt: ((question: string) => Promise<string>) | undefined;
  /** Only if standard input and output are a terminal. */
  readonly screen: Screen | undefined;
  /** Routes all `passedSignals` exclusively to the listener, until the returned function is called. */
  onSignal(listener: (signal: PassedSignal) => void): () => void;
  /** Replaces the system's time, network and randomness. */
  readonly runtime?: Pick<ClientOptions, 'clock' | 'connect' | 'random'> | undefined;
}

export function clockOf({ io }: CliContext): Clock {
  return io.runtime?.clock ?? new SystemClock();
}

/** A terminal that a command may draw on. */
export interface Screen {
  /** Its size now, in characters. */
  size(): { readonly columns: number; readonly rows: number };
  /** Enters raw mode and sends each key, including Ctrl-C, to the listener until the returned function is called. */
  onKey(listener: (key: string) => void): () => void;
}

/** Signals that are forwarded to child processes. */
export const passedSignals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;
export type PassedSignal = (typeof passedSignals)[number];

/** Without a response for this long, a command prints the reason, and again after `reportAgainMs`. */
export const silentMs = 1_500;
const reportAgainMs = 10_000;

interface GlobalOptions {
  readonly output: OutputFormat;
  readonly timeout: number;
  readonly namespace: string;
  /** Only commands that list have these two. */
  readonly allNamespaces?: true;
  readonly ownNamespace?: boolean;
}

/** The global options and output of a command. */
export interface CliContext {
  readonly io: CliIo;
  readonly output: Output;
  readonly servers: readonly string[];
  /** From ROLLCALL_PREFERRED_SERVER. Empty if the command names other servers, which may be of another cluster. */
  readonly preferredServers?: string | undefined;
  /** The user specified the servers. */
  readonly serversGiven: boolean;
  readonly timeoutMs: number;
  /** The user set the timeout. */
  readonly timeoutGiven: boolean;
  readonly namespace: string;
  /** The user specified the namespace. */
  readonly namespaceGiven: boolean;
  /** The user gave --all-namespaces. */
  readonly allNamespaces?: boolean;
  /** The user wrote `route list` or the like. It lists one namespace, whereas `route` alone lists all. */
  readonly ownNamespace?: boolean;
  /** Undefined: from the environment. */
  readonly tls: ClientTls | undefined;
  /** Undefined: from the environment. */
  readonly tokenFile: string | undefined;
  /** The stored login that the command uses, if any. */
  readonly login?: StoredLogin | undefined;
  /** Call it before the cluster is used. Warns once if a variable overrides the current context; throws if that is gone. */
  readonly checkCluster?: () => void;
}

export function addGlobalOptions(program: Command): void {
  program
    .addOption(
      new Option('--server <addresses>', 'members to contact: host:port, separated by commas')
        .env('ROLLCALL_SERVER')
        .argParser(parseServers)
        .default(parseServers(localServers), localServers.replaceAll(',', ', ')),
    )
    .addOption(new Option('--context <name>', 'a cluster that `rollcall login` has stored').env('ROLLCALL_CONTEXT'))
    .addOption(
      new Option('-o, --output <format>', 'table or wide for people, the others for programs')
        .env('ROLLCALL_OUTPUT')
        .choices(outputFormats)
        .default('table'),
    )
    .addOption(
      new Option('--timeout <duration>', 'timeout for a call, including retries')
        .env('ROLLCALL_TIMEOUT')
        .argParser(parseDuration)
        .default(10_000, '10s'),
    )
    .addOption(
      new Option('-n, --namespace <name>', 'namespace of the services').env('ROLLCALL_NAMESPACE').default('default'),
    )
    .addOption(new Option('--ca <file>', 'use TLS: the CA of the members, ca.crt').env('ROLLCALL_CA'))
    .addOption(new Option('--certificate <file>', 'your certificate for TLS').env('ROLLCALL_CERTIFICATE'))
    .addOption(new Option('--key <file>', 'the key of your certificate').env('ROLLCALL_KEY'))
    .addOption(new Option('--token-file <file>', 'a file with your token').env('ROLLCALL_TOKEN_FILE'));
}

/** For commands that choose no cluster. */
export function outputOf(command: Command, io: CliIo): Output {
  return new Output({ ...streamsOf(io), format: command.optsWithGlobals<GlobalOptions>().output });
}

/** A command may make several contexts and clients, but warns once. */
const warned = new WeakSet<Command>();

export function contextOf(command: Command, io: CliIo): CliContext {
  const { timeout, namespace, allNamespaces = false, ownNamespace = false } = command.optsWithGlobals<GlobalOptions>();
  const isGiven = (option: string): boolean => command.getOptionValueSourceWithGlobals(option) !== 'default';
  const { login, servers, tls, tokenFile, note, problem } = chooseCluster(command, io.environment);
  const output = outputOf(command, io);
  const preferred = io.environment['ROLLCALL_PREFERRED_SERVER'];
  const hasOwnServers = login !== undefined || isOnCommandLine(command, 'server');
  return {
    io,
    output,
    servers,
    preferredServers: preferred !== undefined && hasOwnServers ? '' : preferred,
    serversGiven: isGiven('server') || login !== undefined,
    timeoutMs: timeout,
    timeoutGiven: isGiven('timeout'),
    namespace: isGiven('namespace') ? namespace : (login?.namespace ?? namespace),
    namespaceGiven: isGiven('namespace'),
    allNamespaces,
    ownNamespace,
    tls,
    tokenFile,
    login,
    checkCluster: () => {
      if (problem !== undefined) throw problem;
      if (note !== undefined && !warned.has(command)) output.message(note);
      warned.add(command);
    },
  };
}

/** Environment variables that let a child process use the same cluster. */
export function environmentFor(context: CliContext): Readonly<Record<string, string>> {
  const { namespace, preferredServers, servers, tls, tokenFile } = context;
  const { ca, certificate, key } = tls ?? {};
  context.checkCluster?.();
  return {
    // The name may later stand for another cluster.
    ...(context.io.environment['ROLLCALL_CONTEXT'] === undefined ? {} : { ROLLCALL_CONTEXT: '' }),
    ROLLCALL_NAMESPACE: namespace,
    ROLLCALL_SERVER: servers.join(','),
    ...(preferredServers === undefined ? {} : { ROLLCALL_PREFERRED_SERVER: preferredServers }),
    ...(ca === undefined ? {} : { ROLLCALL_CA: ca }),
    ...(certificate === undefined ? {} : { ROLLCALL_CERTIFICATE: certificate }),
    ...(key === undefined ? {} : { ROLLCALL_KEY: key }),
    ...(tokenFile === undefined ? {} : { ROLLCALL_TOKEN_FILE: tokenFile }),
  };
}

/** A service of the command's namespace, with that namespace if the user's name had a slash. */
export function typedName({ io }: CliContext, service: string): string {
  return `${io.namePrefix ?? ''}${service}`;
}

/** A service in a list of all namespaces. `web` alone would mean another service to a user outside `default`. */
export function listedName(context: CliContext, { namespace, service }: ServiceName): string {
  return namespace === 'default' && context.namespace === 'default' ? service : `${namespace}/${service}`;
}

export function streamsOf({ stdout, stderr, programName }: CliIo): Omit<OutputOptions, 'format'> {
  return { stdout, stderr, programName };
}

interface RetryOptions {
  /** For long-running commands: waits for unreachable members, and spreads load across the servers. */
  readonly isLongRunning?: boolean;
  readonly onRetry?: (error: ClientError, elapsedMs: number) => void;
}

/** Runs `use` with a client, and always closes it. Prints nothing. */
export async function withClient<R>(
  context: CliContext,
  use: (client: RollcallClient) => Promise<R>,
  { isLongRunning = false, onRetry }: RetryOptions = {},
): Promise<R> {
  context.checkCluster?.();
  const { login, tokenFile } = context;
  const usesLogin = login !== undefined && tokenFile === login.tokenLink;
  const renewing = usesLogin ? await keepRenewed(login, context.timeoutMs, context.output) : undefined;
  const client = new RollcallClient({
    namespace: 'default',
    cacheDirectory: context.io.environment['ROLLCALL_CACHE'],
    onWarning: (message) => context.output.message(message),
    servers: context.servers,
    preferredServers: context.preferredServers || undefined,
    tls: context.tls,
    tokenFile: context.tokenFile,
    callTimeoutMs: Math.min(context.timeoutMs, 600_000),
    // Short commands try the servers in the given order, and fail fast if none is listening.
    spread: isLongRunning,
    failFast: !isLongRunning,
    onRetry,
    connect: renewing && grpcChannels(context, context.servers, renewing.isDue),
    ...context.io.runtime,
  });
  try {
    return await use(client);
  } finally {
    renewing?.stop();
    client.close();
  }
}

/** Like `withClient`, but prints why a slow request is being retried, unless the output is JSON. */
export function withRetryNotices<R>(context: CliContext, use: (client: RollcallClient) => Promise<R>): Promise<R> {
  const { output } = context;
  if (output.format === 'json') return withClient(context, use);
  let reportedMs = Number.NEGATIVE_INFINITY;
  const onRetry = (error: ClientError, elapsedMs: number): void => {
    if (elapsedMs < silentMs || performance.now() - reportedMs < reportAgainMs) return;
    reportedMs = performance.now();
    output.message(retryNotice(error));
  };
  return withClient(context, use, { onRetry });
}
