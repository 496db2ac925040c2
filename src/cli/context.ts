import type { Readable, Writable } from 'node:stream';
import type { Command } from 'commander';
import { Option } from 'commander';
import type { Clock } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { ClientOptions } from '../client/client-options.ts';
import { localServers } from '../client/connection/addresses.ts';
import type { ClientTls } from '../client/connection/client-tls.ts';
import { RollcallClient } from '../client/client.ts';
import type { ClientError } from '../client/client-error.ts';
import { readLogin } from './access/stored-login.ts';
import type { OutputFormat, OutputOptions } from './output/output.ts';
import { Output } from './output/output.ts';
import { noAnswerYet } from './output/trouble.ts';
import { parseDuration, parseServers } from './values.ts';

/** The process around a command. */
export interface CliIo {
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly workingDirectory: string;
  /** How the user starts this program: `rollcall`, or `npx rollcall`. */
  readonly programName: string;
  /** The file that starts it, absolute; undefined where the sources are run. */
  readonly launcherPath: string | undefined;
  /** Opened by the first call: input that is not read here belongs to the commands that are started here. */
  stdin(): Readable;
  /** Of this process. Commands that it starts inherit it, with further variables. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Aborted by Ctrl-C, SIGTERM, SIGHUP, or when standard output is closed. Signals then do nothing else. */
  interrupted(): AbortSignal;
  /** Aborted when nobody reads standard output any more, even while nothing is written. */
  readerGone(): AbortSignal;
  /** Why writing to standard output failed; undefined if it works, or if its reader has closed it. */
  outputFailure(): Promise<Error | undefined>;
  /** Asks on standard error and resolves with the line that is typed; undefined if nobody can answer. */
  readonly ask: ((question: string) => Promise<string>) | undefined;
  /** Only if standard input and output are a terminal. */
  readonly screen: Screen | undefined;
  /** Hands every signal of `passedSignals` to the listener, and only there, until the function returned is called. */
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
  /** Takes the keyboard: each key goes to the listener, Ctrl-C too, until the function returned is called. */
  onKey(listener: (key: string) => void): () => void;
}

/** Signals that a command started here gets too. */
export const passedSignals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;
export type PassedSignal = (typeof passedSignals)[number];

/** Without an answer for this long, a command prints the reason, and again after `tellAgainMs`. */
export const silentMs = 1_500;
const tellAgainMs = 10_000;

interface GlobalOptions {
  readonly server: readonly string[];
  readonly output: OutputFormat;
  readonly timeout: number;
  readonly namespace: string;
  readonly ca?: string;
  readonly certificate?: string;
  readonly key?: string;
  readonly tokenFile?: string;
}

/** What a command works with: the global options and its output. */
export interface CliContext {
  readonly io: CliIo;
  readonly output: Output;
  readonly servers: readonly string[];
  /** The user named them. */
  readonly serversGiven: boolean;
  readonly timeoutMs: number;
  /** The user set the timeout. */
  readonly timeoutGiven: boolean;
  readonly namespace: string;
  /** The user named it. */
  readonly namespaceGiven: boolean;
  /** Undefined: from the environment. */
  readonly tls: ClientTls | undefined;
  /** Undefined: from the environment. */
  readonly tokenFile: string | undefined;
}

export function addGlobalOptions(program: Command): void {
  program
    .addOption(
      new Option('--server <addresses>', 'members to contact: host:port, separated by commas')
        .env('ROLLCALL_SERVER')
        .argParser(parseServers)
        .default(parseServers(localServers), localServers.replaceAll(',', ', ')),
    )
    .addOption(
      new Option('--output <format>', 'table for people, json for programs')
        .env('ROLLCALL_OUTPUT')
        .choices(['table', 'json'])
        .default('table'),
    )
    .addOption(
      new Option('--timeout <duration>', 'time limit for a call, including retries')
        .env('ROLLCALL_TIMEOUT')
        .argParser(parseDuration)
        .default(10_000, '10s'),
    )
    .addOption(
      new Option('--namespace <name>', 'namespace of the services').env('ROLLCALL_NAMESPACE').default('default'),
    )
    .addOption(new Option('--ca <file>', 'use TLS: the CA of the members, ca.crt').env('ROLLCALL_CA'))
    .addOption(new Option('--certificate <file>', 'your certificate for TLS').env('ROLLCALL_CERTIFICATE'))
    .addOption(new Option('--key <file>', 'the key of your certificate').env('ROLLCALL_KEY'))
    .addOption(new Option('--token-file <file>', 'a file with your token').env('ROLLCALL_TOKEN_FILE'));
}

