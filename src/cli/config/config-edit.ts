import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { Command } from 'commander';
import { withKeyAdvice } from './config-errors.ts';
import { putPreserving } from './config-put.ts';
import { noteRelease } from './config-shares.ts';
import { isText } from './config-text.ts';
import { printWritten, withChangeOptions } from './config-writes.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';

interface EditFlags {
  readonly reason?: string;
}

export function addEdit(config: Command, io: CliIo): void {
  const edit = config
    .command('edit <key>')
    .summary('change a value in your editor')
    .description(
      'Opens the value in $VISUAL or $EDITOR, and writes it if you have changed it. If somebody else has changed the ' +
        'key in the meantime, exits with 6 and keeps your text. A trailing newline that the editor ' +
        'adds is ignored.',
    );
  withChangeOptions(edit)
    .addHelpText(
      'after',
      '\nExamples:\n  rollcall config edit web/nginx.conf\n  EDITOR=nano rollcall config edit web/nginx.conf',
    )
    .action(async (key: string, { reason }: EditFlags) => editKey(contextOf(edit, io), key, reason));
}

async function editKey(context: CliContext, key: string, reason: string | undefined): Promise<void> {
  const { namespace, output } = context;
  const { entry } = await withRetryNotices(context, (client) => client.config.get(key, { namespace }));
  if (entry !== undefined && !isText(entry.value)) {
    const hint = `use a file: \`rollcall config set ${quoteIfNeeded(key)} --file FILE\``;
    throw new CliError(exitCodes.usage, `the value of ${key} is binary and cannot be edited`, hint, { field: 'key' });
  }
  // Only this user can read the directory: the value may be secret.
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-edit-'));
  const file = join(directory, basename(key) || 'value');
  let isKept = false;
  try {
    const before = entry?.text ?? '';
    await writeFile(file, before, { mode: 0o600 });
    await openEditor(file, context.io);
    const after = stripAddedNewline(await readFile(file), before);
    if (Buffer.compare(after, Buffer.from(before)) === 0) {
      output.message(`${key} is as it was: nothing was changed`);
      return;
    }
    isKept = true;
    const condition = entry === undefined ? { ifAbsent: true } : { ifVersion: entry.version };
    await withKeyAdvice(context, key, async (client) => {
      const written = await putPreserving(client, namespace, key, after, { ...condition, reason });
      isKept = false;
      await printWritten(context, key, written);
      await noteRelease(client, context, key);
    });
  } finally {
    if (isKept) output.message(`your text is in ${file}`);
    else await rm(directory, { recursive: true, force: true });
  }
}

/** Strips the trailing newline that most editors add, unless the original value had one. */
function stripAddedNewline(after: Buffer, before: string): Buffer {
  return !before.endsWith('\n') && after.at(-1) === 0x0a ? after.subarray(0, -1) : after;
}

/** The editor shares our terminal, so that it stays in the foreground. We ignore signals while it runs. */
async function openEditor(file: string, io: CliIo): Promise<void> {
  const { EDITOR = '', VISUAL = '' } = io.environment;
  const editor = VISUAL || EDITOR || 'vi';
  if (editor === 'vi' && io.prompt === undefined) {
    const hint = 'set VISUAL or EDITOR to an editor that needs none, or use `rollcall config set`';
    throw new CliError(exitCodes.usage, 'vi needs a terminal', hint, { field: 'EDITOR' });
  }
  const stopListening = io.onSignal(() => {});
  try {
    // As git does: the variable may hold options.
    const child = spawn('/bin/sh', ['-c', `${editor} "$@"`, editor, file], {
      stdio: 'inherit',
      env: { ...io.environment },
    });
    const [code] = (await once(child, 'exit')) as [number | null];
    if (code === 0) return;
    const hint = 'set EDITOR to your editor, such as EDITOR=nano';
    throw new CliError(exitCodes.other, `${editor} ended with ${code ?? 'a signal'}: nothing was changed`, hint, {
      reason: 'COMMAND_NOT_STARTED',
      field: 'EDITOR',
    });
  } finally {
    stopListening();
  }
}
