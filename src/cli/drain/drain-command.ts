import { type Command, Option } from 'commander';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { inspectingCaller } from '../../domain/recent-caller.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { DrainScope } from '../../client/types.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { knowAll, notAcknowledged, watchersBehind } from './acknowledgement.ts';
import { checkUndrained, isSelected, keptWarning, nearMatchOf, warnOfNoMatch } from './drain-effect.ts';
import { drainPlace, type PlaceDrainFlags, undrainPlace } from './drain-place.ts';
import { printCallers } from '../calls/map-command.ts';
import { printRecentCallers } from './recent-callers.ts';
import { coveredText, placeOf, selectorOption } from '../../format/callable-text.ts';
import { type CliContext, type CliIo, contextOf, typedName, withRetryNotices } from '../context.ts';
import { inNamespace } from '../instances/all-namespaces.ts';
import { originsOf } from '../sync/copy-notes.ts';
import { syncsBehind } from '../sync/read-syncs.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import { durationOption, parseLongDuration, single } from '../values.ts';
import { writtenBy } from '../output/written-by.ts';

const examples = `
Examples:
  rollcall drain web --id web-1 --wait 30s
  rollcall drain web --version 1.4.0 --reason "wrong prices"
  rollcall drain --zone eu-1a --for 30m --reason "power works"
  rollcall drain --host 10.0.3.7 --wait 30s --reason "new kernel"
  rollcall drain web --id web-1 --undo
  rollcall drain list`;

interface DrainFlags extends PlaceDrainFlags {
  readonly id?: string;
  readonly versionLabel?: string;
  readonly zone?: string;
  readonly all?: true;
  readonly host?: string;
  readonly undo?: true;
}

export function addDrainCommand(program: Command, io: CliIo): void {
  const drain = program
    .command('drain [service]')
    .summary('take instances out of rotation')
    .description(
      'Takes instances out of rotation: they stay registered and running, but get no calls. The drain also covers ' +
        'instances that register later; if none matches now, it exits with 3. With --wait, returns when every ' +
        'watcher has acknowledged it, or names those that have not and exits with 7; the drain stays. It also names recent callers that cannot acknowledge.',
    )
    .optionsGroup('What (exactly one):')
    .option('--id <id>', 'this instance', single)
    .option('--version, --version-label <text>', 'all instances of this version', single)
    .option('--zone <name>', 'all instances in this zone; without a service, of all services', single)
    .option('--host <host>', 'all instances on this host; without a service, of all services', single)
    .option('--all', 'the whole service')
    .optionsGroup('How:')
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .addOption(
      new Option('--for <duration>', 'expire after this time, e.g. 30m or 7d; default: until --undo')
        .argParser(parseLongDuration)
        .conflicts('undo'),
    )
    .addOption(
      durationOption('--wait <duration>', 'wait up to this long for all watchers to acknowledge').conflicts('undo'),
    )
    .addOption(
      new Option(
        '--force',
        'drain although no instance matches, or a host or zone has the last instance of a service',
      ).conflicts('undo'),
    )
    .option('--undo', 'end the drain; exits with 6 if there is none, and others keep instances out')
    .addHelpText('after', examples)
    .action(async (service: string | undefined, flags: DrainFlags) => {
      const context = contextOf(drain, io);
      const selector = selectorOf(flags);
      const place = placeOf(selector);
      if (service === undefined && place !== undefined) {
        if (place.value === '') {
          const hint = 'write it as `rollcall hosts` lists it';
          throw new CliError(exitCodes.usage, `--${place.kind} is empty`, hint, { field: place.kind });
        }
        const change = flags.undo === true ? undrainPlace : drainPlace;
        return withRetryNotices(context, (client) => change(client, context, place, flags));
      }
      if (service === undefined)
        throw new CliError(exitCodes.usage, 'the service is missing', 'write e.g. `rollcall drain web --id web-1`');
      const request: DrainRequest = { service, selector, flags };
      await withRetryNotices(context, (client) => (flags.undo === true ? end : begin)(client, context, request));
    });
}

interface DrainRequest {
  readonly service: string;
  readonly selector: DrainScope;
  readonly flags: DrainFlags;
}

function selectorOf({ all, host, id, versionLabel: version, zone }: DrainFlags): DrainScope {
  const given: DrainScope[] = [
    ...(id === undefined ? [] : [{ id }]),
    ...(version === undefined ? [] : [{ version }]),
    ...(zone === undefined ? [] : [{ zone }]),
    ...(host === undefined ? [] : [{ host }]),
    ...(all === undefined ? [] : [{ all }]),
  ];
  const [selector] = given;
  if (selector !== undefined && given.length === 1) return selector;
  const hint = 'write one of --id, --version, --zone, --host and --all, e.g. `rollcall drain web --id web-1`';
  const message = selector === undefined ? 'what to drain is missing' : 'more than one choice of what to drain';
  throw new CliError(exitCodes.usage, message, hint);
}