export function contextOf(command: Command, io: CliIo): CliContext {
  const options = command.optsWithGlobals<GlobalOptions>();
  const { server, output, timeout, namespace, ca, certificate, key, tokenFile } = options;
  const hasTls = [ca, certificate, key].some((file = '') => file !== '');
  const isServerGiven = command.getOptionValueSourceWithGlobals('server') !== 'default';
  // The client reads the variable itself, and names it in its errors.
  const isTokenInVariable = command.getOptionValueSourceWithGlobals('tokenFile') === 'env';
  // A token goes nowhere but to the cluster that it was kept for.
  const login =
    isServerGiven || (io.environment['ROLLCALL_TOKEN'] ?? '') !== '' ? undefined : readLogin(io.environment);
  return {
    io,
    output: new Output({ ...streamsOf(io), format: output }),
    servers: login?.servers ?? server,
    serversGiven: isServerGiven || login !== undefined,
    timeoutMs: timeout,
    timeoutGiven: command.getOptionValueSourceWithGlobals('timeout') !== 'default',
    namespace,
    namespaceGiven: command.getOptionValueSourceWithGlobals('namespace') !== 'default',
    tls: hasTls ? { ca, certificate, key } : login?.tls,
    tokenFile: isTokenInVariable ? undefined : (tokenFile ?? login?.tokenFile),
  };
}

/** For a command that this program starts: it may use the cluster too. */
export function environmentFor({ namespace, servers, tls, tokenFile }: CliContext): Readonly<Record<string, string>> {
  const { ca, certificate, key } = tls ?? {};
  return {
    ROLLCALL_NAMESPACE: namespace,
    ROLLCALL_SERVER: servers.join(','),
    ...(ca === undefined ? {} : { ROLLCALL_CA: ca }),
    ...(certificate === undefined ? {} : { ROLLCALL_CERTIFICATE: certificate }),
    ...(key === undefined ? {} : { ROLLCALL_KEY: key }),
    ...(tokenFile === undefined ? {} : { ROLLCALL_TOKEN_FILE: tokenFile }),
  };
}

export function streamsOf({ stdout, stderr, programName }: CliIo): Omit<OutputOptions, 'format'> {
  return { stdout, stderr, programName };
}

interface Manner {
  /** For long-running commands: waits for silent members, and spreads over those named. */
  readonly patient?: boolean;
  readonly onRetry?: (error: ClientError, elapsedMs: number) => void;
}

/** Runs `use` with a client, and closes it whatever happens. Says nothing by itself. */
export async function withClient<R>(
  context: CliContext,
  use: (client: RollcallClient) => Promise<R>,
  { patient = false, onRetry }: Manner = {},
): Promise<R> {
  const client = new RollcallClient({
    servers: context.servers,
    tls: context.tls,
    tokenFile: context.tokenFile,
    callTimeoutMs: Math.min(context.timeoutMs, 600_000),
    // In the order that the user gave, and failing at once if nothing listens.
    spread: patient,
    failFast: !patient,
    onRetry,
    ...context.io.runtime,
  });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

/** The same for a command that waits for answers: if one takes long, it prints the reason for people. */
export function withAnswers<R>(context: CliContext, use: (client: RollcallClient) => Promise<R>): Promise<R> {
  const { output } = context;
  if (output.format === 'json') return withClient(context, use);
  let toldMs = Number.NEGATIVE_INFINITY;
  const onRetry = (error: ClientError, elapsedMs: number): void => {
    if (elapsedMs < silentMs || performance.now() - toldMs < tellAgainMs) return;
    toldMs = performance.now();
    output.message(noAnswerYet(error));
  };
  return withClient(context, use, { onRetry });
}
