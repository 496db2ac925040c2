import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { Writable } from 'node:stream';
import { Command, CommanderError } from 'commander';
import { ClientError } from '../client/client-error.ts';
import { quoteIfNeeded } from '../format/shell-quote.ts';
import { isOnCommandLine } from './access/chosen-cluster.ts';
import { addCommands } from './commands.ts';
import { addGlobalOptions, type CliIo, outputOf, streamsOf } from './context.ts';
import { CliError, cliErrorOf, exitCodes } from './exit-codes.ts';
import { fileErrorOf } from './file-error.ts';
import { namespacedLists, pathOf, spanningLists } from './habits/aliases.ts';
import { hintFor } from './habits/hints.ts';
import { readVerb } from './habits/list-words.ts';
import { chosenReading, givenOption, type Reading, readServiceOrKey } from './habits/printed-names.ts';
import { mayNeedSpelling, type Spelled, spelledOut } from './habits/spellings.ts';
import { allFlag, configureHelp, fitted, helpColumns } from './help.ts';
import { Output } from './output/output.ts';
import { packageVersion } from './package-version.ts';
import { namingCommands } from './output/names.ts';
import { checkWindows } from './windows.ts';

const versionFlag = '--version';
const helpHint = 'add --help to see how the command works, with examples';

/** Commands that have a configuration of their own, and use no login. */
const servers: ReadonlySet<string> = new Set(['agent', 'dev', 'gateway', 'serve']);

/** Runs one command line, without the name of the program. Resolves with the exit code; never rejects. */
export async function runCli(args: readonly string[], started: CliIo): Promise<number> {
  let exitCode: number = exitCodes.ok;
  let takesStale = false;
  const { own: typed, command } = split(args);
  const discarded = new Writable({ write: (_chunk, _encoding, done) => done() });
  const silent = { ...started, stdout: discarded, stderr: discarded };
  const parser = (): Command => buildProgram(silent, { args: typed, command, quietErrors: true, done: () => {} });
  const spelled = (known: Command = parser()): Spelled => spelledOut(known, typed, command !== undefined);
  const known = mayNeedSpelling(typed) ? parser() : undefined;
  const reading: Reading = known === undefined ? { args: typed } : await chosenReading(spelled(known), known, silent);
  const { args: own, failure, found, namePrefix, note } = reading;
  // Suggested commands must include both, or they would change a key or service somewhere else.
  const place = ['--context', '--namespace'].flatMap((option) => {
    const value = givenOption(own, option);
    return value === undefined ? [] : [option, quoteIfNeeded(value)];
  });
  const programName = [started.programName, ...place].join(' ');
  const io = { ...started, programName, namePrefix };
  const format = wantedFormat(own, io);
  const program = buildProgram(io, {
    args: own,
    command,
    quietErrors: format !== 'table',
    done: (code) => {
      exitCode = code;
    },
  });
  program.hook('preAction', (_, action) => {
    takesStale = action.options.some(({ long }) => long === '--stale') && action.getOptionValue('stale') !== true;
    if (failure !== undefined) throw failure;
    // The lookup depends on permissions, so the same name can mean something else to another user.
    if (found !== undefined && format === 'table') outputOf(action, io).message(`note: this is the instance ${found}`);
    applyOutputOption(action);
    return namePrefix === undefined ? readVerb(action, io) : undefined;
  });
  try {
    checkArgumentText(own);
    await program.parseAsync(asParsed(program, own), { from: 'user' });
    await checkWritten(io);
    return exitCode;
  } catch (error) {
    return report(error, io, {
      format,
      takesStale,
      note,
      instead: error instanceof CommanderError ? habitHint(error, spelled().words) : undefined,
      dashed: command === undefined ? dashedExample(own, error) : undefined,
    });
  }
}

/** Other ways to ask for the version. */
const versionWords: ReadonlySet<string> = new Set(['-v', '-V', 'version']);

