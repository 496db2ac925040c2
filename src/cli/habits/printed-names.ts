// Lets commands accept the names that others print: NAMESPACE/SERVICE, NAMESPACE/SERVICE/ID and SERVICE/ID, and what
// -A lists.
import { isDeepStrictEqual } from 'node:util';
import { type Command, Option } from 'commander';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import { type CliContext, type CliIo, contextOf, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { ifAvailable, inNamespaces } from '../instances/all-namespaces.ts';
import { recentChanges } from '../instances/recent-changes.ts';
import { isKnown } from './known-service.ts';

/** No part of these names can have a slash. */
export const slashedName = /^([a-z0-9._-]+)\/([^/]+)(?:\/([^/]+))?$/;
export const qualifiedFlag = '--qualified';

/** The commands whose --id names a new instance. */
const registering: readonly string[] = ['register', 'run'];

export interface Reading {
  readonly args: readonly string[];
  /** `shop/`, if a name began with that namespace, or was found there. */
  readonly namePrefix?: string;
  /** Explains this reading, if the command fails with it. */
  readonly note?: string;
  /** The whole name of the instance, if a lookup has found it. */
  readonly found?: string;
  /** Set if the name is ambiguous or the lookup has failed. The command must not run. */
  readonly failure?: Error;
}

export interface Readings extends Reading {
  /** The other reading of a name with two parts. */
  readonly asInstance?: Reading & { readonly command: Command };
}

interface InstanceFlags {
  readonly id: string;
  readonly stale?: boolean;
  readonly minRevision?: number;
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
 * Adds --namespace and --id for the parts of a name, unless the given options contradict it. The argument keeps its
 * namespace until `readServiceOrKey` removes it, since a key such as `-h` would be parsed as an option.
 *
 * @param at The position of the command's first argument.
 */
export function readNames(command: Command, args: readonly string[], at: number): Readings {
  const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
  const [namespace, id] = [givenOption(args, '--namespace'), givenOption(args, '--id')];
  if (has(qualifiedFlag) && args.includes(qualifiedFlag)) {
    const nameAt = has('--id') ? args.findIndex((arg, i) => args[i - 1] === '--id' || arg.startsWith('--id=')) : at;
    const [name = '', flag = '', first, rest] = /^(--id=)?([^/]+)\/(.+)$/s.exec(args[nameAt] ?? '') ?? [];
    if (first === undefined || (namespace ?? first) !== first) return { args };
    const moved = args.toSpliced(nameAt, 1, has('--id') ? `${flag}${rest}` : name, '--namespace', first);
    return { args: moved.filter((arg) => arg !== qualifiedFlag), namePrefix: `${first}/` };
  }
  if (command.registeredArguments[0]?.name() !== 'service') return { args };
  const [, first, second, third] = slashedName.exec(args[at] ?? '') ?? [];
  if (first === undefined || second === undefined) return { args };
  const takesId = id === undefined && has('--id');
  const inNamespace = (...more: string[]): Reading =>
    (namespace ?? first) === first
      ? { args: args.toSpliced(at, 1, `${first}/${second}`, '--namespace', first, ...more), namePrefix: `${first}/` }
      : { args };
  if (third !== undefined) return takesId ? inNamespace(`--id=${third}`) : { args };
  if (!takesId || registering.includes(command.name())) return inNamespace();
  const instanceArgs = args.toSpliced(at, 1, first, `--id=${second}`);
  if (namespace !== undefined) return namespace === first ? inNamespace() : { args: instanceArgs };
  const note = `${first}/${second} was read as NAMESPACE/SERVICE; name an instance as NAMESPACE/SERVICE/ID`;
  return { ...inNamespace(), note, asInstance: { command, args: instanceArgs } };
}

/**
 * Runs before a command's action, and removes the namespace from its first argument. Rejects a name that `readNames`
 * could not read: some commands would look for a service with a slash, and find none.
 */
export function readServiceOrKey(command: Command, namePrefix: string = ''): void {
  const [typed = ''] = command.args;
  const name = typed.startsWith(namePrefix) ? typed.slice(namePrefix.length) : typed;
  if (name !== typed) command.args[0] = command.processedArgs[0] = name;
  if (command.registeredArguments[0]?.name() !== 'service' || !slashedName.test(name)) return;
  const hint = 'remove -n or -A if it contradicts the name; write NAMESPACE/SERVICE/ID only in place of --id';
  const message = `the name ${name} does not fit this command or its options`;
  throw new CliError(exitCodes.usage, message, hint, { field: 'service' });
}

/**
 * A name with two parts is SERVICE/ID only if it can mean nothing else.
 *
 * @param program The one that the readings came from. It must be silent and disposable: this replaces an action.
 */
export async function chosenReading(
  { asInstance, ...reading }: Readings,
  program: Command,
  io: CliIo,
): Promise<Reading> {
  if (asInstance === undefined) return reading;
  const { args, command } = asInstance;
  let chosen: Reading = reading;
  command.action(async (service: string) => {
    const context = contextOf(command, io);
    const [name, ...others] = await withClient(context, (client) => instancesMeant(client, context, command, service));
    if (name !== undefined) chosen = { args, namePrefix: `${context.namespace}/`, found: name };
    if (others.length === 0) return;
    const hint = `write its whole name: ${[name, ...others].join(' or ')}`;
    const message = 'several namespaces have or had an instance of that name';
    chosen = { args, failure: new CliError(exitCodes.usage, message, hint, { field: 'service' }) };
  });
  await program.parseAsync(args, { from: 'user' }).catch((error: unknown) => {
    // Other mistakes show again when the command runs.
    if (error instanceof ClientError && !['INVALID_ARGUMENT', 'PERMISSION_DENIED'].includes(error.code))
      chosen = { args, failure: error };
  });
  return chosen;
}

/** The instances that the name may mean. Empty unless the user's namespace has one, and the service is no namespace. */
async function instancesMeant(
  client: RollcallClient,
  context: CliContext,
  command: Command,
  service: string,
): Promise<readonly string[]> {
  const { id, minRevision, stale = command.name() === 'trace' } = command.opts<InstanceFlags>();
  const consistency = stale ? 'stale' : 'linearizable';
  const isIn = async (namespace: string): Promise<boolean> => {
    const read = { namespace, id, minRevision, consistency } as const;
    const { drains, instances } = await client.explain(service, read);
    if (instances.length > 0 || drains.some(({ selector }) => isDeepStrictEqual(selector, { id }))) return true;
    return (await recentChanges(client, { ...read, service, limit: 1, sinceTimeMs: 0 })).changes.length > 0;
  };
  if (!(await isIn(context.namespace))) return [];
  const all = await inNamespaces(client, { ...context, allNamespaces: true }, { consistency }, async (namespace) => ({
    namespace,
    hasIt: namespace === context.namespace || (await ifAvailable(isIn(namespace))),
  }));
  if (all.some(({ namespace }) => namespace === service)) return [];
  // A namespace is not listed once it has lost its instances.
  if (!stale && (await isKnown(client, service, id).catch(unlessInvalid))) return [];
  return all.filter(({ hasIt }) => hasIt).map(({ namespace }) => `${namespace}/${service}/${id}`);
}

/** Many ids are not valid as the name of a service. */
function unlessInvalid(error: unknown): false {
  if (error instanceof ClientError && error.code === 'INVALID_ARGUMENT') return false;
  throw error;
}

/** The last value of an option, before anything is parsed. */
export function givenOption(args: readonly string[], name: string): string | undefined {
  const given = args.flatMap((arg, i) => {
    if (arg === name) return [args[i + 1] ?? ''];
    return arg.startsWith(`${name}=`) ? [arg.slice(name.length + 1)] : [];
  });
  return given.at(-1);
}
