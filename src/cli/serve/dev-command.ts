import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { InvalidArgumentError, Option } from 'commander';
import { FileError } from '../../base/text/file-text.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import type { ReadyInfo } from '../../server/run-options.ts';
import { startWorkerEarly } from '../../server/threads/worker-start.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { packageVersion } from '../package-version.ts';
import { parseInteger } from '../values.ts';

const devExamples = `
Examples:
  rollcall dev
  rollcall dev --demo
  rollcall dev --data ./registry
  rollcall dev --port 0
  rollcall dev --otlp http://127.0.0.1:4318`;

const loopback = '127.0.0.1';
/** Clients, peers, HTTP and `listen.web` use this port and the next three. */
const devPort = 7400;
const devPortMax = 65_533;
/** The default port of Consul clients. */
const consulPort = 8500;
const dnsPort = 7453;

/** The default timeouts with coarser ticks: a single member has no peers, and each tick wakes an idle process. */
const idleTicks = { tickMs: 100, heartbeatTicks: 1, electionTicksMin: 5, electionTicksMax: 10 };

export function addDevCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('dev')
    .summary('run a single member to try things out')
    .description(
      'Runs a single member until Ctrl-C, reachable only from this machine. Its data is in a temporary directory, ' +
        'which is removed at the end; --data keeps it.',
    )
    .addOption(
      new Option(
        '--demo',
        'also run a small shop with real calls, a bad canary, a dead host and versions to roll out',
      ).conflicts('data'),
    )
    .option('--data <dir>', 'keep the data in this directory')
    .option(
      '--port <number>',
      'port for clients; the next three are for peers, HTTP and the web UI; 0: any free ports. With the ' +
        `default, the member also answers Consul's clients at port ${consulPort}, and DNS at port ${dnsPort}`,
      parsePort,
      devPort,
    )
    .option('--otlp <url>', 'send spans to this collector, by OTLP over HTTP')
    .addHelpText('after', devExamples)
    .action(async (flags: DevFlags, command: Command) => {
      startWorkerEarly();
      const context = contextOf(command, io);
      done(await runDev(context, flags, await (flags.port === 0 ? anyPorts() : portsFrom(flags.port, context))));
    });
}

