// `import` and `export`: a one-time sync.
import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import type { RegistryConfig } from '../../sync/config.ts';
import { renewedKinds, writableKinds } from '../../sync/kinds.ts';
import type { Copied } from '../../sync/once.ts';
import { type Direction, directionText } from '../../domain/sync-status.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import { collecting } from '../values.ts';
import { addIstioCommand } from './istio-command.ts';
import { keysOf, obstaclesOf, registryIn, takeOverText, workOnce } from './sync-work.ts';

const lastingKinds = writableKinds.filter((kind) => !renewedKinds.includes(kind));

const importExamples = `
Examples:
  rollcall import --from consul=http://127.0.0.1:8500 --dry-run
  rollcall import --from zookeeper=127.0.0.1:2181 --service 'billing-*'
  rollcall import --config sync.yaml --from consul`;

const exportExamples = `
Examples:
  rollcall export --to consul=http://127.0.0.1:8500 --service web --dry-run
  rollcall export --config sync.yaml --to kubernetes
  rollcall export istio web`;

interface CopyFlags {
  readonly from?: string;
  readonly to?: string;
  readonly config?: string;
  readonly service?: readonly string[];
  readonly scope?: string;
  readonly format?: string;
  readonly name?: string;
  readonly prune?: true;
  readonly dryRun?: true;
  readonly takeOver?: true;
}

export function addImportCommand(program: Command, io: CliIo): void {
  const command = program
    .command('import')
    .summary('copy instances from another registry, once')
    .description(
      `Copies instances from another registry, once. Its kind is one of ${writableKinds.join(', ')}. The copies do not ` +
        'change until you import again. `rollcall config import` copies settings.',
    )
    .option('--from <registry>', 'KIND=URL, or with --config a name in the file')
    .addHelpText('after', importExamples);
  withCopyOptions(command).action((flags: CopyFlags) => copy(contextOf(command, io), 'import', flags));
}

export function addExportCommand(program: Command, io: CliIo): void {
  const command = program
    .command('export')
    .summary('copy instances to another registry, once')
    .description(
      `Copies instances to another registry, once. Its kind is one of ${lastingKinds.join(', ')}. The copies do not ` +
        'change until you export again.',
    )
    .option('--to <registry>', 'KIND=URL, or with --config a name in the file')
    .option('--format <name>', 'for etcd: grpc, kratos or go-zero; for zookeeper: spring, curator or kratos')
    .option('--take-over', takeOverText)
    .addHelpText('after', exportExamples);
  withCopyOptions(command).action((flags: CopyFlags) => copy(contextOf(command, io), 'export', flags));
  addIstioCommand(command, io);
}

function withCopyOptions(command: Command): Command {
  return command
    .option('--config <file>', 'sync configuration file, for credentials and names')
    .option('--service <name>', 'only this service, or a prefix followed by *; may be repeated', collecting(String))
    .option('--scope <text>', 'the part of the registry, such as a Kubernetes namespace')
    .option('--name <name>', 'label for the copies (default: the kind)')
    .option('--prune', 'remove earlier copies whose originals are gone')
    .option('--dry-run', 'show what would change, and change nothing');
}

async function copy(context: CliContext, direction: Direction, flags: CopyFlags): Promise<void> {
  const { output } = context;
  const config = await registryOf(context, direction, flags);
  if (config.kind === 'docker') {
    const field = direction === 'import' ? 'from' : 'to';
    const message = `--${field} names docker, whose containers only a running sync can register`;
    throw new CliError(exitCodes.usage, message, 'run `rollcall sync --docker` instead', { field });
  }
  if (direction === 'export' && renewedKinds.includes(config.kind)) {
    const message = `--to names ${config.kind}, which drops copies that nobody renews`;
    throw new CliError(exitCodes.usage, message, 'run `rollcall sync` with `export` instead', { field: 'to' });
  }
  const { copyOnce } = await import('../../sync/once.ts');
  const pruned = flags.prune === true;
  const copied = await workOnce(context, config, flags, async (options) => {
    const result = await copyOnce(options, direction, pruned);
    const changed = [...result.written, ...result.replaced, ...(pruned ? result.orphans : [])];
    const obstacles = await obstaclesOf(options, direction === 'import' ? changed : []);
    return { ...result, warnings: [...result.warnings, ...obstacles] };
  });
  const { leftOut, orphans, replaced, unchanged, warnings, written } = copied;
  if (output.format === 'table') {
    for (const each of warnings) output.message(printable(`warning: ${each}`));
    await output.lines(linesOf(copied, directionText(config.name, direction), flags).map(printable));
  } else {
    await output.json('rollcall.copy.v1', {
      name: config.name,
      direction,
      dryRun: flags.dryRun === true,
      written: keysOf(written),
      unchanged,
      leftOut,
      orphans: keysOf(orphans),
      pruned,
      replaced: keysOf(replaced),
      warnings,
    });
  }
  checkComplete(copied, flags);
}

