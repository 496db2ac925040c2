import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { basename, resolve } from 'node:path';
import type { Command } from 'commander';
import { NewFile } from '../../base/new-file.ts';
import type { RollcallClient } from '../../client/client.ts';
import { type CliContext, type CliIo, contextOf, withAnswers } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { formatBytes } from '../values.ts';
import { ProgressLine } from './progress-line.ts';
import type { SnapshotContent } from './snapshot-content.ts';
import { tellContent } from './snapshot-text.ts';

const examples = `
Examples:
  rollcall snapshot save backup.rollcall
  rollcall snapshot save "rollcall-$(date +%F).rollcall"
  rollcall snapshot save - | ssh backups 'cat > rollcall.rollcall'`;

export function addSaveCommand(snapshot: Command, io: CliIo): void {
  snapshot
    .command('save')
    .summary('write a backup of the cluster to a file')
    .description(
      'Writes everything that the cluster has acknowledged to a file that only you can read, and checks it. The ' +
        'cluster keeps serving meanwhile. The file holds secret settings and hashes of tokens. You need the right ' +
        '`admin`.',
    )
    .argument('<file>', 'the new file, - for standard output')
    .option('--force', 'replace a file of this name')
    .addHelpText('after', examples)
    .action(async (file: string, { force }: { readonly force?: true }, command: Command) => {
      const context = contextOf(command, io);
      if (file === '-') await saveToOutput(context);
      else await saveToFile(context, file, force === true);
    });
}

async function saveToFile(context: CliContext, file: string, replaces: boolean): Promise<void> {
  const path = resolve(context.io.workingDirectory, file);
  await checkPlace(path, file, replaces);
  const content = await withAnswers(context, async (client) => {
    const target = await NewFile.open(path, `${path}.${randomBytes(4).toString('hex')}.part`).catch(
      (error: unknown) => {
        throw (error as NodeJS.ErrnoException).code === 'ENOENT' ? noDirectory(file) : error;
      },
    );
    try {
      const saved = await save(context, client, file, (bytes) => target.write(bytes));
      await target.finish(replaces).catch((error: unknown) => {
        throw (error as NodeJS.ErrnoException).code === 'EEXIST' ? fileExists(file) : error;
      });
      return saved;
    } finally {
      await target.discard();
    }
  });
  await tellContent(context.output, file, content, `saved ${formatBytes(content.bytes)} to ${file}`);
}

async function saveToOutput(context: CliContext): Promise<void> {
  const { io, output } = context;
  if (output.isTerminal) {
    const hint = 'name a file, or send the output into a file or another program';
    throw new CliError(exitCodes.usage, 'a backup is not text for a terminal', hint, { field: 'file' });
  }
  const gone = io.readerGone();
  try {
    await withAnswers(context, (client) => save(context, client, 'the backup', (bytes) => output.data(bytes), gone));
  } catch (error) {
    // The reader of the output has gone: no failure, as with every command.
    if (!gone.aborted) throw error;
  }
}

/** Reads a backup and checks it on the way, so that a bad one is noticed while a good one can still be made. */
async function save(
  { io, output }: CliContext,
  client: RollcallClient,
  file: string,
  write: (bytes: Uint8Array) => Promise<void>,
  gone?: AbortSignal,
): Promise<SnapshotContent> {
  // Loaded only here: no other command needs it.
  const { contentOf } = await import('./snapshot-content.ts');
  const signals = [io.interrupted(), ...(gone === undefined ? [] : [gone])];
  const progress = new ProgressLine(io.stderr, output.format === 'table');
  async function* written(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const { data, expectedBytes } of client.cluster.backup({ signal: AbortSignal.any(signals) })) {
      await write(data);
      progress.add(data.length, expectedBytes);
      yield data;
    }
  }
  try {
    return await contentOf(written(), file);
  } finally {
    progress.end();
  }
}

async function checkPlace(path: string, file: string, replaces: boolean): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return;
  // To replace a device or a pipe would break what others use.
  if (!found.isFile()) {
    const hint = found.isDirectory() ? `name a file in it: ${basename(path)}/backup.rollcall` : 'name a file, or -';
    throw new CliError(exitCodes.usage, `${file} is not a file`, hint, { field: 'file' });
  }
  if (!replaces) throw fileExists(file);
}

function fileExists(file: string): CliError {
  const hint = 'name another file, or replace this one with --force';
  return new CliError(exitCodes.usage, `${file} exists`, hint, { field: 'file' });
}

function noDirectory(file: string): CliError {
  const hint = 'make the directory, or name a file in another one';
  return new CliError(exitCodes.usage, `the directory of ${file} does not exist`, hint, { field: 'file' });
}
