import { type Command, Option } from 'commander';
import { FileError, textOf } from '../../base/text/file-text.ts';
import { valuesFor } from '../../client/config/config-release.ts';
import { isSchemaKey } from '../../client/config/schema-check.ts';
import { applyLimits } from '../apply/apply-limits.ts';
import { invalidFileError } from '../apply/apply-command.ts';
import { importKeys, type ImportFlags } from './config-import.ts';
import { isHidden, printableLine, revealText } from './config-text.ts';
import { noSchemaText, withChangeOptions } from './config-writes.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { bytesOf } from '../input-file.ts';
import type { KeyFile, KeyFormat } from './key-file.ts';
import { counted } from '../../base/text/quantities.ts';
import { notePartialList } from '../instances/all-namespaces.ts';

interface ExportFlags {
  readonly prefix?: string;
  readonly format?: KeyFormat;
  readonly reveal?: true;
}

const formats = ['yaml', 'json', 'env', 'docker'] as const;

export function addConfigFiles(config: Command, io: CliIo): void {
  const load = config
    .command('import <file>')
    .summary('import keys from a file')
    .description(
      'Sets the keys that a file declares: YAML, JSON (also with comments), .env, .properties, a list for ' +
        '`docker run --env-file`, or what `consul kv export` and `etcdctl get --prefix -w json` write; - is standard input. Values are taken as they are ' +
        'written: 1.10 stays 1.10. Up to 128 changes of 1 MiB are applied atomically. Keys that the file ' +
        'does not contain are kept. The format spring is YAML or .properties as Spring Boot reads it: ' +
        'the document of a profile goes to a prefix of its own, such as config/orders,dev/, and a list replaces the stored one as a whole.',
    )
    .option('--prefix <text>', 'prepend this to each key')
    .addOption(
      new Option('--format <format>', 'file format; default: inferred from the file name').choices([
        ...formats,
        'properties',
        'spring',
      ]),
    )
    .option('--dry-run', 'only show what would change')
    .option('--secret', 'show the values only with --reveal from now on')
    .option('--no-schema', noSchemaText)
    .option('--reveal', revealText);
  withChangeOptions(load)
    .addHelpText(
      'after',
      `
A file holds keys with their values, also in groups:

  web/timeout: 30s
  web:
    retries: 3
    password: { $value: hunter2, $secret: true }
    logo: { $base64: iVBORw0KGgo= }

Examples:
  rollcall config import settings.yaml --dry-run
  rollcall config import .env --prefix web/
  rollcall config import orders.yml --format spring --prefix config/orders/
  consul kv export | rollcall config import -`,
    )
    .action(async (file: string, flags: ImportFlags) => {
      const context = contextOf(load, io);
      await importKeys(context, await readKeys(file, flags, context), flags);
    });
  config
    .command('export')
    .summary('print keys as a file for import')
    .description(
      'Prints keys with their values as a file that `config import` reads back to the same values. The format docker ' +
        'is for `docker run --env-file`, which would take the quotes of a .env file as part of the values.',
    )
    .option('--prefix <text>', 'only keys with this prefix, which is stripped from their names')
    .addOption(new Option('--format <format>', 'file format; default: yaml').choices(formats))
    .option('--reveal', 'print secret values too, which are left out otherwise')
    .addHelpText(
      'after',
      `
Examples:
  rollcall config export > settings.yaml
  rollcall config export --prefix web/ --format env > .env
  rollcall config export --prefix web/ --format docker > web.list`,
    )
    .action(async (flags: ExportFlags, command: Command) => exportKeys(contextOf(command, io), flags));
}

async function readKeys(
  file: string,
  { format, prefix = '', secret }: ImportFlags,
  { io }: CliContext,
): Promise<KeyFile> {
  const bytes = await bytesOf(file, io, applyLimits.bytesMax);
  // Loaded only here: no other command needs it.
  const { formatOf, parseKeys } = await import('./key-file.ts');
  try {
    return parseKeys(textOf(bytes, file), file, format ?? formatOf(file), prefix, secret);
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    throw invalidFileError(error, 'correct the file; `rollcall config import --help` has an example');
  }
}

async function exportKeys(context: CliContext, { format, prefix = '', reveal }: ExportFlags): Promise<void> {
  const { namespace, output } = context;
  const listed = await withRetryNotices(context, async (client) => {
    const found = await client.config.list({ namespace, prefix, allowWithheld: !reveal });
    await notePartialList(client, context, 'key', { prefix });
    return found;
  });
  const entries = listed.entries.filter(({ lock }) => lock !== true);
  const chosen = format ?? (output.wanted === 'json' ? 'json' : 'yaml');
  const isForVariables = chosen === 'env' || chosen === 'docker';
  // Programs get no schemas, and a .env file cannot represent the values of a release.
  const settings = [...valuesFor(entries, undefined).values()].filter(({ key }) => !isSchemaKey(key));
  const wanted = isForVariables ? settings : entries;
  const shown = wanted.filter((entry) => !isHidden(entry, reveal));
  const { exportText } = await import('./export-text.ts');
  const text = exportText(shown, chosen, prefix);
  await output.data(output.isTerminal ? text.split('\n').map(printableLine).join('\n') : text);
  const locks = listed.entries.length - entries.length;
  if (locks > 0) output.message(`left out ${counted(locks, 'key')} that Consul clients use for locking`);
  const unfit = entries.length - wanted.length;
  if (unfit > 0) output.message(`left out ${counted(unfit, 'key')}: a .env file has no schemas and no releases`);
  const hidden = wanted.length - shown.length;
  if (hidden > 0) output.message(`left out ${counted(hidden, 'secret value')}: --reveal exports them too`);
  const secrets = shown.filter(({ secret }) => secret).length;
  if (isForVariables && secrets > 0) {
    output.message(`a .env file cannot mark secrets: it contains ${counted(secrets, 'secret value')}`);
  }
}
