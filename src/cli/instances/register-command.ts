import type { Command } from 'commander';
import { Option } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import { clientLimits } from '../../client/limits.ts';
import { encodedSpec } from '../../client/session/session-operations.ts';
import type { Endpoint, InstanceInput, Lifetime, Registered, RegisterOptions } from '../../client/types.ts';
import { type CliContext, type CliIo, typedName } from '../context.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import type { InstanceFlags } from './instance-options.ts';
import { withHealthOptions } from './health-option.ts';
import { checkAsMember, instanceOf, withInstanceOptions } from './instance-options.ts';
import { runTimes } from '../run/run-plan.ts';
import { lostError, Presence } from '../run/run-presence.ts';
import { retryNotice, failureSummary } from '../output/retry-text.ts';
import { noteVersion } from './version-text.ts';
import { checkTtl } from '../../domain/limits/field-checks.ts';
import { collecting, formatDuration, parseDuration, parseEndpoint, parseInteger } from '../values.ts';
import { writtenBy } from '../output/written-by.ts';

const examples = `
Examples:
  rollcall register web --id web-1 --endpoint main=http://10.0.0.7:8080 \\
      --ttl 10s --keep-alive
  rollcall register db --id db-1 --endpoint sql=postgres://db.local:5432 \\
      --persistent --zone eu-1a --meta role=primary --health tcp
  rollcall register web --id web-1 --endpoint main=http://10.0.0.7:8080 \\
      --ttl 30s --dry-run`;

interface RegisterFlags extends InstanceFlags {
  readonly id: string;
  readonly endpoint: readonly Endpoint[];
  readonly ttl?: number;
  readonly lease?: number;
  readonly persistent?: true;
  readonly ifAbsent?: true;
  readonly keepAlive?: true;
  readonly dryRun?: true;
}

export function addRegisterCommand(program: Command, io: CliIo): void {
  const command = program
    .command('register <service>')
    .summary('register an instance')
    .description(
      'Registers an instance, and takes the id over if it is already registered. Choose how long the instance stays: ' +
        '--ttl, --lease or --persistent.',
    )
    .requiredOption('--id <id>', 'id of the instance, unique within the service')
    .requiredOption(
      '--endpoint <endpoint>',
      'where clients reach it: name=protocol://host:port; may be repeated, up to 16',
      collecting(parseEndpoint),
    )
    .addOption(
      new Option('--ttl <duration>', 'stay while its own lease is renewed at least this often; 1s to 24h')
        .argParser(parseDuration)
        .conflicts(['lease', 'persistent']),
    )
    .addOption(
      new Option('--lease <id>', 'stay while this existing lease is renewed')
        .argParser((text) => parseInteger(text, 1))
        .conflicts(['persistent', 'keepAlive']),
    )
    .addOption(new Option('--persistent', 'stay until deregistered').conflicts('keepAlive'))
    .option('--keep-alive', 'with --ttl: keep running and renew the lease; Ctrl-C deregisters');
  withHealthOptions(withInstanceOptions(command))
    .option('--if-absent', 'fail if the id is already registered (exit code 6)')
    .option('--dry-run', 'check the arguments and print the request, but do not send it')
    .addHelpText('after', examples)
    .action(async (service: string, flags: RegisterFlags) => {
      const context = contextOf(command, io);
      const options = requestOf(service, flags, context);
      const { ttl: ttlMs, keepAlive, dryRun, versionLabel } = flags;
      noteVersion(context.output, versionLabel);
      if (dryRun === true) await printRequest(context, options);
      else if (keepAlive === true && ttlMs !== undefined) {
        await withRetryNotices(context, (client) => keep(client, context, { ...options, ttlMs }));
      } else await withRetryNotices(context, (client) => register(client, context, options));
    });
}

function requestOf(service: string, flags: RegisterFlags, { namespace }: CliContext): RegisterOptions {
  const instance = instanceOf({ namespace, service, id: flags.id }, flags.endpoint, flags);
  return { instance, lifetime: lifetimeOf(flags), ifAbsent: flags.ifAbsent === true };
}

function lifetimeOf({ ttl, lease, persistent, keepAlive }: RegisterFlags): Lifetime {
  if (ttl !== undefined) return { ttlMs: ttl };
  if (keepAlive === true) {
    throw new CliError(exitCodes.usage, '--keep-alive needs --ttl', 'add e.g. --ttl 10s');
  }
  if (lease !== undefined) return { leaseId: lease };
  if (persistent === true) return { persistent: true };
  const hint = 'add --ttl 10s --keep-alive for a running process, or --persistent for a permanent entry';
  throw new CliError(exitCodes.usage, 'choose how long the instance stays: --ttl, --lease or --persistent', hint);
}

