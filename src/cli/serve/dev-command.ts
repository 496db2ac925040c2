import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { InvalidArgumentError, Option } from 'commander';
import { FileError } from '../../base/text/file-text.ts';
import { hostOf } from '../../client/connection/addresses.ts';
import { containerStopDelayMs } from '../../domain/sync-status.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import type { ReadyInfo } from '../../server/run-options.ts';
import { startWorkerEarly } from '../../server/threads/worker-start.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { packageVersion } from '../package-version.ts';
import { parseInteger } from '../values.ts';
import { accessFilesIn, accessSettings, ensureToken, writeCertificates } from './dev-access.ts';
import type { DevFallback } from './dev-fallback.ts';
import type { DevNetwork, NetworkFlags } from './dev-network.ts';
import { devNetworkOf, hostsOf, isOwnHost, loopback, ownNetworks, parseListen } from './dev-network.ts';
import { anyPorts, consulPort, devPort, devPortMax, dnsPort, type Ports, portsFrom } from './dev-ports.ts';

const devExamples = `
Examples:
  rollcall dev
  rollcall dev --demo
  rollcall dev --data ./registry
  rollcall dev --port 0
  rollcall dev --fallback staging
  rollcall dev --listen 0.0.0.0 --advertise rollcall
  rollcall dev --otlp http://127.0.0.1:4318`;

/** The default timeouts with coarser ticks: a single member has no peers, and each tick wakes an idle process. */
const idleTicks = { tickMs: 100, heartbeatTicks: 1, electionTicksMin: 5, electionTicksMax: 10 };

export function addDevCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('dev')
    .summary('run a single member to try things out')
    .description(
      'Runs a single member until Ctrl-C, reachable only from this machine unless you give --listen. Its data ' +
        'is in a temporary directory, which is removed at the end; --data keeps it.',
    )
    .addOption(
      new Option(
        '--demo',
        'also run a small shop with real calls, a bad canary, a dead host and versions to roll out',
      ).conflicts(['data', 'fallback', 'listen']),
    )
    .option('--data <dir>', 'keep the data in this directory')
    .option(
      '--port <number>',
      'port for clients; the next three are for peers, HTTP and the web UI; 0: any free ports. With the ' +
        `default, the member also answers Consul's clients at port ${consulPort}, and DNS at port ${dnsPort}`,
      parsePort,
      devPort,
    )
    .addOption(
      // Others must not read the shared cluster with this user's login.
      new Option(
        '--fallback <context>',
        'resolve the services that have no instance here to the cluster of this `rollcall login`',
      ).conflicts('listen'),
    )
    .option(
      '--listen <address>',
      'serve other containers or machines at this IP address, such as 0.0.0.0; they need the token and the CA that ' +
        'the member writes to `access` in its data. DNS then uses port 53 if it can, and resolves other names too',
      parseListen,
    )
    .option(
      '--advertise <host>',
      'the name at which they reach the member (default: the host in ROLLCALL_SERVER if that is this machine, ' +
        'else its first address)',
    )
    .option('--otlp <url>', 'send spans to this collector, by OTLP over HTTP')
    .addHelpText('after', devExamples)
    .action(async (flags: DevFlags, command: Command) => {
      startWorkerEarly();
      const context = contextOf(command, io);
      const network = await devNetworkOf(flags, context.servers);
      const fallback = flags.fallback === undefined ? undefined : await fallbackTo(flags.fallback, context);
      const ports = await (flags.port === 0 ? anyPorts(network) : portsFrom(flags.port, network, context.output));
      done(await runDev(context, flags, { fallback, network, ports }));
    });
}

async function fallbackTo(name: string, context: CliContext): Promise<DevFallback> {
  return (await import('./dev-fallback.ts')).DevFallback.of(name, context);
}

interface DevParts {
  readonly fallback: DevFallback | undefined;
  readonly network: DevNetwork;
  readonly ports: Ports;
}

