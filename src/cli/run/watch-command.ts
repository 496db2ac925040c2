import type { Command } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import { clientLimits } from '../../client/limits.ts';
import type { Instance, WatchBatch } from '../../client/types.ts';
import type { Watch } from '../../client/watch/watch.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf, environmentFor, silentMs, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import type { FilterFlags } from '../instances/filter-options.ts';
import { filterOf, withFilterOptions } from '../instances/filter-options.ts';
import { unknownService } from '../instances/read-commands.ts';
import { counted } from '../../base/text/quantities.ts';
import { eventLine, instanceLine } from '../output/render.ts';
import { retryNotice, failureSummary } from '../output/retry-text.ts';
import { unlessAborted } from '../unless-aborted.ts';
import { durationOption, parseInteger } from '../values.ts';
import { ChangeRunner } from './watch-runner.ts';

const examples = `
CMD gets all current instances on its standard input, as one line of JSON. Its
environment has ROLLCALL_SERVICE, ROLLCALL_NAMESPACE, ROLLCALL_REVISION and
ROLLCALL_SERVER. Changes during a run are in the input of the next run.
A change is acknowledged once CMD has exited with 0; drains wait for that.

Examples:
  rollcall watch web
  rollcall watch web --tag blue --status up
  rollcall watch --output json | jq -c '.events[]'
  rollcall watch web --since 1234
  rollcall watch web --once
  rollcall watch web --callable -- ./write-proxy-config.sh
  rollcall watch web --callable -- jq -r '.instances[].endpoints[0].address'`;

interface WatchFlags extends FilterFlags {
  readonly prefix?: string;
  readonly since?: number;
  readonly clusterId?: string;
  readonly once?: true;
  readonly stale?: true;
  readonly exitOnError?: true;
  readonly obeysRoutes?: true;
  readonly grace?: number;
}

const graceMsDefault = 10_000;
const newCluster = 'a new cluster answers here: its instances replace everything shown before';

/** Longer than an election or a failover takes, so that neither causes a warning. */
const oldMs = clientLimits.watchAgeMsMax + clientLimits.progressIntervalMs;

/**
 * Reports once that the output of a watch may be outdated, and once that it is current again. An unreachable registry
 * and a member without a leader cause no error. Times are monotonic, ms.
 */
export class FreshnessMonitor {
  readonly #notify: (text: string) => void;
  /** The output includes all writes acknowledged up to this time. */
  #confirmedMs = Number.POSITIVE_INFINITY;
  #reported = false;

  constructor(report: (text: string) => void) {
    this.#notify = report;
  }

