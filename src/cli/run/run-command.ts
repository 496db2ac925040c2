import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { isIPv6 } from 'node:net';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import type { InstanceInput } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, environmentFor, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { withHealthOptions } from '../instances/health-option.ts';
import { type InstanceFlags, instanceOf, withInstanceOptions } from '../instances/instance-options.ts';
import { checkTtl, collecting, durationOption, parseEndpoint, parseInteger } from '../values.ts';
import { noteVersion } from '../instances/version-text.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { ownAddress } from '../../client/connection/own-address.ts';
import { freePort } from './free-port.ts';
import { type Check, parseCheck } from './local-check.ts';
import {
  addIdentityOptions,
  checkNotRelayed,
  type IdentityFlags,
  type IdentityPlan,
  identityPlanOf,
  withRelayedCheck,
} from './relay-options.ts';
import { RunIdentity } from './run-identity.ts';
import { type ConfigPlan, RunConfig } from './run-config.ts';
import { type RunPlan, withVariables } from './run-plan.ts';
import { Supervisor } from './run-supervisor.ts';

const examples = `
The environment of CMD has ROLLCALL_SERVICE, ROLLCALL_ID, ROLLCALL_NAMESPACE and
ROLLCALL_SERVER, with --zone ROLLCALL_ZONE, and with --port-env its port.
ROLLCALL_RUN=1 tells the framework hooks of the libraries not to register.

An endpoint without a host, or with 0.0.0.0 or [::], gets the address from which
this machine reaches the members.

In a systemd unit, set KillMode=mixed: otherwise systemd signals CMD before it
is deregistered. Set SuccessExitStatus=143 too, the exit code after SIGTERM.

Examples:
  rollcall run web --endpoint main=http://:8080 -- node server.js
  rollcall run web --endpoint main=http://10.0.0.7:8080 \\
      --check http://127.0.0.1:8080/healthz --version 1.4.0 -- ./web
  rollcall run api --port-env PORT --endpoint 'main=grpc://127.0.0.1:{port}' \\
      --check 'grpc://127.0.0.1:{port}' -- ./api
  rollcall run web --endpoint main=http://10.0.0.7:8080 \\
      --with-config web --on-config-change restart -- node server.js
  rollcall run pay --endpoint main=http://:8443 \\
      --identity /var/lib/pay/identity --relay 8080 -- ./pay
  rollcall run jobs --endpoint main=tcp://10.0.0.7:9000 \\
      --check-command ./healthy.sh -- ./jobs
  rollcall run db --id db-1 --endpoint sql=postgres://10.0.0.9:5432 \\
      --start-timeout 5m --grace 1m -- postgres -D /var/lib/db`;

const ttlMsMin = 1_000;
const ttlMsMax = 86_400_000;

/** Replaced by the port that --port-env has found. */
const portPlaceholder = '{port}';

interface RunFlags extends InstanceFlags, IdentityFlags {
  readonly id?: string;
  readonly endpoint: readonly string[];
  readonly portEnv?: string;
  readonly ttl: number;
  readonly wait: boolean;
  readonly check?: string;
  readonly checkCommand?: string;
  readonly checkInterval: number;
  readonly checkTimeout: number;
  readonly checkFailures: number;
  readonly startTimeout?: number;
  readonly drain: boolean;
  readonly drainTimeout: number;
  readonly grace: number;
  readonly exitWhenSuperseded?: true;
  readonly quiet?: true;
  readonly withConfig?: string;
  readonly configFiles?: string;
  readonly onConfigChange?: ConfigPlan['onChange'];
}

