import { readFileSync } from 'node:fs';
import { credentials } from '@grpc/grpc-js';
import { must } from '../../../src/base/assert.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { cleanUp } from '../fixtures/cleanup.ts';
import { closedPort } from '../fixtures/free-ports.ts';
import { type CliResult, type CliRun, startCliWith } from '../fixtures/run-cli.ts';
import { Scratch } from '../fixtures/scratch.ts';
import { waitTimeoutMs } from '../fixtures/waiting.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { type MemberPlan, mergeSettings, planMembers } from './member-plan.ts';
import { type ClientEnvironment, makeTls } from './tls-files.ts';
import { VirtualClock } from './virtual-clock.ts';

/**
 * A stall of a few seconds causes no election, and no call times out at the member. A leader that stops or is killed is
 * still replaced at once. As in `rollcall dev`, a test may do everything. Members probe no made-up address.
 */
const testSettings = `
raft: { electionTicksMin: 100, electionTicksMax: 140 }
auth: { administrators: [anonymous, 'cert:example'] }
checks: { networks: [127.0.0.0/8, '::1'] }`;

/** A process may be killed, or refuse to start. A test that expects more gives its own `onExit`. */
const crashSignals = new Set<NodeJS.Signals | null>(['SIGABRT', 'SIGBUS', 'SIGILL', 'SIGSEGV', 'SIGTRAP']);
const crashLine = /"level":"fatal".*"err":|a leader task failed/;

/** The product's default, for tests of a frozen leader or a lost quorum. */
export const fastElections = 'raft: { electionTicksMin: 10, electionTicksMax: 20 }\n';

/** The product's elections and permissions, as the checks of a release need. */
export const productDefaults = `${fastElections}auth: { administrators: [] }\n`;

export interface TestClusterOptions extends Omit<ClusterOptions, 'credentials' | 'directory' | 'members' | 'run'> {
  /** Default 1. */
  readonly size?: number;
  /** Instead of `size`, for other ids or existing configuration files. */
  readonly members?: readonly MemberPlan[];
  /** Runs `dist/` in child processes, which a test can signal. Default: in this process, on `clock`. */
  readonly processes?: boolean;
  /** Gives certificates to the members, and to the client `cert:example`. */
  readonly tls?: boolean;
}

/** Starts a cluster that has a leader and its full feature level. It stops after its test or file. */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const cluster = await planCluster(options);
  cluster.startAll();
  await cluster.ready();
  return cluster;
}

/** Like `startCluster`, but only writes the members' files. */
export async function planCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { configuration = '', processes = false, size = 1 } = options;
  const scratch = new Scratch();
  const withDns = async (plan: MemberPlan): Promise<MemberPlan> => ({ ...plan, dns: await closedPort() });
  const members = options.members ?? (await Promise.all((await planMembers(size, true)).map(withDns)));
  const tls = options.tls === true ? await makeTls(scratch.file('tls'), members) : undefined;
  const settingsOf = (id: string): string =>
    mergeSettings(
      testSettings,
      tls?.configurations.get(id) ?? '',
      typeof configuration === 'string' ? configuration : configuration(id),
    );
  const common = { ...options, directory: scratch.path, members, configuration: settingsOf };
  // Loading a member's sources takes seconds.
  const local = processes ? undefined : { ...(await import('./local-member.ts')), clock: new VirtualClock() };
  const failures: string[] = [];
  const onExit: ClusterOptions['onExit'] = (id, code, signal) => {
    // A member that has failed closes nothing, so in this process it may even keep answering.
    const hasFailed = local
      ? code !== 0 && !cluster.logOf(id).includes('"event":"removed"')
      : crashSignals.has(signal) || (code !== 0 && crashLine.test(cluster.logTail(id)));
    if (hasFailed) failures.push(cluster.logTail(id));
  };
  cleanUp(() => {
    local?.clock.stop();
    if (failures.length > 0) throw new Error(`a member has failed:\n${failures.join('\n')}`);
  });
  const running: Pick<ClusterOptions, 'run'> = local ? { run: (start) => local.runLocally(start, local.clock) } : {};
  const cluster = new TestCluster({ onExit, ...common, ...running }, scratch, tls?.client, local?.clock);
  return cluster;
}

