import { type Command, Option } from 'commander';
import { FileError, formatFileProblem } from '../../base/text/file-text.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import { checkNamespace } from '../../client/input-checks.ts';
import type { BatchRegistered } from '../../client/types.ts';
import { isSourceName, sourceNameText } from '../../domain/applied.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { inBatches } from './batches.ts';
import { withoutHeaderValues } from './check-headers.ts';
import type { ReconcileFlags } from './reconcile.ts';
import { applyLimits } from './apply-limits.ts';
import type { Declared } from './apply-file.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { counted } from '../../base/text/quantities.ts';
import { collecting, single } from '../values.ts';

const examples = `
A file has one or more YAML or JSON documents. Each has any of these sections,
or is one instance, or is the output of \`rollcall discover --output json\`:

  instances:
    - service: db
      id: db-1
      endpoints: [sql=postgres://10.0.0.9:5432]
      metadata: { role: primary }
    - service: db
      id: db-2
      endpoints:
        - { name: sql, protocol: postgres, address: 10.0.0.10, port: 5432 }
      version: 16.4.0
      check: tcp
  policies:
    - service: web
      route: { 1.4.0: 90, 1.5.0: 10 }
      warmUp: 90s
  settings:
    web/timeout: 30s
  roles:
    - { name: web, allow: [register=web], for: [cert:web] }

Fields of an instance: namespace (default: --namespace), service, id,
endpoints, version, weight, tags, metadata, region, zone, status, and check: as
--health of "rollcall register", or with the keys kind, endpoint, path,
grpcService, host, tls, intervalMs, timeoutMs, rise and fall.
Policies: route, failOpen, fallback, secure, warmUp, zones and callers.
See docs/operating/configuration-in-git.md.

Exits with 6 if an object is blocked, such as by a rollout. Otherwise --diff
exits with 9 if there is a difference.

Examples:
  rollcall apply -f databases.yaml
  rollcall apply -f registry/ --source shop --prune --diff
  rollcall apply -f registry/ --source shop --prune
  ./inventory.sh | rollcall apply -f - --output json`;

interface ApplyFlags extends ReconcileFlags {
  readonly file: readonly string[];
  readonly dryRun?: true;
  readonly allowEmpty?: true;
}

export function addApplyCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  const apply = program
    .command('apply')
    .summary('set instances, policies, settings and roles from files')
    .description(
      'Makes the persistent instances, policies, settings and roles of the cluster agree with the files. It validates ' +
        'all files first, and changes only what differs. `rollcall dump` prints the present state as such a file.',
    )
    .requiredOption(
      '-f, --file <file...>',
      'YAML or JSON files, folders of them, or - for standard input; may be repeated',
      collecting(String),
    )
    .option('--diff', 'show the difference, and change nothing')
    .option('--source <name>', 'a stable name for these files, under which the cluster records their objects', single)
    .option('--prune', 'remove what this source has applied before, and the files no longer have')
    .option('--allow-empty', 'let --prune accept files whose sections are all empty')
    .option('--force', 'also change or prune what is blocked, such as the route of a rollout')
    .option('--reason <text>', 'for the history of settings, policies and removed instances')
    .addOption(
      new Option('--dry-run', 'check the files and print the requests, but do not send them').conflicts('diff'),
    )
    .addHelpText('after', examples)
    .action(async (flags: ApplyFlags) => {
      checkFlags(flags);
      const context = contextOf(apply, io);
      try {
        done(await applyFiles(context, flags));
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
        // A wrong default looks like a mistake of each object that uses it.
        checkDefaultNamespace(context);
        throw invalidFileError(error, applyHint);
      }
    });
}

function checkFlags({ allowEmpty, dryRun, prune, reason = '', source }: ApplyFlags): void {
  const reject = (field: string, message: string, hint: string): never => {
    throw new CliError(exitCodes.usage, `--${field} ${message}`, hint, { field });
  };
  if (prune && source === undefined)
    reject('prune', 'needs --source', 'give these files a name that stays the same at each run, such as --source shop');
  if (source !== undefined && !isSourceName(source)) reject('source', 'is not a valid name', `write ${sourceNameText}`);
  if (prune && dryRun) reject('dry-run', 'contacts no member, so it cannot show what --prune removes', 'use --diff');
  if (allowEmpty && !prune) reject('allow-empty', 'needs --prune', 'add it, or leave this out');
  const { reasonBytesMax } = apiLimits;
  if (Buffer.byteLength(reason) > reasonBytesMax) reject('reason', `has over ${reasonBytesMax} bytes`, 'shorten it');
}

function checkDefaultNamespace({ namespace }: CliContext): void {
  checkNamespace('--namespace', namespace);
  if (namespace !== '') return;
  const hint = 'name one; is the variable that should hold it not set?';
  throw new CliError(exitCodes.usage, '--namespace or ROLLCALL_NAMESPACE is empty', hint, { field: 'namespace' });
}

/** A dump names its namespace, so `-n` cannot copy it to another. */
function noteOtherNamespace(context: CliContext, objects: readonly { readonly namespace: string }[]): void {
  const named = objects.map(({ namespace }) => namespace).filter((namespace) => namespace !== '');
  if (!context.namespaceGiven || named.length === 0 || named.includes(context.namespace)) return;
  if (context.output.format === 'json') return;
  context.output.message(`note: no object is in ${context.namespace}; the files name their own namespace, ${named[0]}`);
}

