import type { Command } from 'commander';
import { RollcallError } from '../../domain/errors.ts';
import { checkedNamespace } from '../../domain/limits/field-checks.ts';
import { type CliIo, outputOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { endLogin, isCompanyLogin } from './login-renewal.ts';
import {
  existingLogin,
  forgetClusterVariables,
  isOnCommandLine,
  namedContext,
  overrideNote,
  unusedLoginNote,
  unknownContext,
} from './chosen-cluster.ts';
import type { StoredLogin } from './stored-login.ts';
import {
  currentContext,
  defaultContext,
  readLogin,
  readLogins,
  removeLogin,
  setCurrentContext,
  setNamespace,
} from './stored-login.ts';

const examples = {
  list: 'rollcall context list',
  use: 'rollcall context use prod',
  current: 'rollcall context current',
  set: 'rollcall context set prod --namespace shop',
  remove: 'rollcall context remove test',
} as const;

export function addContextCommand(program: Command, io: CliIo): void {
  const { environment } = io;
  const context = program
    .command('context')
    .summary('list your clusters, and switch between them')
    .description(
      'A context is a cluster that `rollcall login NAME` has stored, with your credentials and a default ' +
        'namespace. Commands use the current context, or the one that --context or ROLLCALL_CONTEXT names.',
    )
    .addHelpText('after', `\nExamples:\n  ${Object.values(examples).join('\n  ')}`);
  const add = (name: keyof typeof examples, summary: string, description: string): Command =>
    context
      .command(name, { isDefault: name === 'list' })
      .summary(summary)
      .description(description)
      .addHelpText('after', `\nExamples:\n  ${examples[name]}`);

  add('list', 'list the contexts', 'Lists the contexts, and marks the current one with *.').action(
    (_flags: object, command: Command) => list(command, io),
  );
  add('use', 'switch to a context', 'Makes a context the current one, in all your shells.')
    .argument('<context>', 'its name')
    .action((name: string, _flags: object, command: Command) => {
      const { servers, namespace = 'default' } = existingLogin(environment, chosenName(command, name) ?? name);
      const given = givenNamespace(command);
      // This may reject the options, so it precedes the switch.
      if (given !== undefined) changeNamespace(command, io, name);
      setCurrentContext(environment, name);
      const place = `${servers.join(',')}, namespace ${given ?? namespace}`;
      outputOf(command, io).message(`the current context is ${name}: ${place}`);
      noteOverride(command, io);
    });
  add('current', 'print the name of the context in use', 'Prints the name of the context that commands use.').action(
    async (_flags: object, command: Command) => {
      const named = namedContext(command);
      const login = existingLogin(environment, named ?? currentContext(environment));
      const output = outputOf(command, io);
      if (output.format === 'table') await output.lines([login.name]);
      else await output.json('rollcall.contexts.v1', { current: login.name, contexts: [contextFields(login)] });
      if (named === undefined) noteOverride(command, io);
    },
  );
  add('set', 'change the default namespace', 'Stores the value of --namespace as the default namespace of a context.')
    .argument('[context]', 'default: the current context')
    .action((name: string | undefined, _flags: object, command: Command) => {
      changeNamespace(command, io, chosenName(command, name) ?? currentContext(environment));
    });
  add('remove', 'remove a context', 'Removes a context and its stored token, as `rollcall logout` does.')
    .argument('<context>', 'its name')
    .action((name: string, _flags: object, command: Command) => {
      return logOut(command, io, chosenName(command, name) ?? name, true);
    });
}

/** The context in the argument, else in --context or its variable. */
export function chosenName(command: Command, argument: string | undefined): string | undefined {
  const named = namedContext(command);
  if (argument === undefined || argument === named || !isOnCommandLine(command, 'context')) return argument ?? named;
  const message = `both "${argument}" and --context name a context`;
  throw new CliError(exitCodes.usage, message, 'leave out --context', { field: 'context' });
}

export function timeoutOf(command: Command): number {
  return command.optsWithGlobals<{ readonly timeout: number }>().timeout;
}

/** The value of --namespace, but not of its variable. */
export function givenNamespace(command: Command): string | undefined {
  if (!isOnCommandLine(command, 'namespace')) return undefined;
  const { namespace } = command.optsWithGlobals<{ readonly namespace: string }>();
  try {
    return checkedNamespace('--namespace', namespace);
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    throw new CliError(exitCodes.usage, error.message, 'correct it', { field: 'namespace' });
  }
}

/** @param isNamed The user named the context, so it must exist. */
export async function logOut(command: Command, io: CliIo, name: string, isNamed: boolean): Promise<void> {
  const { environment } = io;
  const output = outputOf(command, io);
  forgetClusterVariables(environment);
  const failure = await endLogin(readLogin(environment, name), timeoutOf(command));
  const existed = removeLogin(environment, name);
  if (!existed && isNamed) throw unknownContext(environment, name);
  output.message(existed ? `logged out${name === defaultContext ? '' : ` of ${name}`}` : 'you were not logged in');
  const others = readLogins(environment).map((login) => login.name);
  // While others remain, the name stays current: commands then fail, instead of going to a cluster that nobody chose.
  if (others.length === 0) setCurrentContext(environment, defaultContext);
  else if (name === currentContext(environment)) {
    output.message(`choose one of ${others.join(', ')} with \`rollcall context use NAME\``);
  }
  if (failure !== undefined) throw failure;
}

function changeNamespace(command: Command, io: CliIo, name: string): void {
  const login = existingLogin(io.environment, name);
  const namespace = givenNamespace(command);
  const other = ['server', 'ca', 'certificate', 'key', 'tokenFile'].some((each) => isOnCommandLine(command, each));
  if (namespace === undefined || other) {
    const hint = `give only --namespace; change anything else with \`rollcall login ${name}\``;
    throw new CliError(exitCodes.usage, 'this command sets the default namespace', hint, { field: 'namespace' });
  }
  setNamespace(io.environment, login, namespace);
  const output = outputOf(command, io);
  output.message(`the default namespace of ${name} is ${namespace}`);
  const ofVariable = io.environment['ROLLCALL_NAMESPACE'] || namespace;
  if (ofVariable !== namespace) output.message(`note: ROLLCALL_NAMESPACE is set, so commands use ${ofVariable}`);
}

async function list(command: Command, io: CliIo): Promise<void> {
  const output = outputOf(command, io);
  const contexts = readLogins(io.environment).map(contextFields);
  const current = contexts.find(({ name }) => name === currentContext(io.environment))?.name ?? null;
  if (output.format !== 'table') await output.json('rollcall.contexts.v1', { current, contexts });
  else if (contexts.length === 0) output.message('no contexts; add one with `rollcall login NAME --server HOST:PORT`');
  else {
    await output.table(
      ['CURRENT', 'NAME', 'SERVERS', 'NAMESPACE', 'CREDENTIALS'],
      contexts.map(({ name, servers, namespace, hasToken, hasCertificate }) => [
        name === current ? '*' : '',
        name,
        servers.join(','),
        namespace,
        [
          ...(hasToken ? [isCompanyLogin(readLogin(io.environment, name)) ? 'login' : 'token'] : []),
          ...(hasCertificate ? ['certificate'] : []),
        ].join(','),
      ]),
    );
  }
  if (current !== null) noteOverride(command, io);
}

function contextFields({ name, servers, namespace = 'default', tls, tokenFile }: StoredLogin) {
  return {
    name,
    servers,
    namespace,
    hasToken: tokenFile !== undefined,
    hasCertificate: tls?.certificate !== undefined,
  };
}

function noteOverride(command: Command, io: CliIo): void {
  const note = overrideNote(command, io.environment) ?? unusedLoginNote(io.environment);
  if (note !== undefined) outputOf(command, io).message(note);
}
