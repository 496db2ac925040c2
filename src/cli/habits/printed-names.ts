// Lets commands accept the names that others print: NAMESPACE/SERVICE, NAMESPACE/SERVICE/ID and SERVICE/ID, and what
// -A lists.
import { type Command, Option } from 'commander';
import { type CliIo, contextOf, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { isKnown } from './known-service.ts';

/** No part of these names can have a slash. */
export const slashedName = /^([a-z0-9.-]+)\/([^/]+)(?:\/([^/]+))?$/;
export const qualifiedFlag = '--qualified';

/** The commands whose --id names a new instance. */
const registering: readonly string[] = ['register', 'run'];

export interface Readings {
  readonly args: readonly string[];
  /** The arguments if a name of two parts is SERVICE/ID, and the other meaning of that name. */
  readonly asInstance?: {
    readonly command: Command;
    readonly args: readonly string[];
    readonly first: string;
    readonly second: string;
  };
}

/** For names that -A lists, where a slash could have another meaning. `readNames` consumes the option if it fits. */
export function addQualifiedOption(command: Command, name: 'key' | 'name' | 'id'): void {
  command.addOption(new Option(qualifiedFlag, `the ${name} begins with its namespace, as -A lists it`));
  command.on('option:qualified', () => {
    const hint = `write the ${name} in that form, and leave out --namespace`;
    throw new CliError(exitCodes.usage, `${qualifiedFlag} needs NAMESPACE/${name.toUpperCase()}`, hint, {
      field: 'qualified',
    });
  });
}

/**
 * Moves the namespace and the id of a name into their options, unless those contradict it.
 *
 * @param at The position of the command's first argument.
 */
export function readNames(command: Command, args: readonly string[], at: number): Readings {
  const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
  const [namespace, id] = [valueOf(args, '--namespace'), valueOf(args, '--id')];
  if (has(qualifiedFlag) && args.includes(qualifiedFlag)) {
    const nameAt = has('--id') ? args.findIndex((arg, i) => args[i - 1] === '--id' || arg.startsWith('--id=')) : at;
    const [, flag = '', first, rest] = /^(--id=)?([^/]+)\/(.+)$/s.exec(args[nameAt] ?? '') ?? [];
    if (first === undefined || (namespace ?? first) !== first) return { args };
    const moved = args.toSpliced(nameAt, 1, `${flag}${rest}`, '--namespace', first);
    return { args: moved.filter((arg) => arg !== qualifiedFlag) };
  }
  if (command.registeredArguments[0]?.name() !== 'service') return { args };
  const [, first, second, third] = slashedName.exec(args[at] ?? '') ?? [];
  if (first === undefined || second === undefined) return { args };
  const takesId = id === undefined && has('--id');
  const inNamespace = (...more: string[]): readonly string[] =>
    (namespace ?? first) === first ? args.toSpliced(at, 1, second, '--namespace', first, ...more) : args;
  if (third !== undefined) return { args: takesId ? inNamespace(`--id=${third}`) : args };
  if (!takesId || registering.includes(command.name())) return { args: inNamespace() };
  const asInstance = { command, args: args.toSpliced(at, 1, first, `--id=${second}`), first, second };
  return { args: inNamespace(), asInstance };
}

/**
 * Only the cluster can tell SERVICE/ID from NAMESPACE/SERVICE. The latter wins if both exist, or if this fails.
 *
 * @param program The one that the readings came from. It must be silent and disposable: this replaces an action.
 */
export async function chosenReading(
  { args, asInstance }: Readings,
  program: Command,
  io: CliIo,
): Promise<readonly string[]> {
  if (asInstance === undefined) return args;
  const { command, first, second } = asInstance;
  let isInstance = false;
  command.action(async () => {
    const context = contextOf(command, io);
    const isStale = command.getOptionValue('stale') === true || command.name() === 'trace';
    isInstance = await withClient(
      context,
      async (client) =>
        (await isKnown(client, context.namespace, first, isStale)) && !(await isKnown(client, first, second, isStale)),
    );
  });
  await program.parseAsync(asInstance.args, { from: 'user' }).catch(() => undefined);
  return isInstance ? asInstance.args : args;
}

function valueOf(args: readonly string[], option: string): string | undefined {
  return args.find((_, i) => args[i - 1] === option) ?? args.find((arg) => arg.startsWith(`${option}=`))?.split('=')[1];
}
