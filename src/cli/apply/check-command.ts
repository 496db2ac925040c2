import type { Command } from 'commander';
import type { FileProblem } from '../../base/text/file-text.ts';
import { formatFileProblem } from '../../base/text/file-text.ts';
import { isFolder } from './input-files.ts';
import { applyLimits } from './apply-limits.ts';
import type { Checked } from './check-files.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import { counted } from '../../base/text/quantities.ts';

const examples = `
Examples:
  rollcall check a.yaml b.yaml c.yaml
  rollcall check databases.yaml --output json
  ./inventory.sh | rollcall check -`;

export function addCheckCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('check')
    .summary('validate configuration files')
    .description(
      'Lists every error in files for serve, apply, gateway and sync, with its line and how to correct it. ' +
        'Starts nothing and contacts no member. Exits with 2 if there is an error.',
    )
    .argument('<file...>', 'files of any of these kinds, folders for apply, or - for standard input')
    .addHelpText('after', examples)
    .action(async (files: readonly string[], _: unknown, command: Command) => {
      const context = contextOf(command, io);
      const checked: (Checked & { readonly file: string })[] = [];
      for (const file of files) checked.push(...(await checkNamed(file, context)));
      const isWell = checked.every(({ problems }) => problems.length === 0);
      if (context.output.format === 'json') {
        const reports = checked.map(({ file, kind, problems, warnings }) => ({
          file,
          kind,
          problems: problems.map(jsonOf),
          warnings: warnings.map(jsonOf),
        }));
        await context.output.json('rollcall.check.v1', { ok: isWell, files: reports });
      } else {
        for (const each of checked)
          await context.output.lines(linesOf(each).map((line) => context.output.advice(line)));
      }
      done(isWell ? exitCodes.ok : exitCodes.usage);
    });
}

async function checkNamed(
  file: string,
  { io, namespace }: CliContext,
): Promise<(Checked & { readonly file: string })[]> {
  // Loaded only here: no other command needs its checks.
  const { checkFile, checkFolder } = await import('./check-files.ts');
  const { workingDirectory, environment } = io;
  try {
    if (await isFolder(file, workingDirectory)) return await checkFolder(file, io, namespace);
    const bytes = await bytesOf(file, io, applyLimits.bytesMax);
    return [{ file, ...(await checkFile(bytes, file, { workingDirectory, environment, namespace })) }];
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const text = `${error.message.replace(`${file} `, '')}; ${error.hint}`;
    return [{ file, kind: null, content: '', problems: [{ file, line: 0, field: '', text }], warnings: [] }];
  }
}

function linesOf({ file, content, problems, warnings }: Checked & { readonly file: string }): string[] {
  const reports = [
    ...problems.map(formatFileProblem),
    ...warnings.map((each) => `${formatFileProblem(each)} (a warning)`),
  ];
  const sum = problems.length === 0 ? `ok: ${content}` : counted(problems.length, 'mistake');
  return [...reports, `${file}: ${sum}`];
}

function jsonOf({ line, field, text }: FileProblem) {
  return { line: line === 0 ? null : line, field: field === '' ? null : field, message: text };
}