async function runDev(context: CliContext, { data, demo, otlp = '' }: DevFlags, ports: Ports): Promise<number> {
  const { memberConfigOf } = await import('../../server/config/config.ts');
  const { runMember } = await import('../../server/run-member.ts');
  const shop = demo && new (await import('./demo/demo-shop.ts')).DemoShop();
  const { workingDirectory } = context.io;
  // Until the member runs, a signal ends this process at once and leaves the directory behind: do not await here.
  const temporary = data === undefined ? mkdtempSync(join(tmpdir(), 'rollcall-dev-')) : undefined;
  const directory = temporary ?? data ?? '.';
  try {
    // JSON is YAML: this goes through the same checks as a configuration file.
    const text = JSON.stringify({ ...settingsOf(directory, ports), tracing: { endpoint: otlp } });
    const config = configOf(() => memberConfigOf(text, 'rollcall dev', workingDirectory, context.io.environment));
    const onReady = (info: ReadyInfo): void => {
      const report = (isDemo: boolean): void =>
        printReady(context, info, { directory: config.dataDirectory, temporary: temporary !== undefined, isDemo });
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
    const consul = ports.consul === undefined ? {} : { furtherWeb: { host: loopback, port: ports.consul } };
    const options = { version: packageVersion(), onReady, releasePorts: ports.release, stopsOnHangup: true };
    return await runMember(config, { ...options, ...consul });
  } finally {
    shop?.stop();
    await ports.release();
    // A failed member closes nothing: LevelDB may still write a file into the directory that is being removed.
    if (temporary !== undefined) await rm(temporary, { recursive: true, force: true, maxRetries: 10 });
  }
}

function settingsOf(dataDirectory: string, ports: Ports): object {
  const [client, peer, http, web] = ports.row.map((port) => (port === undefined ? '' : `${loopback}:${port}`));
  return {
    memberId: 'dev',
    dataDirectory,
    initialMembers: [{ id: 'dev', peer, client }],
    listen: { client, peer, http, web, dns: ports.dns === undefined ? '' : `${loopback}:${ports.dns}` },
    log: { level: 'warn' },
    // Lets the user try every feature.
    auth: { administrators: ['anonymous'] },
    raft: idleTicks,
  };
}

function printReady(
  { io, output }: CliContext,
  { clientAddress, dnsAddress, furtherWebAddress, httpAddress, webAddress }: ReadyInfo,
  { directory, isDemo, temporary }: { directory: string; temporary: boolean; isDemo: boolean },
): void {
  if (output.format === 'json') {
    const web = { web: webAddress ?? null, consul: furtherWebAddress ?? null, dns: dnsAddress ?? null };
    const addresses = { server: clientAddress, http: httpAddress, ...web };
    void output.json('rollcall.dev.v1', { ...addresses, directory, temporary });
    return;
  }
  const server = clientAddress === `${loopback}:${devPort}` ? '' : ` --server ${clientAddress}`;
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
  const lines = [
    `clients (gRPC)   ${clientAddress}`,
    `metrics, health  http://${httpAddress}/metrics  http://${httpAddress}/healthz`,
    ...(webAddress === undefined ? [] : [`web UI           http://${webAddress}/ui/`]),
    ...(furtherWebAddress === undefined ? [] : [`Consul's clients http://${furtherWebAddress}`]),
    ...(dnsAddress === undefined ? [] : [`DNS              ${dnsAddress}`]),
    `data             ${directory}${temporary ? ' (removed at the end)' : ''}`,
    '',
    ...(isDemo ? demoHints : hints),
    '',
    'Press Ctrl-C to stop.',
  ];
  io.stdout.write(`${lines.join('\n')}\n`);
}

/** Only the directory and the collector come from the user, so only these can be wrong. */
function configOf(make: () => MemberConfig): MemberConfig {
  try {
    return make();
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    const { field, text = '' } = error.problems[0] ?? {};
    if (field === 'tracing.endpoint') {
      throw new CliError(exitCodes.usage, `--otlp ${text}`, 'or leave out --otlp', { field: 'otlp' });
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

interface DevFlags {
  readonly data?: string;
  readonly demo?: true;
  readonly otlp?: string;
  readonly port: number;
}

interface Ports {
  /** For clients, peers, HTTP and `listen.web`; undefined: that port is in use; 0: any free port. */
  readonly row: readonly [number, number, number, number | undefined];
  /** Undefined if the port is in use, or another member may need it. */
  readonly consul: number | undefined;
  /** Undefined if the port is in use. 0: any free port. */
  readonly dns: number | undefined;
  /** Frees the ports that this process holds for the member. */
  readonly release: () => Promise<void>;
}

/**
 * The member must know its client and peer ports before it listens. They stay bound until then, so that the OS cannot
 * give them to another process.
 */
async function anyPorts(): Promise<Ports> {
  const [client, peer] = await Promise.all([probe(0), probe(0)]);
  const release = async (): Promise<void> => void (await Promise.all([client?.release(), peer?.release()]));
  if (client !== undefined && peer !== undefined) {
    return { row: [client.port, peer.port, 0, 0], consul: undefined, dns: 0, release };
  }
  await release();
  throw new CliError(exitCodes.other, `${loopback}: no port is free`, 'name one with --port', {
    reason: 'PORT_IN_USE',
  });
}

/** Checks the ports first: a member that cannot listen reports it late and less clearly. */
async function portsFrom(first: number, { output }: CliContext): Promise<Ports> {
  const wanted = [first, first + 1, first + 2];
  const wantedWeb = first === devPortMax ? 0 : first + 3;
  // A user who picks custom ports may be running several members, or Consul itself.
  const wantedConsul = first === devPort ? [consulPort] : [];
  const probes = await Promise.all([...wanted, wantedWeb, ...wantedConsul].map(probe));
  for (const each of probes) await each?.release();
  const [client, peer, http, web, consul] = probes;
  if (client !== undefined && peer !== undefined && http !== undefined) {
    // A busy web port is not fatal, because earlier versions did not need it.
    if (web === undefined) output.message(`port ${wantedWeb} is in use: there is no web UI`);
    if (wantedConsul.length > 0 && consul === undefined) {
      output.message(`port ${consulPort} is in use: Consul's clients need the address of this member`);
    }
    return {
      row: [client.port, peer.port, http.port, web?.port],
      consul: consul?.port,
      dns: await takenDnsPort(first, output),
      release: () => Promise.resolve(),
    };
  }
  const busy = wanted.filter((_, i) => probes[i] === undefined);
  const what = busy.length === 1 ? `port ${busy[0]} is` : `ports ${busy.join(', ')} are`;
  const hint = 'stop the program that listens there (another `rollcall dev`?), or use free ports: --port 0';
  throw new CliError(exitCodes.other, `${loopback}: ${what} in use`, hint, { reason: 'PORT_IN_USE' });
}

async function takenDnsPort(first: number, output: CliContext['output']): Promise<number | undefined> {
  if (first !== devPort) return 0;
  const udp = createSocket('udp4');
  const isBound = await once(udp.bind(dnsPort, loopback), 'listening').then(
    () => true,
    () => false,
  );
  await once(udp.close(), 'close');
  const tcp = await probe(dnsPort);
  await tcp?.release();
  if (isBound && tcp !== undefined) return dnsPort;
  output.message(`port ${dnsPort} is in use: there is no DNS`);
  return undefined;
}

interface Probe {
  readonly port: number;
  readonly release: () => Promise<void>;
}

function probe(port: number): Promise<Probe | undefined> {
  return new Promise((resolveProbe) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolveProbe(undefined));
    server.listen({ host: loopback, port }, () => {
      const release = (): Promise<void> => new Promise((released) => server.close(() => released()));
      resolveProbe({ port: (server.address() as AddressInfo).port, release });
    });
  });
}