export function addRunCommand(
  program: Command,
  io: CliIo,
  done: (exitCode: number) => void,
  command: readonly string[] | undefined,
): void {
  const run = program
    .command('run <service>')
    .usage('<service> --endpoint <endpoint> [options] -- <CMD> [ARGS...]')
    .summary('run a command and register it while it is ready')
    .description(
      'Starts CMD, registers it once it listens or its check passes, keeps it registered, and deregisters it when ' +
        'CMD exits. On SIGTERM and SIGINT, drains the instance, waits until its callers know, deregisters it, and ' +
        'then signals CMD; other signals only go to CMD. ' +
        'Exits with the exit code of CMD, or with 128 plus the number of the signal that killed CMD.',
    )
    .optionsGroup('Instance:')
    .requiredOption(
      '--endpoint <endpoint>',
      'where clients reach it: name=protocol://host:port; may be repeated, up to 16',
      collecting(endpointText),
    )
    .option('--id <id>', 'id of the instance; default: host name, "-" and port of the first endpoint')
    .addOption(
      durationOption(
        '--ttl <duration>',
        'how long it stays registered if this program dies or is cut off; 1s to 24h',
        10_000,
      ),
    )
    .option(
      '--port-env <name>',
      'find a free port, pass it to CMD in this variable, and replace {port} with it',
      variableName,
    );
  withInstanceOptions(run);
  addReadinessOptions(run);
  addConfigOptions(run);
  addIdentityOptions(run);
  run
    .optionsGroup('Stopping:')
    .addOption(
      durationOption(
        '--drain-timeout <duration>',
        'before CMD is signalled: longest wait until all watchers know that the instance leaves',
        5_000,
      ),
    )
    .option('--no-drain', 'signal CMD without that wait: calls may be lost')
    .addOption(durationOption('--grace <duration>', 'time for CMD to exit after the signal, before SIGKILL', 10_000))
    .option('--exit-when-superseded', 'stop CMD if another process registers the id (exit code 6)')
    .option('--quiet', 'print only problems')
    .addHelpText('after', examples)
    .action(async (service: string, flags: RunFlags) => {
      const context = contextOf(run, io);
      const { identity, ...plan } = await planOf(service, flags, command ?? [], context);
      noteVersion(context.output, flags.versionLabel);
      const config = configPlanOf(plan.instance.id, service, flags, context);
      const use = (client: RollcallClient): Promise<number> => supervise(plan, { config, identity }, context, client);
      done(await withClient(context, use, { isLongRunning: true }));
    });
}

async function supervise(
  plan: RunPlan,
  further: { readonly config: ConfigPlan | undefined; readonly identity: IdentityPlan | undefined },
  context: CliContext,
  client: RollcallClient,
): Promise<number> {
  const identity =
    further.identity && (await RunIdentity.open(further.identity, plan.instance, plan.quiet, context, client));
  try {
    const config = further.config && (await RunConfig.open(further.config, context, client));
    const own = withVariables(plan, identity?.variables ?? {});
    return await new Supervisor({ ...own, ownEnvironment: own.environment }, context, client, config, identity).run();
  } finally {
    await identity?.close(plan.graceMs);
    // After a failure, the process exits without waiting for background writes.
    await client.config.flushCache();
  }
}

function addReadinessOptions(run: Command): void {
  withHealthOptions(run.optionsGroup('Readiness and health:'))
    .option('--no-wait', 'register at once, without waiting until the port of the first endpoint accepts a connection')
    .option(
      '--check <url>',
      'the instance is ready when this passes and down while it fails: http://... or https://... (200 to 399), ' +
        'tcp://host:port or grpc://host:port[/name]',
      checkText,
    )
    .addOption(
      new Option(
        '--check-command <command>',
        'like --check, with a shell command, which passes if it exits with 0; it has the environment of CMD',
      ).conflicts('check'),
    )
    .addOption(durationOption('--check-interval <duration>', 'time between checks', 5_000))
    .addOption(durationOption('--check-timeout <duration>', 'timeout of one check', 2_000))
    .option(
      '--check-failures <number>',
      'failures in a row until the instance is down',
      (text) => parseInteger(text, 1),
      3,
    )
    .addOption(
      durationOption('--start-timeout <duration>', 'stop CMD if it is not ready within this time (exit code 7)'),
    );
}