async function begin(client: RollcallClient, context: CliContext, request: DrainRequest): Promise<void> {
  const { io, namespace, output } = context;
  const { flags, selector, service } = request;
  const { for: ttlMs, force, reason, wait: timeoutMs } = flags;
  if (output.format === 'table') await printCallers(client, context, service);
  const { header, instances, missesKept } = await client
    .drain(service, { namespace, selector, reason, ttlMs, force })
    .catch(async (error: unknown) => {
      if (!(error instanceof ClientError && error.reason === 'UNKNOWN_INSTANCE')) throw error;
      const hint = 'correct the name, or add --force for an instance that has crashed or registers later';
      throw new CliError(
        exitCodes.notFound,
        error.message + (await nearMatchOf(client, context, service, selector)),
        hint,
        error,
      );
    });
  const { revision } = header;
  if (output.format === 'table') {
    const count = counted(instances, 'instance');
    await output.lines([
      `drained ${coveredText(typedName(context, service), selector)}: ${count}, revision ${revision}`,
    ]);
  }
  if (missesKept) output.message(keptWarning);
  if (instances === 0) {
    const undo = `\`rollcall drain ${service} ${selectorOption(selector)} --undo\``;
    output.message(`no instance matches now; the drain covers what registers later, until ${undo}`);
  } else if (output.format === 'table') await reportRemaining(client, context, request, revision);
  const signal = io.interrupted();
  const endMs = performance.now() + (timeoutMs ?? 0);
  const behind =
    timeoutMs === undefined
      ? undefined
      : await watchersBehind(client, { namespace, service, revision, timeoutMs, signal }, knowAll);
  const syncs =
    behind === undefined
      ? []
      : await syncsBehind(client, { namespace, service, revision, endMs, signal }, knowAll(behind), output);
  const acknowledged = timeoutMs === undefined ? null : behind !== undefined && knowAll(behind) && syncs.length === 0;
  const all =
    behind === undefined ? undefined : await unlessRejected(client.listWatchers(service, { namespace, signal }));
  if (output.format === 'json') {
    const { silentMembers = [], watchers = [] } = behind ?? {};
    const facts = { namespace, service, selector, instances, acknowledged, behind: watchers, silentMembers };
    const { recentCallers = [], recentCallersComplete = false } = all ?? {};
    const callers = { watchers: all?.watchers.length ?? null, recentCallers, recentCallersComplete };
    await output.json('rollcall.drain.v1', { ...facts, ...callers, ...writtenBy(header) });
  }
  if (acknowledged === true)
    output.message(instances === 0 ? 'no instance was drained' : acknowledgedText(service, all?.watchers.length));
  if (all !== undefined && instances > 0)
    printRecentCallers(output, all, 'cannot acknowledge, and may still call the drained instances');
  if (acknowledged === false) throw notAcknowledged(service, timeoutMs ?? 0, behind, signal.aborted, syncs);
}

function acknowledgedText(service: string, watchers: number | undefined): string {
  if (watchers === undefined) return 'every watcher has acknowledged it; other callers could not be listed';
  if (watchers === 0) return `${service} has no watchers, so no caller has acknowledged it`;
  const atLeast = watchers >= apiLimits.watchersPerMemberMax ? 'at least ' : '';
  return `every watcher has acknowledged it (${atLeast}${counted(watchers, 'watcher')})`;
}

/** Reports what can still be called. */
async function reportRemaining(
  client: RollcallClient,
  { namespace, output }: CliContext,
  { selector, service }: DrainRequest,
  revision: number,
): Promise<void> {
  const origins = await originsOf(client, { namespace, service }, selector);
  if (origins.length > 0) {
    const covered = `the drain covers ${counted(origins.length, 'copy', 'copies')}`;
    output.message(`${covered}; other registries still offer the originals, such as ${origins[0]}`);
  }
  const query = { namespace, caller: inspectingCaller, limit: 1, minRevision: revision };
  const left = await unlessRejected(client.resolve(service, query));
  if (left) output.message(`${left.callable} of ${left.registered} instances of ${service} can still be called`);
}

async function end(client: RollcallClient, context: CliContext, request: DrainRequest): Promise<void> {
  const { namespace, output } = context;
  const { flags, selector, service } = request;
  const { existed, header } = await client.undrain(service, { namespace, selector, reason: flags.reason });
  const covered = coveredText(typedName(context, service), selector);
  if (output.format === 'json') {
    await output.json('rollcall.undrain.v1', { namespace, service, selector, existed, ...writtenBy(header) });
  } else if (existed) await output.lines([`ended the drain of ${covered}: revision ${header.revision}`]);
  if (!existed) output.message(`there was no drain of ${covered}; nothing changed${inNamespace(namespace)}`);
  const found = await unlessRejected(client.discover({ namespace, service }));
  const selected = found?.instances.filter((each) => isSelected(each, selector));
  if (selected?.length === 0 && (!existed || placeOf(selector) !== undefined))
    await warnOfNoMatch(client, context, service, selector);
  checkUndrained(context, selector, selected ?? [], existed);
}
