import { once } from 'node:events';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import { identityVariables } from '../../identity-keeper/environment.ts';
import { IdentityKeeper } from '../../identity-keeper/identity-keeper.ts';
import { type CliContext, type CliIo, clockOf, contextOf, environmentFor, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { checkGivenService } from '../instances/instance-options.ts';
import { ChildCommand } from '../run/child-command.ts';
import { durationOption } from '../values.ts';
import { identityFailure } from './keeper-options.ts';

const help = `
The directory gets identity.pem (certificate, chain and key), certificate.pem
(without the key) and roots.pem. The libraries find them by ROLLCALL_IDENTITY,
ROLLCALL_IDENTITY_KEY and ROLLCALL_IDENTITY_ROOTS, which CMD gets.

Examples:
  rollcall identity reports --directory identity -- ./nightly-report
  rollcall identity edge --directory /var/lib/envoy/identity
  rollcall identity reports --directory identity --once`;

interface IdentityFlags {
  readonly directory: string;
  readonly once?: true;
  readonly grace: number;
}

export function addIdentityCommand(
  program: Command,
  io: CliIo,
  done: (exitCode: number) => void,
  command: readonly string[] | undefined,
): void {
  const identity = program
    .command('identity <service>')
    .usage('<service> --directory <path> [options] [-- <CMD>...]')
    .summary("keep a service's certificate current, as files")
    .description(
      'Obtains a certificate with the identity of a service, and renews it. It is for callers that `rollcall run` ' +
        'does not start. Runs until it is stopped, or until CMD exits. Needs the permission identify.',
    )
    .requiredOption('--directory <path>', 'where to keep the files; created if necessary')
    .option('--once', 'bring the files up to date, and exit')
    .addOption(durationOption('--grace <duration>', 'time for CMD to exit after a signal, before SIGKILL', 10_000))
    .addHelpText('after', help)
    .action(async (service: string, flags: IdentityFlags) => {
      const context = contextOf(identity, io);
      checkGivenService(service);
      if (command?.length === 0 || (flags.once && command !== undefined)) {
        const message = flags.once ? '--once starts no command' : 'the command after -- is missing';
        throw new CliError(exitCodes.usage, message, 'see the examples in --help', { field: 'CMD' });
      }
      const use = (client: RollcallClient): Promise<number> => keep(client, context, service, flags, command);
      done(await withClient(context, use, { isLongRunning: !flags.once }));
    });
}

async function keep(
  client: RollcallClient,
  context: CliContext,
  service: string,
  flags: IdentityFlags,
  command: readonly string[] | undefined,
): Promise<number> {
  const { io, namespace, output } = context;
  const say = (text: string): void => output.message(`rollcall: ${text}`);
  const keeper = new IdentityKeeper({
    orders: client.access.identities,
    clock: clockOf(context),
    name: { namespace, service },
    program: `${hostname()}, process ${process.pid}`,
    directory: resolve(io.workingDirectory, flags.directory),
    notice: say,
    warn: say,
  });
  try {
    if (flags.once) await keeper.once();
    else if (command === undefined) {
      const signal = io.interrupted('server');
      signal.addEventListener('abort', () => keeper.stop());
      await keeper.start();
      if (!signal.aborted) await once(signal, 'abort');
    } else {
      await keeper.start();
      const environment = { ...io.environment, ...environmentFor(context), ...identityVariables(keeper.paths) };
      return await runChild(context, { command, environment, graceMs: flags.grace, warn: say });
    }
    return 0;
  } catch (error) {
    throw identityFailure(error);
  } finally {
    await keeper.close();
  }
}

async function runChild({ io }: CliContext, plan: Parameters<typeof ChildCommand.start>[0]): Promise<number> {
  const starting = ChildCommand.start(plan);
  const stopListening = io.onSignal((signal) => {
    const pass = (child: ChildCommand): unknown =>
      signal === 'SIGTERM' || signal === 'SIGINT' ? child.stop(signal) : child.signal(signal);
    starting.then(pass, () => undefined);
  });
  try {
    const child = await starting;
    const exitCode = await child.exited;
    await child.stop('SIGTERM');
    return exitCode;
  } finally {
    stopListening();
  }
}