async function runDev(context: CliContext, flags: DevFlags, { fallback, network, ports }: DevParts): Promise<number> {
  const { data, demo, otlp = '' } = flags;
  const { memberConfigOf } = await import('../../server/config/config.ts');
  const { runMember } = await import('../../server/run-member.ts');
  const shop = demo && new (await import('./demo/demo-shop.ts')).DemoShop();
  const { workingDirectory } = context.io;
  // Until the member runs, a signal ends this process at once and leaves the directory behind: do not await here.
  const temporary = data === undefined ? mkdtempSync(join(tmpdir(), 'rollcall-dev-')) : undefined;
  const directory = temporary ?? data ?? '.';
  try {
    // JSON is YAML: this goes through the same checks as a configuration file.
    const text = JSON.stringify({ ...settingsOf(directory, ports, network), tracing: { endpoint: otlp } });
    const config = configOf(() => memberConfigOf(text, 'rollcall dev', workingDirectory, context.io.environment));
    if (network.isOpen) await writeCertificates(config, hostsOf(network));
    const onReady = (info: ReadyInfo): void => {
      const [port] = ports.row;
      const server = isDefaultTarget(context, network, port) ? '' : ` --server ${addressOf(network.local, port)}`;
      const shown = {
        directory: config.dataDirectory,
        temporary: temporary !== undefined,
        server,
        fallback,
        isOpen: network.isOpen,
      };
      const report = (isDemo: boolean): void => {
        printReady(context, reachedAt(network.advertised, info), { ...shown, isDemo });
        printWarnings(context, network, port);
      };
      if (network.isOpen) {
        return void ensureToken(config.dataDirectory, addressOf(network.local, port))
          .catch((error: Error) => context.output.message(`the token for other machines is missing: ${error.message}`))
          .then(() => report(false));
      }
      if (fallback !== undefined) {
        const started = fallback.start(addressOf(network.local, port)).catch((error: Error) => error.message);
        return void started.then((problem) => {
          report(false);
          if (problem !== '') context.output.message(`warning: ${flags.fallback} cannot be read: ${problem}`);
        });
      }
      if (shop === undefined) return report(false);
      shop.start(info.clientAddress).then(
        () => report(true),
        (error: Error) => {
          shop.stop();
          context.output.message(`the demo did not start: ${error.message}`);
          report(false);
        },
      );
    };
    const consul = ports.consul === undefined ? {} : { furtherWeb: { host: network.host, port: ports.consul } };
    const options = {
      version: packageVersion(),
      onReady,
      releasePorts: ports.release,
      stopsOnHangup: true,
      acceptsPlaintextTokens: true,
    };
    const stopDelayMs = network.isOpen ? containerStopDelayMs : undefined;
    return await runMember(config, { ...options, ...consul, stopDelayMs, sharedCluster: fallback?.cluster });
  } finally {
    shop?.stop();
    fallback?.stop();
    await ports.release();
    // A failed member closes nothing: LevelDB may still write a file into the directory that is being removed.
    if (temporary !== undefined) await rm(temporary, { recursive: true, force: true, maxRetries: 10 });
  }
}

function settingsOf(dataDirectory: string, ports: Ports, network: DevNetwork): object {
  const { advertised, host, isOpen, names } = network;
  const [client, peerPort, http, web] = ports.row;
  const at = (port: number | undefined): string => (port === undefined ? '' : addressOf(host, port));
  // A single member has no peers.
  const peer = addressOf(loopback, peerPort);
  return {
    memberId: 'dev',
    dataDirectory,
    initialMembers: [{ id: 'dev', peer, client: addressOf(advertised, client) }],
    listen: { client: at(client), peer, http: at(http), web: at(web), dns: at(ports.dns), webNames: names },
    log: { level: 'warn' },
    // Lets the user try every feature.
    auth: { administrators: ['anonymous'] },
    raft: idleTicks,
    ...(isOpen ? { ...accessSettings(dataDirectory), dns: { networks: ownNetworks(), forward: true } } : {}),
  };
}