/** Turns `help cluster status` into `cluster status --help`. An unknown command gets its usual error. */
function asParsed({ commands }: Command, args: readonly string[]): readonly string[] {
  const [first = '', ...words] = args;
  if (versionWords.has(first) && words.length === 0) return [versionFlag];
  if (first !== 'help' || words.length === 0) return args;
  if (words[0] === allFlag) return ['--help'];
  return commands.some((each) => each.name() === words[0]) ? [...words, '--help'] : words;
}

/** Fails if output was lost, so that a truncated file does not look complete. A closed pipe is not a failure. */
async function checkWritten(io: CliIo): Promise<void> {
  const error = await io.outputFailure();
  if (error === undefined) return;
  const message = `standard output could not be written: ${error.message}`;
  const hint = 'check whether the disk is full, or write somewhere else';
  throw new CliError(exitCodes.other, message, hint, { reason: 'OUTPUT_FAILED' });
}

/** Everything after the first `--` is a command to start and is not parsed here. */
function split(args: readonly string[]): { readonly own: string[]; readonly command: readonly string[] | undefined } {
  const at = args.indexOf('--');
  return at < 0 ? { own: [...args], command: undefined } : { own: args.slice(0, at), command: args.slice(at + 1) };
}

export interface ProgramOptions {
  /** The arguments to parse, without a command after `--`. */
  readonly args?: readonly string[];
  /** The command after `--`; undefined if there is no `--`. */
  readonly command: readonly string[] | undefined;
  /** Suppress the help text after a usage error. */
  readonly quietErrors: boolean;
  /** Sets the exit code of a command that does not throw. */
  readonly done: (exitCode: number) => void;
}

/** The whole command line. Completion and the reference pages read it too. */
export function buildProgram(io: CliIo, { args = [], command, quietErrors, done }: ProgramOptions): Command {
  const program: Command = new Command('rollcall')
    .description('A service registry: processes register, clients discover and watch.')
    .helpOption('-h, --help', 'show help for a command')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => void io.stdout.write(fitted(text, io.screen?.size().columns)),
      writeErr: (text) => {
        if (!quietErrors) io.stderr.write(fitted(text, io.screen?.size().columns));
      },
      // `runCli` prints errors, because it knows what to try next.
      outputError: () => {},
      getOutHelpWidth: () => helpColumns,
      getErrHelpWidth: () => helpColumns,
    })
    .hook('preAction', (_, action) => {
      if (command !== undefined && !action.usage().includes('-- <')) {
        const hint =
          'only `rollcall run`, `rollcall watch`, `rollcall lock`, `rollcall identity` and `rollcall notify` start a command';
        throw new CliError(exitCodes.usage, `${action.name()} takes no command after --`, hint);
      }
      checkWindows(action, command !== undefined);
      readServiceOrKey(action, io.namePrefix);
      const isPlainGateway = action.name() === 'gateway' && action.getOptionValue('config') === undefined;
      if (
        action.parent === program &&
        servers.has(action.name()) &&
        !isPlainGateway &&
        isOnCommandLine(action, 'context')
      ) {
        const hint = `remove it; \`rollcall ${action.name()} --help\` says how it finds its cluster`;
        throw new CliError(exitCodes.usage, `--context does not apply to ${action.name()}`, hint, { field: 'context' });
      }
    });
  configureHelp(program, io, args.includes(allFlag));
  addGlobalOptions(program);
  addCommands(args, program, io, done, command);
  program.helpCommand('help [command]', 'show help for a command');
  checkRequiredLast(program);
  if (!isVersionOfCommand(program, args)) program.version(packageVersion(), versionFlag, 'print the version');
  return program;
}