export class TestCluster extends Cluster {
  /** The cluster's directory, where the test may keep files too. */
  readonly scratch: Scratch;
  readonly #tls: ClientEnvironment | undefined;
  readonly #clock: VirtualClock | undefined;

  constructor(options: ClusterOptions, scratch: Scratch, tls?: ClientEnvironment, clock?: VirtualClock) {
    const files =
      tls && [tls.ROLLCALL_CA, tls.ROLLCALL_KEY, tls.ROLLCALL_CERTIFICATE].map((file) => readFileSync(file));
    super({ ...options, ...(files && { credentials: credentials.createSsl(files[0], files[1], files[2]) }) });
    this.scratch = scratch;
    this.#tls = tls;
    this.#clock = clock;
    cleanUp(() => this.stop());
  }

  /** The time of the members, and of `client` and `cli`. */
  get clock(): VirtualClock {
    return must(this.#clock, 'virtual time, which processes lack');
  }

  /** All client addresses, as `--server` takes them. */
  get servers(): string {
    return this.clientAddresses.join();
  }

  /** The variables with which a child process reaches this cluster. */
  get environment(): Readonly<Record<string, string>> {
    return { ROLLCALL_SERVER: this.servers, ...this.#tls };
  }

  /** The files of the client `cert:example`. */
  get tls(): { readonly ca: string; readonly certificate: string; readonly key: string } {
    const { ROLLCALL_CA: ca, ROLLCALL_CERTIFICATE: certificate, ROLLCALL_KEY: key } = must(this.#tls, '`tls: true`');
    return { ca, certificate, key };
  }

  /** The URL of the web UI, the HTTP API and Consul's API, without a final slash. */
  webOf(id?: string): string {
    return `http://127.0.0.1:${this.member(id).web}`;
  }

  /** The URL of the metrics and the health endpoints, without a final slash. */
  httpOf(id?: string): string {
    return `http://127.0.0.1:${this.member(id).http}`;
  }

  /** A client that is closed after its test or file. Its calls time out only if they hang. */
  client(options: ClientOptions = {}): RollcallClient {
    const tls = this.#tls && this.tls;
    const defaults = { servers: this.servers, tls, callTimeoutMs: waitTimeoutMs, clock: this.#clock };
    const client = new RollcallClient({ ...defaults, ...options });
    cleanUp(() => client.close());
    return client;
  }

  /** Starts a command in this process. A single text is split at its spaces. */
  startCli(command: string | readonly string[], stdin: string = ''): CliRun {
    const args = typeof command === 'string' ? command.trim().split(/ +/) : command;
    const defaults = { '--server': this.servers, ...(this.#tls && flagsOf(this.tls)) };
    const flags = Object.entries(defaults).filter(([flag]) => !args.includes(flag));
    return startCliWith([...flags.flat(), ...args], { stdin, runtime: { clock: this.#clock } });
  }

  /** Runs a command to its end. The notices of a slow response are omitted, since they depend on the machine. */
  async cli(command: string | readonly string[], stdin?: string): Promise<CliResult> {
    const result = await this.startCli(command, stdin).result;
    return { ...result, stderr: result.stderr.replace(/^no answer yet: .*; retrying\n/gm, '') };
  }

  /** Like `cli`, for a command that must succeed. Resolves with its standard output. */
  async must(command: string | readonly string[], stdin?: string): Promise<string> {
    const { exitCode, stderr, stdout } = await this.cli(command, stdin);
    if (exitCode !== 0)
      throw new Error(`rollcall ${[command].flat().join(' ')} exited with ${exitCode}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Skips the seconds in which the leader looks for a successor among members that are stopping too. */
  override async stop(graceMs: number = 1_000): Promise<void> {
    const hasPeers = this.members.filter(({ id }) => this.isRunning(id)).length > 1;
    await Promise.all([super.stop(graceMs), hasPeers && this.#clock?.advance(5_000)]);
  }

  protected override async pass(): Promise<void> {
    await this.#clock?.advance(250);
  }
}

function flagsOf(options: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(options).map(([name, value]) => [`--${name}`, value]));
}
