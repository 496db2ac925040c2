import type { Command } from 'commander';
import { FileError, formatFileProblem, textOf } from '../../base/text/file-text.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { BatchRegistered } from '../../client/types.ts';
import { applyLimits } from './apply-limits.ts';
import type { Declared } from './apply-file.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { counted } from '../../base/text/quantities.ts';
import { collecting } from '../values.ts';

const examples = `
A file has one or more YAML or JSON documents; JSON documents may also follow
each other line by line. Each document is one instance, or has a list of them
under "instances", as \`rollcall discover SERVICE --output json\` prints it:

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
      weight: 50
      tags: [replica]
      region: eu-1
      zone: eu-1a
      check: tcp

Fields: namespace (default: --namespace), service, id, endpoints, version,
weight, tags, metadata, region, zone, status, and check: how the members check
the instance, as --health of "rollcall register", or with the keys kind,
endpoint, path, grpcService, host, tls, intervalMs, timeoutMs, rise and fall.

Examples:
  rollcall apply -f databases.yaml
  rollcall apply -f databases.yaml -f queues.json --dry-run
  ./inventory.sh | rollcall apply -f - --output json`;

export function addApplyCommand(program: Command, io: CliIo): void {
  const apply = program
    .command('apply')
    .summary('register persistent instances from files')
    .description(
      'Registers the instances that the files declare. They stay until they are deregistered. Instances that are ' +
        'already registered with the same content do not change. Batches of at most 1,000 instances are registered ' +
        'completely or not at all.',
    )
    .requiredOption('-f, --file <file>', 'YAML or JSON file, - for standard input; may be repeated', collecting(String))
    .option('--dry-run', 'check the files and print the requests, but do not send them')
    .addHelpText('after', examples)
    .action(async ({ file: files, dryRun }: { readonly file: readonly string[]; readonly dryRun?: true }) => {
      const context = contextOf(apply, io);
      const declared = await readDeclared(files, context);
      const batches = batchesOf(declared);
      // Validate everything first: a member would find a mistake only after applying the earlier batches.
      await validateLocally(declared);
      if (dryRun === true) {
        const plan = batches.map((batch) => batch.map(({ instance }) => instance));
        await context.output.json('rollcall.apply-request.v1', { dryRun: true, batches: plan });
      } else {
        await withRetryNotices(context, (client) => applyAll(client, context, batches));
      }
    });
}

async function readDeclared(files: readonly string[], { io, namespace }: CliContext): Promise<Declared[]> {
  if (files.filter((file) => file === '-').length > 1) {
    const hint = 'use - once; standard input may have many documents';
    throw new CliError(exitCodes.usage, 'standard input is given twice', hint, { field: 'file' });
  }
  // Loaded only here: no other command needs its field checks.
  const { checkUnique, parseDeclared } = await import('./apply-file.ts');
  const declared: Declared[] = [];
  let bytesLeft = applyLimits.bytesMax;
  try {
    for (const file of files) {
      const bytes = await bytesOf(file, io, bytesLeft);
      bytesLeft -= bytes.length;
      for (const each of parseDeclared(textOf(bytes, file), file, namespace)) declared.push(each);
    }
    checkUnique(declared);
  } catch (error) {
    throw error instanceof FileError ? invalidFileError(error, applyHint) : error;
  }
  return declared;
}

async function validateLocally(declared: readonly Declared[]): Promise<void> {
  const { rejectionsOf } = await import('./apply-file.ts');
  const problems = await rejectionsOf(declared);
  if (problems.length > 0) throw invalidFileError(new FileError(problems), applyHint);
}

const applyHint = 'correct the file; `rollcall check FILE` lists all mistakes, `rollcall apply --help` has an example';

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
  const batches: Declared[][] = [];
  let bytes = 0;
  for (const each of declared) {
    const size = Buffer.byteLength(JSON.stringify(each.instance));
    const batch = batches.at(-1);
    bytes += size;
    if (batch !== undefined && batch.length < applyLimits.batchInstancesMax && bytes <= applyLimits.batchBytesMax) {
      batch.push(each);
    } else {
      batches.push([each]);
      bytes = size;
    }
  }
  return batches;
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
  const outcomes = cliErrorOf(error);
  const [whole = '', index = '', field = ''] = /^items\[(\d+)\](?:\.instance)?\.?(.*)$/.exec(error.field ?? '') ?? [];
  const declared = batch[Number(index)];
  if (whole === '' || declared === undefined) return outcomes;
  const { file, line: at, path } = declared;
  const place = [path, field].filter((part) => part !== '').join('.');
  const text = outcomes.message.replace(whole, '').replace(/^: /, '');
  const { hint, reason, code, mayHaveApplied } = outcomes;
  const message = `${file}:${at}: ${place === '' ? '' : `${place}: `}${text}`;
  return new CliError(outcomes.exitCode, message, hint, { reason, code, mayHaveApplied, field: place });
}