async function register(client: RollcallClient, context: CliContext, options: RegisterOptions): Promise<void> {
  const response = await client.register(options);
  await report(context, options.instance, response);
  printLifetime(context, response);
}

async function report(
  context: CliContext,
  instance: InstanceInput,
  response: Omit<Registered, 'id' | 'endpoints'>,
): Promise<void> {
  const { output } = context;
  const { namespace = 'default', service, id } = instance;
  const { header, incarnation, leaseId, ttlMs, replaced } = response;
  if (output.format === 'json') {
    const fields = { namespace, service, id, incarnation, leaseId, ttlMs, replaced, ...writtenBy(header) };
    await output.json('rollcall.register.v1', fields);
    return;
  }
  const how = replaced ? 'took over' : 'registered';
  await output.lines([
    `${how} ${typedName(context, service)}/${id}: incarnation ${incarnation}, revision ${header.revision}`,
  ]);
}

async function printRequest({ output }: CliContext, { instance, lifetime, ifAbsent }: RegisterOptions): Promise<void> {
  const { specRejectionOf } = await import('../../server/member-rules.ts');
  const rejection = specRejectionOf(encodedSpec(instance));
  if (rejection !== undefined) throw ClientError.invalidField(`instance.${rejection.field}`, rejection.text);
  if (lifetime !== undefined && 'ttlMs' in lifetime) checkAsMember(() => checkTtl('ttl_ms', lifetime.ttlMs));
  const request = { instance, lifetime, ifAbsent: ifAbsent === true };
  return output.json('rollcall.register-request.v1', { dryRun: true, ...request });
}

function printLifetime({ output }: CliContext, { leaseId, ttlMs }: Registered): void {
  if (leaseId === 0) {
    output.message('the instance stays until `rollcall deregister` removes it');
    return;
  }
  output.message(`the instance stays for ${formatDuration(ttlMs)}, or longer if lease ${leaseId} is renewed:`);
  output.message('add --keep-alive, or call KeepAlive of rollcall.v1.Registry');
}

/** Keeps it registered until interrupted, then deregisters it. Exits with 6 if it loses the instance. */
async function keep(
  client: RollcallClient,
  context: CliContext,
  { instance, ifAbsent = false, ttlMs }: RegisterOptions & { readonly ttlMs: number },
): Promise<void> {
  const { io, output, timeoutMs } = context;
  const name = `${typedName(context, instance.service)}/${instance.id}`;
  const interrupted = io.interrupted();
  // A session always takes over the id, so `--if-absent` must claim it before.
  if (ifAbsent) await client.register({ instance, lifetime: { ttlMs }, ifAbsent });
  let isThere = false;
  await new Promise<void>((resolve, reject) => {
    const presence = new Presence({
      client,
      instance,
      ttlMs,
      joinTimeoutMs: Math.min(timeoutMs, clientLimits.callTimeoutMsMax),
      listener: {
        onRegistered: (registered, leaseId) => {
          isThere = true;
          const replaced = registered.replaced && !ifAbsent;
          void report(context, instance, { ...registered, replaced, leaseId, ttlMs });
          output.message(`renewing its lease of ${formatDuration(ttlMs)}; Ctrl-C deregisters it and ends`);
        },
        onDeregistered: () => output.message(`deregistered ${name}`),
        onAway: (error) => output.message(isThere ? `${failureSummary(error)}; retrying` : retryNotice(error)),
        onBack: () => output.message('its lease is renewed again'),
        onRestored: () => output.message(`registered ${name} again: its lease had ended`),
        onLost: (lost) => reject(lostError(lost)),
        onRejected: reject,
      },
    });
    const leave = (): void => {
      presence
        .leave('the registering command ended', Math.min(runTimes.leaveMs, timeoutMs))
        .then((error) => (error === undefined ? resolve() : reject(leftBehind(error, name, ttlMs))), reject);
    };
    interrupted.addEventListener('abort', leave, { once: true });
    if (interrupted.aborted) leave();
    else presence.join().catch(reject);
  });
}

function leftBehind(error: ClientError, name: string, ttlMs: number): CliError {
  const { exitCode, message, ...facts } = cliErrorOf(error);
  const within = formatDuration(ttlMs);
  const hint = `nothing to do: ${name} expires within ${within}, because its lease is no longer renewed`;
  return new CliError(exitCode, `could not deregister ${name}: ${message}`, hint, facts);
}