function addressOf(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Replaces the listening address, which may be a wildcard, with a host that can be connected to. */
function reachedAt(host: string, info: ReadyInfo): ReadyInfo {
  const at = (address: string): string => addressOf(host, portOf(address));
  const { clientAddress, dnsAddress, furtherWebAddress, httpAddress, webAddress } = info;
  return {
    clientAddress: at(clientAddress),
    httpAddress: at(httpAddress),
    webAddress: webAddress && at(webAddress),
    furtherWebAddress: furtherWebAddress && at(furtherWebAddress),
    dnsAddress: dnsAddress && at(dnsAddress),
  };
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

/** Whether commands without --server reach this member. The default also lists the ports of a local cluster. */
function isDefaultTarget({ login, servers: [first = ''] }: CliContext, network: DevNetwork, port: number): boolean {
  return login?.tls === undefined && portOf(first) === port && isOwnHost(hostOf(first), network);
}

function printWarnings(context: CliContext, network: DevNetwork, port: number): void {
  const { login, output, servers, serversGiven } = context;
  if (!serversGiven || isDefaultTarget(context, network, port)) return;
  const target = login === undefined ? servers.join(',') : `the context ${login.name} at ${servers.join(',')}`;
  output.message(`warning: commands go to ${target}, not to this member. In the terminals that should use it, run:`);
  output.message(`  export ROLLCALL_SERVER=${addressOf(network.local, port)}`);
}

interface Shown {
  readonly directory: string;
  readonly temporary: boolean;
  readonly isDemo: boolean;
  readonly isOpen: boolean;
  /** The option that commands need to reach this member, if any. */
  readonly server: string;
  readonly fallback: DevFallback | undefined;
}

function printReady(
  { io, output }: CliContext,
  { clientAddress, dnsAddress, furtherWebAddress, httpAddress, webAddress }: ReadyInfo,
  { directory, fallback, isDemo, isOpen, server, temporary }: Shown,
): void {
  if (output.format === 'json') {
    const web = { web: webAddress ?? null, consul: furtherWebAddress ?? null, dns: dnsAddress ?? null };
    const addresses = { server: clientAddress, http: httpAddress, ...web };
    void output.json('rollcall.dev.v1', { ...addresses, directory, temporary });
    return;
  }
  const hints = [
    'Try, in another terminal:',
    `  ${io.programName} watch${server}`,
    `  ${io.programName} run web --port-env PORT --endpoint 'main=http://127.0.0.1:{port}'${server} \\`,
    `      -- sh -c 'exec python3 -m http.server --bind 127.0.0.1 $PORT'`,
    `  ${io.programName} discover web${server}`,
  ];
  const demoHints = [
    'A demo shop is running, with a bad canary and a dead host. Open the web UI, or try in another terminal:',
    ...['hosts', 'route payments', 'map', 'drain --host node-4', 'rollout reviews 1.1.0'].map(
      (words) => `  ${io.programName} ${words}${server}`,
    ),
  ];
  const { ca, token } = accessFilesIn(directory);
  const lines = [
    `clients (gRPC)   ${clientAddress}`,
    `metrics, health  http://${httpAddress}/metrics  http://${httpAddress}/healthz`,
    ...(webAddress === undefined ? [] : [`web UI           http://${webAddress}/ui/`]),
    ...(furtherWebAddress === undefined ? [] : [`Consul's clients http://${furtherWebAddress}`]),
    ...(dnsAddress === undefined ? [] : [`DNS              ${dnsAddress}`]),
    ...(fallback === undefined ? [] : [`fallback         ${fallback.text}`]),
    ...(isOpen ? [`other machines   ROLLCALL_CA=${ca} ROLLCALL_TOKEN_FILE=${token}`] : []),
    `data             ${directory}${temporary ? ' (removed at the end)' : ''}`,
    '',
    ...(isDemo ? demoHints : hints),
    '',
    'Press Ctrl-C to stop.',
  ];
  io.stdout.write(`${lines.join('\n')}\n`);
}

/** Only the directory, the collector and the advertised host come from the user, so only these can be wrong. */
function configOf(make: () => MemberConfig): MemberConfig {
  try {
    return make();
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    const { field, text = '' } = error.problems[0] ?? {};
    if (field === 'tracing.endpoint') {
      throw new CliError(exitCodes.usage, `--otlp ${text}`, 'or leave out --otlp', { field: 'otlp' });
    }
    if (field?.startsWith('initialMembers') || field?.startsWith('listen.webNames')) {
      const next = 'write a host name or IP address without a port, such as rollcall';
      throw new CliError(exitCodes.usage, '--advertise is no host that others can reach', next, { field: 'advertise' });
    }
    throw new CliError(exitCodes.usage, `--data ${text}`, 'name a directory, or leave out --data', { field: 'data' });
  }
}

function parsePort(text: string): number {
  const port = parseInteger(text);
  if (port > devPortMax) {
    throw new InvalidArgumentError(`"${text}" is too high to fit the next two ports; write at most ${devPortMax}.`);
  }
  return port;
}

interface DevFlags extends NetworkFlags {
  readonly data?: string;
  readonly demo?: true;
  readonly fallback?: string;
  readonly otlp?: string;
  readonly port: number;
}