/** Commander checks required options before unknown ones, and would report a misspelt option as missing. */
function checkRequiredLast(program: Command): void {
  const required = program.commands.flatMap(({ options }) => options.filter(({ mandatory }) => mandatory));
  for (const option of required) option.makeOptionMandatory(false);
  program.hook('preAction', (_, action) => {
    const missing = action.options.find(
      (option) => required.includes(option) && action.getOptionValue(option.attributeName()) === undefined,
    );
    if (missing === undefined) return;
    const message = `required option '${missing.flags}' not specified`;
    throw new CliError(exitCodes.usage, message, helpHint, { field: missing.name() });
  });
}

/** After the name of a command, --version is an option of that command. */
function isVersionOfCommand(program: Command, args: readonly string[]): boolean {
  const at = args.findIndex((arg) => arg === versionFlag || arg.startsWith(`${versionFlag}=`));
  return args.slice(0, Math.max(0, at)).some((arg) => program.commands.some((each) => each.name() === arg));
}

type ErrorFormat = 'table' | 'json' | 'yaml';

/** The format of errors, even if the options cannot be parsed. */
function wantedFormat(args: readonly string[], { environment }: CliIo): ErrorFormat {
  const format = givenOption(args, '--output') ?? environment['ROLLCALL_OUTPUT'];
  return format === 'json' || format === 'yaml' ? format : 'table';
}

/** What to type instead, if the mistake is a habit from another tool. */
function habitHint({ code, message }: CommanderError, words: readonly string[]): string | undefined {
  if (code === 'commander.unknownCommand' || code === 'commander.excessArguments') return hintFor(words);
  if (message.includes("unknown option '--all-namespaces'")) {
    return `name one namespace with -n; -A is for ${[...namespacedLists, ...spanningLists].join(', ')}`;
  }
  if (/unknown option '(?:-w|--watch)'/.test(message)) return 'use `rollcall watch SERVICE`, or `rollcall top`';
  if (message.includes("unknown option '--current'")) return 'leave it out: the current context is the default';
  return /argument '(?:jsonpath|go-template|custom-columns)/.test(message) ? 'pipe --output json into jq' : undefined;
}

/** Usage examples of the commands that run a child process. */
const dashedExamples: ReadonlyMap<string, string> = new Map([
  ['run', 'rollcall run web --endpoint main=http://127.0.0.1:80 -- node server.js'],
  ['watch', 'rollcall watch web -- ./reload.sh'],
  ['lock', 'rollcall lock report -- ./report.sh'],
]);

/** The right form of the command if the user probably forgot the `--` before the command to start. */
function dashedExample(args: readonly string[], error: unknown): string | undefined {
  const { code = '', message = '' } = error instanceof CommanderError ? error : {};
  // A misspelt option is not part of a command.
  if (message.includes('Did you mean')) return undefined;
  const name = args.find((arg) => arg === 'config' || dashedExamples.has(arg)) ?? '';
  const isMeant = code === 'commander.excessArguments' || (code === 'commander.unknownOption' && name !== 'watch');
  return isMeant ? dashedExamples.get(name) : undefined;
}

/** Context that affects the error hint. */
interface Circumstances {
  readonly format: ErrorFormat;
  /** How a name was read, for an error that may follow from that. */
  readonly note: string | undefined;
  /** From `habitHint`. */
  readonly instead: string | undefined;
  /** The command supports --stale, and it was not given. */
  readonly takesStale: boolean;
  /** The example to show if `--` is missing. */
  readonly dashed: string | undefined;
}