  /** A batch of this age arrived, with or without changes. */
  confirmed(ageMs: number, revision: number, nowMs: number): void {
    // The age is unknown if the member has had no leader contact since it started.
    this.#confirmedMs = ageMs === Number.MAX_SAFE_INTEGER ? Number.NEGATIVE_INFINITY : nowMs - ageMs;
    this.look(nowMs);
    if (!this.#reported || this.#isOld(nowMs)) return;
    this.#reported = false;
    this.#notify(`the output is current again, at revision ${revision}`);
  }

  /** Call this regularly: silence causes no event. */
  look(nowMs: number): void {
    if (this.#reported || !this.#isOld(nowMs)) return;
    this.#reported = true;
    if (this.#confirmedMs === Number.NEGATIVE_INFINITY) {
      this.#notify('the output may be outdated: the member has heard no leader since it started');
      return;
    }
    const since = new Date(Date.now() - (nowMs - this.#confirmedMs)).toISOString().replace(/\.\d+/, '');
    this.#notify(`the output may be outdated: the registry has not confirmed it since ${since}`);
  }

  #isOld(nowMs: number): boolean {
    return nowMs - this.#confirmedMs > oldMs;
  }
}

export function addWatchCommand(
  program: Command,
  io: CliIo,
  done: (exitCode: number) => void,
  command: readonly string[] | undefined,
): void {
  const watch = program
    .command('watch [service]')
    .usage('[service] [options] [-- <CMD> [ARGS...]]')
    .summary('print every change, or run a command after changes')
    .description(
      'Prints the current instances of a service, or of the whole namespace, and then every change until Ctrl-C. ' +
        'If the connection breaks, continues on another member. With --output json, prints one line per batch. With ' +
        'CMD, prints nothing and runs CMD instead: once at the start, then after changes, one run at a time.',
    )
    .option('--prefix <text>', 'without <service>: only services whose names start with this')
    .option(
      '--since <revision>',
      'continue after this revision instead of starting with the current instances',
      (text) => parseInteger(text),
    )
    .option(
      '--cluster-id <id>',
      'cluster of the --since revision (clusterId in JSON); another cluster starts from scratch',
    )
    .option('--once', 'print the current instances and exit; with CMD, run it once and exit with its exit code')
    .option('--stale', 'start with the state of one member, even without a leader')
    .option(
      '--exit-on-error',
      'exit if CMD fails, with its exit code; by default, report it and wait for the next change',
    )
    .option('--obeys-routes', 'declare that you apply routes, so that `rollcall route` does not warn')
    .addOption(durationOption('--grace <duration>', 'time for CMD to exit after Ctrl-C, before SIGKILL; default: 10s'));
  withFilterOptions(watch)
    .addHelpText('after', examples)
    .action(async (service: string | undefined, flags: WatchFlags) => {
      const context = contextOf(watch, io);
      checkTogether(service, flags, command);
      const use = command === undefined ? printChanges : runAtChanges;
      const run = { context, service: service ?? '', flags, command: command ?? [] };
      done(await withClient(context, (client) => use(client, run)));
    });
}

interface WatchRun {
  readonly context: CliContext;
  readonly service: string;
  readonly flags: WatchFlags;
  readonly command: readonly string[];
}

function checkTogether(
  service: string | undefined,
  { prefix, since, clusterId, exitOnError, grace }: WatchFlags,
  command: readonly string[] | undefined,
): void {
  const wrong = (message: string, hint: string, field: string): never => {
    throw new CliError(exitCodes.usage, message, hint, { field });
  };
  if (service !== undefined && prefix !== undefined) {
    wrong('--prefix cannot be used with a service', 'leave out one of them', 'prefix');
  }
  if (clusterId !== undefined && since === undefined) {
    wrong('--cluster-id needs --since', 'add the revision, or leave out --cluster-id', 'cluster-id');
  }
  if (command === undefined) {
    const hint = 'write the command after --, as in `rollcall watch web -- ./changed.sh`';
    if (exitOnError === true) wrong('--exit-on-error needs a command', hint, 'exit-on-error');
    if (grace !== undefined) wrong('--grace needs a command', hint, 'grace');
    return;
  }
  if (command.length === 0) wrong('the command after -- is missing', 'write it, or leave out --', 'CMD');
  if (since !== undefined) {
    wrong('--since cannot be used with a command', 'leave out --since: the command gets all instances', 'since');
  }
}

/** Yields watch batches until the signal is aborted. */
async function* follow(
  client: RollcallClient,
  { context, service, flags }: WatchRun,
  interrupted: AbortSignal,
): AsyncGenerator<{ readonly batch: WatchBatch; readonly watch: Watch }> {
  const { namespace, timeoutMs, output } = context;
  const { prefix, since = 0, once = false, stale } = flags;
  let clusterId = flags.clusterId ?? '';
  let waitingSinceMs = performance.now();
  let begun = false;
  /** Nothing has arrived yet, and no message has said so. */
  let isSilent = true;
  const watch = client.watch({
    namespace,
    service,
    servicePrefix: prefix,
    ...filterOf(flags),
    since,
    clusterId,
    once,
    obeysRoutes: flags.obeysRoutes,
    consistency: stale === true ? 'stale' : 'linearizable',
    firstBatchTimeoutMs: timeoutMs,
    onInterrupted: (error) => {
      // Routine with a renewed token. Otherwise the next attempt fails with the cause.
      if (error.reason === 'RIGHTS_CHANGED') return;
      // Report once per disconnection, not once per attempt.
      if (begun) {
        output.message(`${failureSummary(error)}; continuing from revision ${watch.revision}`);
        waitingSinceMs = performance.now();
        isSilent = true;
      } else if (isSilent && performance.now() - waitingSinceMs > silentMs) {
        output.message(retryNotice(error));
        isSilent = false;
      }
      begun = false;
    },
    // With `since` there may be nothing to print: a progress batch shows that the watch works.
    progressIntervalMs: since > 0 ? 1_000 : clientLimits.progressIntervalMs,
  });
  const freshness = new FreshnessMonitor((text) => output.message(text));
  const looking = setInterval(() => freshness.look(performance.now()), 1_000);
  const end = (): void => watch.close();
  interrupted.addEventListener('abort', end, { once: true });
  if (interrupted.aborted) end();
  try {
    for await (const batch of watch) {
      // The client soon leaves a member without a leader: its batches do not count as a start.
      begun ||= batch.header.ageMs <= clientLimits.watchAgeMsMax;
      isSilent = false;
      const { clusterId: present } = batch.header;
      if (clusterId !== '' && present !== '' && present !== clusterId) output.message(newCluster);
      clusterId = present || clusterId;
      // A member without a leader ends its streams, but the snapshot is complete.
      if (once && since === 0) watch.close();
      if (batch.kind !== 'progress') yield { batch, watch };
      if (!once) freshness.confirmed(batch.header.ageMs, batch.to, performance.now());
    }
  } finally {
    clearInterval(looking);
    interrupted.removeEventListener('abort', end);
  }
}

async function printChanges(client: RollcallClient, run: WatchRun): Promise<number> {
  const { context, service, flags } = run;
  const { output, io } = context;
  let isEmpty = false;
  const signals = [io.interrupted(), ...(flags.once === true ? [] : [io.readerGone()])];
  const signal = AbortSignal.any(signals);
  for await (const { batch } of follow(client, run, signal)) {
    // The signal also ends a wait for a reader that has stopped.
    await unlessAborted(signal, () =>
      output.format === 'json' ? printJson(context, batch) : output.lines(batchLines(batch)),
    );
    isEmpty = batch.kind === 'snapshot' && batch.events.length === 0;
  }
  if (flags.once === true && isEmpty && service !== '') await checkKnown(client, run);
  return exitCodes.ok;
}

/** A watch does not show whether a service without instances is known. */
async function checkKnown(client: RollcallClient, { context, service, flags }: WatchRun): Promise<void> {
  const consistency = flags.stale === true ? 'stale' : 'linearizable';
  const { known } = await client.discover({ namespace: context.namespace, service, consistency, ...filterOf(flags) });
  if (!known) throw unknownService(context, service);
}

async function runAtChanges(client: RollcallClient, run: WatchRun): Promise<number> {
  const { context, service, flags, command } = run;
  const { io, output, namespace } = context;
  const ended = new AbortController();
  const runner = new ChangeRunner({
    command,
    environment: {
      ...io.environment,
      ROLLCALL_SERVICE: service,
      ...environmentFor(context),
    },
    graceMs: flags.grace ?? graceMsDefault,
    endsWithFirst: flags.once === true,
    endsWithFailure: flags.exitOnError === true,
    report: (text) => output.message(`rollcall: ${text}`),
    onOver: () => ended.abort(),
  });
  const stopListening = io.onSignal((signal) => runner.onSignal(signal));
  try {
    for await (const { watch, batch } of follow(client, run, ended.signal)) {
      const { member, clusterId } = batch.header;
      const of = { namespace, service, member, clusterId };
      watch.keepsAckLimit = true;
      watch.ackLimit = Math.min(watch.ackLimit, batch.from);
      runner.changed({
        state: () => ({ ...of, revision: watch.revision, instances: sorted(watch) }),
        onApplied: ({ revision }, isLatest) => {
          if (isLatest) watch.ackLimit = Number.POSITIVE_INFINITY;
          // A new cluster counts its revisions from the start.
          else if (clusterId === watch.clusterId) watch.ackLimit = revision;
        },
      });
    }
  } finally {
    await runner.drained();
    stopListening();
  }
  return runner.result();
}

/** Sorts by service and id, like `discover`. */
function sorted({ instances }: Watch): Instance[] {
  return [...instances].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, instance]) => instance);
}

function printJson({ output }: CliContext, { kind, from, to, coalesced, header, events }: WatchBatch): Promise<void> {
  if (kind === 'progress') return Promise.resolve();
  const { member, clusterId, consistency, ageMs } = header;
  const facts = { kind, from, to, coalesced, member, clusterId, consistency, ageMs };
  return output.json('rollcall.watch.v1', { ...facts, events });
}

function batchLines({ kind, to, events, header }: WatchBatch): string[] {
  if (kind === 'delta' || kind === 'progress') return events.map(eventLine);
  const note = kind === 'reset' ? '; this replaces everything above' : '';
  const title = `${counted(events.length, 'instance')} there at revision ${to}, from member ${header.member}${note}`;
  return [title, ...events.flatMap((event) => (event.kind === 'put' ? [instanceLine(event.instance)] : []))];
}
