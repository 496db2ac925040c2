import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { basename, resolve } from 'node:path';
import type { Writable } from 'node:stream';
import type { Command } from 'commander';
import { NewFile } from '../../base/new-file.ts';
import type { RollcallClient } from '../../client/client.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { formatBytes } from '../../base/text/quantities.ts';
import type { SnapshotContent } from './snapshot-content.ts';
import { printContent } from './snapshot-text.ts';

const examples = `
Examples:
  rollcall snapshot save backup.rollcall
  rollcall snapshot save "rollcall-$(date +%F).rollcall"
  rollcall snapshot save backup.rollcall --stale
  rollcall snapshot save - | ssh backups 'cat > rollcall.rollcall'`;

interface Flags {
  readonly force?: true;
  readonly stale?: true;
}

/** Minimum interval between updates. */
const progressEveryMs = 200;
const eraseLine = '\r\u001b[K';

/** Shows backup progress on standard error, if that is a terminal. */
class ProgressLine {
  readonly #stream: Writable;
  readonly #isShown: boolean;
  #bytes = 0;
  #expectedBytes = 0;
  #shownMs = Number.NEGATIVE_INFINITY;

  /** @param isWanted False for JSON output. */
  constructor(stream: Writable, isWanted: boolean) {
    this.#stream = stream;
    this.#isShown = isWanted && 'isTTY' in stream && stream.isTTY === true;
  }

  add(bytes: number, expectedBytes: number): void {
    this.#bytes += bytes;
    this.#expectedBytes += expectedBytes;
    const nowMs = performance.now();
    if (!this.#isShown || nowMs - this.#shownMs < progressEveryMs) return;
    this.#shownMs = nowMs;
    const rest = this.#bytes < this.#expectedBytes ? ` of about ${formatBytes(this.#expectedBytes)}` : '';
    this.#stream.write(`${eraseLine}${formatBytes(this.#bytes)}${rest}`);
  }

  end(): void {
    if (this.#isShown) this.#stream.write(eraseLine);
  }
}

export function addSaveCommand(snapshot: Command, io: CliIo): void {
  snapshot
    .command('save')
    .summary('write a backup of the cluster to a file')
    .description(
      'Writes everything that the cluster has acknowledged to a file that only you can read, and checks it. The ' +
        'cluster keeps serving meanwhile. The file holds secret settings and token hashes. You need the permission ' +
        '`admin`.',
    )
    .argument('<file>', 'the new file, - for standard output')
    .option('--force', 'overwrite an existing file')
    .option('--stale', 'save the state of one member, even without a leader; it may lack the latest writes')
    .addHelpText('after', examples)
    .action(async (file: string, flags: Flags, command: Command) => {
      const context = contextOf(command, io);
      if (file === '-') await saveToOutput(context, flags);
      else await saveToFile(context, file, flags);
    });
}

async function saveToFile(context: CliContext, file: string, flags: Flags): Promise<void> {
  const replaces = flags.force === true;
  const path = resolve(context.io.workingDirectory, file);
  await checkPlace(path, file, replaces);
  const content = await withRetryNotices(context, async (client) => {
    const target = await NewFile.open(path, `${path}.${randomBytes(4).toString('hex')}.part`).catch(
      (error: unknown) => {
        throw (error as NodeJS.ErrnoException).code === 'ENOENT' ? noDirectory(file) : error;
      },
    );
    try {
      const saved = await save(context, client, { file, ...flags }, (bytes) => target.write(bytes));
      await target.finish(replaces).catch((error: unknown) => {
        throw (error as NodeJS.ErrnoException).code === 'EEXIST' ? fileExists(file) : error;
      });
      return saved;
    } finally {
      await target.discard();
    }
  });
  await printContent(context.output, file, content, `saved ${formatBytes(content.bytes)} to ${file}`);
}

async function saveToOutput(context: CliContext, flags: Flags): Promise<void> {
  const { io, output } = context;
  if (output.isTerminal) {
    const hint = 'name a file, or send the output into a file or another program';
    throw new CliError(exitCodes.usage, 'cannot write a binary backup to a terminal', hint, { field: 'file' });
  }
  // Unlike in other commands, a closed pipe is a failure: a part of a backup is worthless.
  const write = async (bytes: Uint8Array): Promise<void> => {
    const error = await new Promise<Error | null | undefined>((done) => io.stdout.write(bytes, done));
    if (!error) return;
    const message = `the backup is incomplete, since standard output could not be written: ${error.message}`;
    const hint = 'check the disk, or the program that reads it; then save it again';
    throw new CliError(exitCodes.other, message, hint, { reason: 'OUTPUT_FAILED' });
  };
  await withRetryNotices(context, (client) => save(context, client, { file: 'the backup', ...flags }, write));
}

/** Verifies the backup while downloading, so that a bad one is noticed while a good one can still be made. */
async function save(
  { io, output }: CliContext,
  client: RollcallClient,
  { file, stale }: Flags & { readonly file: string },
  write: (bytes: Uint8Array) => Promise<void>,
): Promise<SnapshotContent> {
  // Loaded only here: no other command needs it.
  const { contentOf } = await import('./snapshot-content.ts');
  const progress = new ProgressLine(io.stderr, output.format === 'table');
  const options = { consistency: stale === true ? 'stale' : 'linearizable', signal: io.interrupted() } as const;
  async function* written(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const { data, expectedBytes } of client.cluster.backup(options)) {
      await write(data);
      progress.add(data.length, expectedBytes);
      yield data;
    }
  }
  const content = await contentOf(written(), file).finally(() => progress.end());
  if (stale === true)
    output.message(`note: this is the state of member ${content.head.memberId}, which may lack the latest writes`);
  return content;
}

async function checkPlace(path: string, file: string, replaces: boolean): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return;
  // Replacing a device or a pipe would break its other users.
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