function addConfigOptions(run: Command): void {
  run
    .optionsGroup('Settings:')
    .option(
      '--with-config <group>',
      'give CMD the keys of this group as variables: with web, web/db/url is DB_URL (see `rollcall config`)',
    )
    .option('--config-files <directory>', 'give them as files instead, and keep these up to date')
    .addOption(
      new Option(
        '--on-config-change <action>',
        'after a change, restart CMD, one instance of the service at a time, or send it this signal; default: neither',
      ).choices(['restart', 'SIGHUP', 'SIGUSR1', 'SIGUSR2']),
    );
}

function configPlanOf(instance: string, service: string, flags: RunFlags, { io }: CliContext): ConfigPlan | undefined {
  const { configFiles, onConfigChange, portEnv, withConfig } = flags;
  const wrong = (message: string, hint: string, field: string): never => {
    throw new CliError(exitCodes.usage, message, hint, { field });
  };
  if (withConfig === undefined) {
    const hint = 'add the group of keys, as in --with-config web';
    if (configFiles !== undefined) wrong('--config-files needs --with-config', hint, 'config-files');
    if (onConfigChange !== undefined) wrong('--on-config-change needs --with-config', hint, 'on-config-change');
    return undefined;
  }
  if (configFiles === undefined && onConfigChange !== undefined && onConfigChange !== 'restart') {
    const hint = 'write --on-config-change restart, or add --config-files';
    wrong('a signal cannot change the variables of a running command', hint, 'on-config-change');
  }
  const own = ['RUN', 'SERVICE', 'ID', 'NAMESPACE', 'SERVER', 'CA', 'CERTIFICATE', 'KEY', 'TOKEN_FILE'];
  if (flags.identity !== undefined) own.push('IDENTITY', 'IDENTITY_KEY', 'IDENTITY_ROOTS');
  return {
    service,
    instance,
    prefix: withConfig.endsWith('/') ? withConfig : `${withConfig}/`,
    directory: configFiles === undefined ? undefined : resolve(io.workingDirectory, configFiles),
    onChange: onConfigChange,
    reserved: [...own.map((name) => `ROLLCALL_${name}`), ...(portEnv === undefined ? [] : [portEnv])],
  };
}

/** Validates now, so that an error names its option. The port placeholder is replaced later. */
function endpointText(text: string): string {
  parseEndpoint(withHost(text, '127.0.0.1').replaceAll(portPlaceholder, '1'));
  return text;
}

function checkText(text: string): string {
  parseCheck(text.replaceAll(portPlaceholder, '1'));
  return text;
}

function variableName(text: string): string {
  if (/^[A-Za-z_][A-Za-z0-9_]*$/.test(text)) return text;
  throw new InvalidArgumentError(`"${text}" is not a valid variable name; write e.g. PORT.`);
}

async function planOf(
  service: string,
  flags: RunFlags,
  command: readonly string[],
  context: CliContext,
): Promise<RunPlan & { readonly identity: IdentityPlan | undefined }> {
  const { portEnv } = flags;
  if (command.length === 0) {
    const hint = 'write it after --, as in `rollcall run web --endpoint main=http://127.0.0.1:80 -- node server.js`';
    throw new CliError(exitCodes.usage, 'the command to run is missing', hint, { field: 'CMD' });
  }
  if (
    portEnv === undefined &&
    [...flags.endpoint, ...(flags.relay ?? []), flags.check ?? ''].some((text) => text.includes(portPlaceholder))
  ) {
    const hint = 'add e.g. --port-env PORT: CMD then gets its port in $PORT';
    throw new CliError(exitCodes.usage, '{port} is used without --port-env', hint, { field: 'port-env' });
  }
  checkTtl(flags.ttl, ttlMsMin, ttlMsMax);
  const port = portEnv === undefined ? '' : String(await freePort());
  const endpoint = await withOwnAddress(flags.endpoint, context);
  const instance = runInstanceOf(service, { ...flags, endpoint }, port, context);
  const identity = identityPlanOf(flags, instance, port, context);
  const environment = {
    ...context.io.environment,
    ROLLCALL_RUN: '1',
    ROLLCALL_SERVICE: service,
    ROLLCALL_ID: instance.id,
    ...(flags.zone === undefined ? {} : { ROLLCALL_ZONE: flags.zone }),
    ...environmentFor(context),
    ...(portEnv === undefined ? {} : { [portEnv]: port }),
  };
  const check = checkOf(flags, port, environment);
  checkNotRelayed(check, identity);
  return {
    command,
    environment,
    ownEnvironment: environment,
    instance: withRelayedCheck(instance, identity),
    identity,
    ttlMs: flags.ttl,
    readiness: flags.wait ? readinessOf(check, instance, identity) : [],
    isRelayed: (identity?.relays.length ?? 0) > 0,
    health: check,
    checkIntervalMs: flags.checkInterval,
    checkTimeoutMs: flags.checkTimeout,
    checkFailures: flags.checkFailures,
    startTimeoutMs: flags.startTimeout,
    drainMs: flags.drain ? flags.drainTimeout : undefined,
    graceMs: flags.grace,
    exitWhenSuperseded: flags.exitWhenSuperseded === true,
    quiet: flags.quiet === true,
  };
}

