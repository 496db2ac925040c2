import { createHash } from 'node:crypto';
import { access, constants, mkdir, readFile, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { checkService, isNamespace } from '../../client/input-checks.ts';
import type { ProblemsListed } from '../../client/types.ts';
import { expandPath } from '../../daemon/config/data-directory.ts';
import { type Filter, isUnreachable, matches, type Severity } from '../../notify/alerts.ts';
import { httpSender } from '../../notify/http-targets.ts';
import { notificationOf } from '../../notify/messages.ts';
import {
  type NotifierOptions,
  runNotifier,
  type Sender,
  sendTest,
  type Target,
  TargetError,
} from '../../notify/notifier.ts';
import { type CliContext, clockOf, environmentFor, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { jsonLine } from '../output/output.ts';
import { ChildCommand } from '../run/child-command.ts';

export interface NotifyFlags {
  readonly slack?: readonly string[];
  readonly alertmanager?: readonly string[];
  readonly service?: readonly string[];
  readonly severity: Severity;
  readonly name?: string;
  readonly wait: number;
  readonly interval: number;
  readonly repeat?: number;
  readonly state?: string;
  readonly test?: true;
}

const everyMsMax = 10_000;
const commandMsMax = 60_000;
const urlBytesMax = 8_192;
/** Alertmanager groups and repeats by its own rules, and must hear of each alert regularly. */
const ofAlertmanager = { intervalMs: 0, repeatMs: 60_000 } as const;

export async function runNotify(
  context: CliContext,
  flags: NotifyFlags,
  command: readonly string[] = [],
): Promise<number> {
  const { output, servers } = context;
  if (flags.repeat !== undefined && flags.repeat < Math.max(flags.interval, 1_000))
    throw usage('repeat', '--repeat is shorter than --interval', 'raise --repeat, or lower --interval');
  const filter = filterOf(context, flags);
  const cluster = flags.name || (servers[0] ?? '');
  const options: NotifierOptions = {
    filter,
    cluster,
    targets: await targetsOf(context, flags, command, [cluster, filter]),
    everyMs: Math.max(1_000, Math.min(flags.wait, everyMsMax)),
    read: () => readList(context),
    clock: clockOf(context),
    log: (text) => output.message(text),
  };
  context.checkCluster?.();
  if (flags.test) return test(context, options);
  const signal = context.io.interrupted('server');
  output.message(
    `notifying ${options.targets.map(({ name }) => name).join(', ')} of ${filter.targets.join(', ') || 'all problems'}`,
  );
  await Promise.all([runNotifier(options, signal), warnOfUnknown(context, filter)]);
  return exitCodes.ok;
}

async function test(context: CliContext, options: NotifierOptions): Promise<number> {
  const [list, errors] = await Promise.all([options.read(), sendTest(options), warnOfUnknown(context, options.filter)]);
  const lines = options.targets.map(({ name }, i) => `${name}: ${errors[i]?.message ?? 'sent'}`);
  for (const line of [`members: ${list instanceof Error ? list.message : 'the list can be read'}`, ...lines])
    context.output.message(line);
  return list instanceof Error || errors.some(Boolean) ? exitCodes.other : exitCodes.ok;
}

/** Asks every server, since one that is cut off from the others responds too, but knows only itself. */
async function readList(context: CliContext): Promise<ProblemsListed | Error> {
  const timeoutMs = context.timeoutGiven ? context.timeoutMs : everyMsMax / 2;
  const results = await Promise.all(
    context.servers.map((server) =>
      withClient({ ...context, servers: [server], preferredServers: '', timeoutMs }, (client) =>
        client.problems(),
      ).catch((error: Error) => error),
    ),
  );
  // A rejection says more than a member that is down.
  const breadth = (each: ProblemsListed | Error): number =>
    each instanceof Error ? -1 - Number(isUnreachable(each)) : (each.members?.length ?? 0) - each.gaps.length / 1_000;
  return results.reduce((a, b) => (breadth(b) > breadth(a) ? b : a));
}

function filterOf({ namespace, namespaceGiven }: CliContext, { service, severity }: NotifyFlags): Filter {
  if (!isNamespace(namespace))
    throw usage('namespace', `"${namespace}" is no namespace`, 'leave --namespace out to cover all');
  for (const each of service ?? []) checkService('service', each.replace(/\*$/, 'x'));
  return { severity, targets: (service ?? (namespaceGiven ? ['*'] : [])).map((each) => `${namespace}/${each}`) };
}

/** A misspelt name would never cause a message. */
async function warnOfUnknown(context: CliContext, { targets }: Filter): Promise<void> {
  for (const target of targets) {
    const [namespace = '', prefix = ''] = target.replace(/\*$/, '').split('/');
    const found = await withClient(context, (client) => client.listServices({ namespace, prefix })).catch(
      () => undefined,
    );
    if (found === undefined) return;
    if (!found.services.some(({ service }) => matches({ targets: [target] }, `${namespace}/${service}`)))
      context.output.message(`warning: no service that you may read matches ${target}`);
  }
}

/** @param scope With the target, it tells one notifier's state from another's. */
async function targetsOf(
  context: CliContext,
  flags: NotifyFlags,
  command: readonly string[],
  scope: unknown,
): Promise<Target[]> {
  const { environment, workingDirectory } = context.io;
  const timing = { waitMs: flags.wait, intervalMs: flags.interval, repeatMs: flags.repeat ?? 4 * 3_600_000 };
  const targets: (Omit<Target, 'statePath'> & { readonly given: unknown })[] = [];
  for (const kind of ['slack', 'alertmanager'] as const) {
    const all = [...new Set(flags[kind])];
    for (const [i, given] of all.entries()) {
      const name = all.length > 1 ? `${kind} ${i + 1}` : kind;
      const url = (): Promise<URL> => urlIn(given, kind, workingDirectory);
      await url();
      const send = httpSender(kind, url, environment);
      targets.push({ name, given, send, timing: kind === 'slack' ? timing : { ...timing, ...ofAlertmanager } });
    }
  }
  if (command.length > 0)
    targets.push({ name: 'command', given: command, send: commandSender(context, command), timing });
  if (targets.length === 0)
    throw usage('slack', 'the target is missing', 'add --slack, --alertmanager or `-- COMMAND`');
  const directory = flags.test ? '' : await stateDirectory(context, flags.state);
  return targets.map(({ given, ...target }) => {
    const hash = createHash('sha256')
      .update(JSON.stringify([scope, given]))
      .digest('hex');
    return { ...target, statePath: join(directory, `${hash.slice(0, 16)}.json`) };
  });
}

/** The value may be a mistyped URL, so no error repeats it. */
async function urlIn(given: string, field: string, directory: string): Promise<URL> {
  const path = resolve(directory, given);
  const read = async (): Promise<string> => ((await stat(path)).size > urlBytesMax ? '' : readFile(path, 'utf8'));
  const text = /^https?:\/\//i.test(given)
    ? given
    : await read().catch(({ code }: NodeJS.ErrnoException) => {
        throw usage(
          field,
          `--${field} is neither a URL nor a file that can be read (${code})`,
          'give a URL with http:// or https://, or a file with one',
        );
      });
  if (/^https?:\/\/\S+$/i.test(text.trim()) && URL.canParse(text.trim())) return new URL(text.trim());
  throw usage(
    field,
    `--${field} has no valid URL`,
    'give one URL that begins with http:// or https://, and nothing else',
  );
}

function commandSender(context: CliContext, command: readonly string[]): Sender {
  const { io, output } = context;
  const options = {
    command,
    environment: { ...io.environment, ...environmentFor(context) },
    graceMs: 5_000,
    warn: (text: string) => output.message(text),
  };
  ChildCommand.check(options);
  return async (alerts, cluster, nowMs) => {
    const notification = notificationOf(alerts, cluster, nowMs);
    if (notification === undefined) return;
    const child = await ChildCommand.start({
      ...options,
      input: `${jsonLine('rollcall.notification.v1', notification)}\n`,
    });
    const timeout = AbortSignal.timeout(commandMsMax);
    timeout.addEventListener('abort', () => void (child.running && child.stop('SIGTERM')));
    const exitCode = await child.ended();
    if (timeout.aborted) throw new TargetError(`${child.name} has not ended within ${commandMsMax / 1_000} s`);
    if (exitCode !== 0) throw new TargetError(`${child.name} exited with ${exitCode}`);
  };
}

async function stateDirectory({ io: { environment, workingDirectory } }: CliContext, given?: string): Promise<string> {
  const home = environment['XDG_STATE_HOME'] || expandPath('~/.local/state', environment);
  const path = resolve(workingDirectory, given ?? join(home, 'rollcall', 'notify'));
  try {
    await mkdir(path, { recursive: true, mode: 0o700 });
    await access(path, constants.W_OK);
    return path;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw usage('state', `the directory ${path} cannot be written (${code})`, 'name another one with --state');
  }
}

function usage(field: string, message: string, next: string): CliError {
  return new CliError(exitCodes.usage, message, next, { field });
}
