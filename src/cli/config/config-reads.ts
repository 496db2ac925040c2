import type { Command } from 'commander';
import { formatAge } from '../../base/text/duration.ts';
import type { RollcallClient } from '../../client/client.ts';
import { isReached } from '../../client/config/config-release.ts';
import type { ConfigEntry, ConfigFound } from '../../client/config/config-types.ts';
import { nextKeyOf } from '../../client/config/next-key.ts';
import { unknownKey } from './config-errors.ts';
import { entryFields, isHidden, isText, printableLine, revealText, shareText, valueText } from './config-text.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { type Column, wideText } from '../output/output.ts';
import { counted, formatBytes } from '../../base/text/quantities.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { inNamespaces, listedNamespace, namespaceColumns, notePartialList } from '../instances/all-namespaces.ts';
import { parseInteger } from '../values.ts';

interface ReadFlags {
  readonly reveal?: true;
  readonly stale?: true;
}

interface GetFlags extends ReadFlags {
  readonly instance?: string;
}

interface ListFlags extends ReadFlags {
  readonly keys?: true;
  readonly wide?: true;
}

interface DiffFlags extends ReadFlags {
  readonly from?: number;
  readonly to?: number;
}

const staleText = 'read from a single member, even without a leader';

export function addConfigReads(config: Command, io: CliIo): void {
  config
    .command('get <key>')
    .summary('print the value of a key')
    .description('Prints the value of a key and nothing else, for scripts: no newline is added in a pipe or a file.')
    .option('--reveal', revealText)
    .option('--stale', staleText)
    .option('--instance <id>', 'the value that this instance gets while a release is in progress')
    .addHelpText(
      'after',
      `
Examples:
  timeout=$(rollcall config get web/timeout)
  rollcall config get web/logo.png > logo.png
  rollcall config get web/password --reveal`,
    )
    .action(async (key: string, flags: GetFlags, command: Command) => get(contextOf(command, io), key, flags));
  config
    .command('list [prefix]')
    .summary('list keys with their values')
    .description('Lists the keys that begin with a prefix, or all keys.')
    .option('--keys', 'print only the names, one per line')
    .option('--reveal', revealText)
    .option('--stale', staleText)
    .option('--wide', wideText)
    .addHelpText(
      'after',
      `
Examples:
  rollcall config list
  rollcall config list web/ --wide
  rollcall config list web/ --keys`,
    )
    .action(async (prefix: string | undefined, flags: ListFlags, command: Command) =>
      list(contextOf(command, io), prefix ?? '', flags),
    );
  config
    .command('history <key>')
    .summary('show who has changed a key')
    .description('Shows the recent versions of a key, newest first, even after it was deleted.')
    .option('--reveal', revealText)
    .option('--wide', wideText)
    .addHelpText(
      'after',
      '\nExamples:\n  rollcall config history web/timeout\n  rollcall config history web/timeout --wide',
    )
    .action(async (key: string, flags: ListFlags, command: Command) => history(contextOf(command, io), key, flags));
  config
    .command('diff <key>')
    .summary('show what has changed between two versions')
    .description('Shows which lines of a value have changed: by default between the last two versions of the key.')
    .option('--from <version>', 'the older version', (text) => parseInteger(text, 1))
    .option('--to <version>', 'the newer version', (text) => parseInteger(text, 1))
    .option('--reveal', revealText)
    .addHelpText(
      'after',
      '\nExamples:\n  rollcall config diff web/nginx.conf\n  rollcall config diff web/nginx.conf --from 3',
    )
    .action(async (key: string, flags: DiffFlags, command: Command) => diff(contextOf(command, io), key, flags));
}

function reading({ namespace }: CliContext, { reveal, stale }: ReadFlags) {
  return { namespace, allowWithheld: !reveal, consistency: stale === true ? 'stale' : 'linearizable' } as const;
}

async function get(context: CliContext, key: string, flags: GetFlags): Promise<void> {
  const { namespace, output } = context;
  const { entry, header } = await withRetryNotices(context, (client) => find(client, context, key, flags));
  if (entry === undefined) throw unknownKey(context, key);
  // Fail in JSON mode too: a script would mistake the placeholder for the value.
  if (isHidden(entry, flags.reveal)) throw secretError(key);
  if (output.format === 'json') {
    await output.json('rollcall.config-get.v1', {
      namespace,
      entry: entryFields(entry, flags.reveal),
      ...header,
    });
  } else if (!output.isTerminal) {
    await output.data(entry.value);
  } else if (isText(entry.value)) {
    await output.lines(entry.text.replace(/\n$/, '').split('\n').map(printableLine));
  } else {
    const message = `the value of ${key} is binary (${formatBytes(entry.value.length)})`;
    const hint = `write it to a file: \`rollcall config get ${quoteIfNeeded(key)}\` > FILE`;
    throw new CliError(exitCodes.usage, message, hint, { field: 'key' });
  }
}

async function find(
  client: RollcallClient,
  context: CliContext,
  key: string,
  { instance, ...flags }: GetFlags,
): Promise<ConfigFound> {
  const found = await client.config.get(key, reading(context, flags));
  if (instance === undefined) return found;
  const { entry: next } = await client.config.get(nextKeyOf(key), reading(context, flags));
  return next !== undefined && isReached(instance, next.flags) ? { ...found, entry: next } : found;
}

function secretError(key: string): CliError {
  return new CliError(exitCodes.usage, `the value of ${key} is secret`, 'add --reveal to show it', { field: 'reveal' });
}