/** Prints the failure of a command and returns its exit code. */
function report(error: unknown, io: CliIo, circumstances: Circumstances): number {
  const { format, note } = circumstances;
  // Commander has already printed the output.
  if (error instanceof CommanderError && error.exitCode === 0) return exitCodes.ok;
  if (error instanceof CommanderError && error.code === 'commander.help' && format === 'table') return exitCodes.usage;
  const output = new Output({ ...streamsOf(io), format });
  const cliError = explained(error, circumstances);
  if (format !== 'table') {
    const { reason, code, message, field = null, hint, exitCode, mayHaveApplied, retryAfterMs = null } = cliError;
    const facts = { field, exitCode, mayHaveApplied, retryAfterMs };
    output.jsonError({ reason, code, message: output.advice(message), hint: output.advice(hint), ...facts });
  } else {
    const isOfName = cliError.exitCode === exitCodes.usage || cliError.exitCode === exitCodes.notFound;
    if (note !== undefined && isOfName) output.message(`note: ${note}`);
    // Only the command's own errors have several lines, such as one for each mistake in a file.
    const text = `error: ${cliError.message}`;
    for (const line of error instanceof ClientError ? [text] : text.split('\n')) output.message(line);
    output.message(`next: ${cliError.hint}`);
  }
  return cliError.exitCode;
}

/** What looks like an unknown option may have a password as its value, or be one that begins with a dash. */
function usageText({ code, message }: CommanderError): string {
  const text = message.replace(/^error: /, '');
  if (code !== 'commander.unknownOption') return text;
  const [, name] =
    /^unknown option '(-[A-Z]|--?[a-z][a-z-]*|--[a-z]+[A-Z][a-z]+)(?:=[^]*)?'(?:\n\(.*\))?$/.exec(text) ?? [];
  if (name === undefined) return 'unknown option; if it is a value that begins with a dash, put -- before it';
  return `unknown option '${name}'${/\n\(Did you mean .*\)$/.exec(text)?.[0] ?? ''}`;
}

function explained(error: unknown, { takesStale, dashed, instead }: Circumstances): CliError {
  if (error instanceof CliError) return error;
  if (error instanceof ClientError) return cliErrorOf(error, takesStale);
  if (error instanceof CommanderError) {
    const message = error.code === 'commander.help' ? 'no command given' : usageText(error);
    const [, field] = /(?:option|argument) '(?:-\w, )?(?:--)?([\w-]+)/.exec(message) ?? [];
    // Commander's guess, such as `agent` for `get`, would contradict the hint.
    if (instead !== undefined && dashed === undefined)
      return new CliError(exitCodes.usage, message.replace(/\n.*/s, ''), instead, { field });
    const hint = dashed === undefined ? helpHint : `put -- before the command, as in \`${dashed}\``;
    return new CliError(exitCodes.usage, message, hint, { field });
  }
  const fileError = fileErrorOf(error);
  if (fileError !== undefined) return fileError;
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  const hint = 'this is a bug in rollcall; please report it with the lines above';
  return new CliError(exitCodes.other, text, hint, { reason: 'FAULT', code: 'INTERNAL' });
}

/**
 * Rejects arguments that are not valid UTF-8, in which Node has replaced the invalid bytes with U+FFFD.
 *
 * @throws CliError
 */
function checkArgumentText(args: readonly string[]): void {
  const garbled = args.findIndex((arg) => arg.includes('\ufffd'));
  if (garbled < 0 || cameInUtf8()) return;
  const message = `argument ${garbled + 1} is not in UTF-8`;
  throw new CliError(exitCodes.usage, message, 'use a terminal that writes UTF-8, or put it into a file');
}

/** U+FFFD may be what the user typed. Only Linux shows the original bytes. */
function cameInUtf8(): boolean {
  try {
    return isUtf8(readFileSync('/proc/self/cmdline'));
  } catch {
    return true;
  }
}

/** Runs before a command's action. Applies `--output wide`, and rejects `--output name` before anything changes. */
function applyOutputOption(command: Command): void {
  const { output } = command.optsWithGlobals<{ readonly output: string }>();
  if (output === 'wide' && command.options.some(({ long }) => long === '--wide')) command.setOptionValue('wide', true);
  if (output !== 'name' || namingCommands.includes(pathOf(command))) return;
  const hint = `use table, wide, json or yaml; these commands print names: ${namingCommands.join(', ')}`;
  throw new CliError(exitCodes.usage, `${pathOf(command)} has no --output name`, hint, { field: 'output' });
}