/** Resolves with the exit code. */
async function applyFiles(context: CliContext, flags: ApplyFlags): Promise<number> {
  // Loaded only here: no other command needs the field checks.
  const { othersOf, readDeclarations, warningsOf } = await import('./declarations.ts');
  const declarations = await readDeclarations(flags.file, context.io, { namespace: context.namespace, ...flags });
  for (const each of warningsOf(declarations)) context.output.message(`warning: ${formatFileProblem(each)}`);
  const others = othersOf(declarations).map(({ kind, name, namespace }) => ({ kind, namespace, name }));
  if (flags.dryRun) {
    const batches = batchesOf(declarations.instances).map((batch) => batch.map(shownInstance));
    await context.output.json('rollcall.apply-request.v1', { dryRun: true, batches, ...(others[0] && { others }) });
    return exitCodes.ok;
  }
  if (others.length > 0 || (flags.source ?? flags.diff) !== undefined) {
    checkDefaultNamespace(context);
    noteOtherNamespace(context, [...others, ...declarations.instances.map(({ instance }) => instance)]);
    const { reconcile } = await import('./reconcile.ts');
    return withRetryNotices(context, (client) => reconcile(client, context, declarations, flags));
  }
  // This compares nothing, so it needs only the permission to register.
  await withRetryNotices(context, async (client) => {
    await applyAll(client, context, batchesOf(declarations.instances));
  });
  return exitCodes.ok;
}

function shownInstance({ instance }: Declared): Declared['instance'] {
  const { check, moreChecks } = instance;
  return {
    ...instance,
    ...(check && { check: withoutHeaderValues(check) }),
    ...(moreChecks && { moreChecks: moreChecks.map(withoutHeaderValues) }),
  };
}

const applyHint =
  'correct the file; `rollcall check FILE` lists all format errors, `rollcall apply --help` has an example';

/** Builds an error that lists at most one screenful of problems. */
export function invalidFileError({ problems }: FileError, hint: string): CliError {
  const shown = problems.slice(0, applyLimits.problemsShown).map(formatFileProblem);
  const rest = problems.length - shown.length;
  const message = [...shown, ...(rest > 0 ? [`and ${rest} more`] : [])].join('\n');
  const field = problems[0]?.field === '' ? undefined : problems[0]?.field;
  return new CliError(exitCodes.usage, message, hint, { reason: 'INVALID_FIELD', field });
}

/** Splits the instances, in order, into batches that each fit one request. */
export function batchesOf(declared: readonly Declared[]): Declared[][] {
  const { batchBytesMax: bytesMax, batchInstancesMax: countMax } = applyLimits;
  return inBatches(declared, {
    countMax,
    bytesMax,
    bytesOf: (each) => Buffer.byteLength(JSON.stringify(each.instance)),
  });
}

type Applied = JsonFields<'rollcall.apply.v1'>['instances'][number];
const outcomes = { registered: 'registered', replaced: 'replaced', kept: 'unchanged' } as const;

async function applyAll(client: RollcallClient, context: CliContext, batches: readonly Declared[][]): Promise<void> {
  const { output } = context;
  const applied: Applied[] = [];
  let member = '';
  let failure: CliError | undefined;
  for (const batch of batches) {
    try {
      const response = await client.batchRegister({
        instances: batch.map(({ instance }) => ({ ...instance, keepEqual: true })),
        lifetime: { persistent: true },
      });
      ({ member } = response.header);
      const outcomes = outcomesOf(batch, response);
      applied.push(...outcomes);
      if (output.format === 'table') {
        await output.lines(
          outcomes.map(({ outcome, service, id, incarnation }) => line(outcome, service, id, incarnation)),
        );
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      failure = rejectedBy(error, batch);
      break;
    }
  }
  const count = (wanted: Applied['outcome']): number => applied.filter(({ outcome }) => outcome === wanted).length;
  const registered = count('registered');
  const replaced = count('replaced');
  const unchanged = count('unchanged');
  if (output.format === 'json') {
    if (failure === undefined || applied.length > 0) {
      await output.json('rollcall.apply.v1', { registered, replaced, unchanged, instances: applied, member });
    }
  } else {
    const left = batches.flat().length - applied.length;
    const rest = left === 0 ? '' : `, ${counted(left, 'instance')} not applied`;
    output.message(`${registered} registered, ${replaced} replaced, ${unchanged} unchanged${rest}`);
  }
  if (failure !== undefined) throw failure;
}

function line(outcome: string, service: string, id: string, incarnation: number): string {
  return `${outcome.padEnd('registered'.length)}  ${service}/${id}: incarnation ${incarnation}`;
}

function outcomesOf(batch: readonly Declared[], { header, results }: BatchRegistered): Applied[] {
  return batch.map(({ instance, file }, i): Applied => {
    const { namespace, service, id } = instance;
    const { status, incarnation } = results[i] ?? { status: 'unrecognised', incarnation: 0 };
    const outcome = status === 'unrecognised' ? status : outcomes[status];
    return { file, namespace, service, id, outcome, incarnation, revision: header.revision };
  });
}

/** Translates the batch index in a server error into a file position. */
function rejectedBy(error: ClientError, batch: readonly Declared[]): CliError {
  const failure = cliErrorOf(error);
  const [whole = '', index = '', field = ''] = /^items\[(\d+)\](?:\.instance)?\.?(.*)$/.exec(error.field ?? '') ?? [];
  const declared = batch[Number(index)];
  if (whole === '' || declared === undefined) return failure;
  const { file, line: at, path } = declared;
  const place = [path, field].filter((part) => part !== '').join('.');
  const text = failure.message.replace(whole, '').replace(/^: /, '');
  const { hint, reason, code, mayHaveApplied } = failure;
  const message = `${file}:${at}: ${place === '' ? '' : `${place}: `}${text}`;
  return new CliError(failure.exitCode, message, hint, { reason, code, mayHaveApplied, field: place });
}