function checkComplete({ absent, failures }: Copied, { dryRun, prune, service }: CopyFlags): void {
  if (failures > 0) {
    const message = `${counted(failures, 'instance')} ${dryRun ? 'would' : 'could'} not be copied`;
    const hint = 'the output says why; correct that, or choose the other services with --service';
    throw new CliError(exitCodes.other, message, hint, { reason: 'REGISTRY_FAILED' });
  }
  // A file may list services that do not run yet, and --prune is for those that have gone.
  if (service === undefined || prune || absent.length === 0) return;
  const message = `there is no instance of ${absent.join(', ')} to copy`;
  throw new CliError(exitCodes.notFound, message, 'check --service, and the scope or namespace', { field: 'service' });
}

async function registryOf(context: CliContext, direction: Direction, flags: CopyFlags): Promise<RegistryConfig> {
  const field = direction === 'import' ? 'from' : 'to';
  const { [field]: given = '', config: file, format, name, scope, service } = flags;
  const reject = (option: string, message: string, hint: string): never => {
    throw new CliError(exitCodes.usage, `--${option} ${message}`, hint, { field: option });
  };
  const example = `write it as in \`rollcall ${direction} --${field} consul=http://127.0.0.1:8500\``;
  if (given === '') reject(field, 'is missing', example);
  const { formatMistake, givenRegistry } = await import('../../sync/config.ts');
  if (file !== undefined) {
    if (format !== undefined) reject('format', 'cannot be combined with --config', 'write `format` in the file');
    if ((name ?? scope) !== undefined) reject('config', 'has name and scope already', 'leave out --name and --scope');
    const config = await registryIn(file, given, context.io);
    const wanted = service ?? config[direction];
    if (wanted.length === 0) reject('config', `names no service to ${direction}`, 'name some there, or add --service');
    const wrongFormat = formatMistake({ ...config, [direction]: wanted });
    if (wrongFormat !== undefined) reject('config', `has a mistake: format ${wrongFormat}`, 'add it to the file');
    return { ...config, [direction]: wanted, ...(context.namespaceGiven && { namespace: context.namespace }) };
  }
  const [kind = '', ...url] = given.split('=');
  const fields = {
    kind,
    url: url.join('='),
    scope,
    format,
    namespace: context.namespace,
    [direction]: service ?? ['*'],
  };
  const config = givenRegistry(name ?? kind, fields, context.io.environment);
  if (!('mistake' in config)) return config;
  const { key, mistake } = config;
  if (['kind', 'url'].includes(key)) return reject(field, `has a mistake: ${key} ${mistake}`, example);
  return reject(key === direction ? 'service' : key || 'name', mistake, 'correct it, and run the command again');
}

function linesOf(
  { leftOut, orphans, replaced, unchanged, written }: Copied,
  direction: string,
  { dryRun, prune }: CopyFlags,
): string[] {
  const old = counted(orphans.length, 'earlier copy', 'earlier copies');
  const rest = prune
    ? `, ${dryRun ? 'would remove' : 'removed'} ${old}`
    : `; --prune removes ${old} without an original`;
  return [
    ...written.map(({ id, service }) => `+ ${service}/${id}`),
    ...replaced.map(({ id, service }) => `- ${service}/${id}: replaced by another copy`),
    ...orphans.map(({ id, service }) => `${prune ? '-' : '?'} ${service}/${id}`),
    ...leftOut.map(({ id, reason, service }) => `! ${service}/${id}: ${reason}`),
    `${dryRun ? 'would copy' : 'copied'} ${counted(written.length, 'instance')} ${direction}; ${unchanged} unchanged, ` +
      `${leftOut.length} left out${orphans.length === 0 ? '' : rest}`,
  ];
}