async function list(context: CliContext, prefix: string, flags: ListFlags): Promise<void> {
  const { allNamespaces = false, output } = context;
  const keysOnly = output.wanted === 'name' || (flags.keys === true && output.format === 'table');
  const options = { ...reading(context, flags), prefix, keysOnly };
  const lists = await withRetryNotices(context, (client) =>
    inNamespaces(client, context, { ...options, withOnly: 'settings' }, async (namespace) => {
      const { entries, header } = await client.config.list({ ...options, namespace });
      if (entries.length === 0) await notePartialList(client, context, 'key', options);
      return { header, rows: entries.map((entry) => ({ namespace, entry })) };
    }),
  );
  const rows = lists.flatMap((each) => each.rows);
  const namespace = listedNamespace(context);
  if (output.format === 'json') {
    const entries = rows.map((row) => ({
      ...(allNamespaces && { namespace: row.namespace }),
      ...entryFields(row.entry, flags.reveal),
    }));
    return output.json('rollcall.config-list.v1', { namespace, prefix, entries, ...lists[0].header });
  }
  if (keysOnly) return output.lines(rows.map((row) => `${allNamespaces ? `${row.namespace}/` : ''}${row.entry.key}`));
  type Row = (typeof rows)[number];
  const columns = [
    ...namespaceColumns(context, (row: Row) => row.namespace),
    ...listColumns(flags, Date.now()).map((column) => ({ ...column, cell: (row: Row) => column.cell(row.entry) })),
  ];
  if (rows.length > 0) await output.columns(columns, rows, flags.wide === true);
  output.message(`${counted(rows.length, 'key')} in ${allNamespaces ? 'all namespaces' : `namespace ${namespace}`}`);
}

function listColumns({ reveal, wide }: ListFlags, nowMs: number): readonly Column<ConfigEntry>[] {
  return [
    { title: 'KEY', cell: ({ key }) => key },
    { title: 'VALUE', cell: (entry) => `${valueText(entry, reveal, wide)}${shareText(entry)}` },
    { title: 'VERSION', cell: ({ version }) => String(version) },
    { title: 'CHANGED', cell: ({ timeMs }) => `${formatAge(Math.max(0, nowMs - timeMs))} ago` },
    { title: 'WHO', cell: ({ identity }) => identity, wide: true },
    { title: 'WHY', cell: ({ reason }) => reason, wide: true },
  ];
}

async function versionsOf(context: CliContext, key: string, flags: ReadFlags) {
  const found = await withRetryNotices(context, (client) => client.config.history(key, reading(context, flags)));
  if (found.entries.length === 0) throw unknownKey(context, key);
  return found;
}

async function history(context: CliContext, key: string, flags: ListFlags): Promise<void> {
  const { reveal, wide } = flags;
  const { namespace, output } = context;
  const { entries, header } = await versionsOf(context, key, flags);
  if (output.format === 'json') {
    const shown = entries.map((entry) => entryFields(entry, reveal));
    await output.json('rollcall.config-history.v1', { namespace, key, entries: shown, ...header });
    return;
  }
  const columns: readonly Column<ConfigEntry>[] = [
    { title: 'VERSION', cell: ({ version }) => String(version) },
    { title: 'WHEN', cell: ({ timeMs }) => new Date(timeMs).toISOString().slice(0, 19) },
    { title: 'WHO', cell: ({ identity }) => identity },
    { title: 'VALUE', cell: (entry) => `${valueText(entry, reveal, wide)}${shareText(entry)}` },
    { title: 'WHY', cell: ({ reason }) => reason },
    { title: 'FROM', cell: ({ origin }) => origin, wide: true },
    { title: 'REVISION', cell: ({ modifyRevision }) => String(modifyRevision), wide: true },
  ];
  await output.columns(columns, entries, wide === true);
}

async function diff(context: CliContext, key: string, flags: DiffFlags): Promise<void> {
  const { from, reveal, to } = flags;
  const { namespace, output } = context;
  const { entries } = await versionsOf(context, key, flags);
  const find = (version: number, field: string): ConfigEntry => {
    const found = entries.find((entry) => entry.version === version);
    if (found !== undefined) return found;
    const known = entries.map((entry) => entry.version).join(', ');
    throw new CliError(exitCodes.notFound, `version ${version} of ${key} is not kept`, `choose one of ${known}`, {
      reason: 'UNKNOWN_KEY',
      field,
    });
  };
  const after = find(to ?? entries[0]?.version ?? 0, 'to');
  if (from === undefined && after === entries.at(-1)) {
    const hint = `see all versions: \`rollcall config history ${quoteIfNeeded(key)}\``;
    throw new CliError(exitCodes.notFound, `${key} has no older version than ${after.version}`, hint, {
      reason: 'UNKNOWN_KEY',
      field: 'from',
    });
  }
  const before = find(from ?? entries[entries.indexOf(after) + 1]?.version ?? 0, 'from');
  if (output.format === 'json') {
    const fields = { before: entryFields(before, reveal), after: entryFields(after, reveal) };
    return output.json('rollcall.config-diff.v1', { namespace, key, ...fields });
  }
  if (before.withheld || after.withheld) return output.message(`${key} is secret, and your role does not show it`);
  const isShown = [before, after].every((entry) => !isHidden(entry, reveal) && isText(entry.value));
  if (!isShown) {
    const same = Buffer.compare(before.value, after.value) === 0 ? 'the same value' : 'different values';
    output.message(`versions ${before.version} and ${after.version} of ${key} have ${same}`);
    if (isHidden(before, reveal) || isHidden(after, reveal)) output.message('it is secret: add --reveal to show it');
    return;
  }
  const { changedLines } = await import('./config-diff.ts');
  const lines = changedLines(before, after);
  const versions = `versions ${before.version} and ${after.version} of ${key}`;
  if (lines === undefined) output.message(`${versions} have too little in common to show what has changed`);
  else if (lines.length === 0) output.message(`${versions} have the same value`);
  await output.lines((lines ?? []).map(printableLine));
}