function checkOf({ check, checkCommand }: RunFlags, port: string, environment: NodeJS.ProcessEnv): Check | undefined {
  if (checkCommand !== undefined) return { kind: 'script', text: checkCommand, environment };
  return check === undefined ? undefined : parseCheck(check.replaceAll(portPlaceholder, port));
}

function runInstanceOf(service: string, flags: RunFlags, port: string, { namespace }: CliContext): InstanceInput {
  const endpoints = flags.endpoint.map((text) => parseEndpoint(text.replaceAll(portPlaceholder, port)));
  // The default id is stable across restarts, so a new process replaces the old one, and unique on a host.
  const id = flags.id ?? `${hostname()}-${endpoints[0]?.port}`;
  return instanceOf({ namespace, service, id }, endpoints, flags);
}

/**
 * A command also counts as ready if it listens only on loopback, or behind another host's address. Its endpoint cannot
 * be verified from here.
 */
function readinessOf(
  check: Check | undefined,
  { endpoints }: InstanceInput,
  identity: IdentityPlan | undefined,
): Check[] {
  if (check !== undefined) return [check];
  const [relay] = identity?.relays ?? [];
  if (relay !== undefined) return ['127.0.0.1', '::1'].map((host) => ({ kind: 'tcp', host, port: relay.programPort }));
  const [first] = endpoints;
  if (first === undefined) return [];
  const { address, port } = first;
  // Another address may be forwarded to the command, and be unreachable from here.
  const hosts = isLoopback(address) ? [address] : [address, '127.0.0.1', '::1'];
  return hosts.map((host) => ({ kind: 'tcp', host, port }));
}

/** An empty or wildcard host in an endpoint. */
const openHost = /(?<=:\/\/)(?:0\.0\.0\.0|\[::\])?(?=:[^:]+$)/;

/** Puts the address into an endpoint whose host is empty or a wildcard. */
function withHost(endpoint: string, address: string): string {
  return endpoint.replace(openHost, isIPv6(address) ? `[${address}]` : address);
}

/** Completes endpoints with the address from which this machine reaches the members. */
async function withOwnAddress(
  endpoints: readonly string[],
  { output, servers }: CliContext,
): Promise<readonly string[]> {
  if (!endpoints.some((text) => openHost.test(text))) return endpoints;
  const needsIPv4 = endpoints.some((text) => text.includes('://0.0.0.0:'));
  const address = await ownAddress(servers, needsIPv4);
  const hint = 'write the host into --endpoint, as in main=http://10.0.0.7:8080';
  if (address === undefined) {
    const message = `no ${needsIPv4 ? 'IPv4 ' : ''}address of this machine reaches ${servers.join(', ')}`;
    throw new CliError(exitCodes.usage, message, `correct --server, or ${hint}`, { field: 'endpoint' });
  }
  if (isLoopback(address)) {
    output.message(`rollcall: using ${address}, since the members are on loopback; for other machines, ${hint}`);
  }
  return endpoints.map((text) => withHost(text, address));
}
