import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { until, WaitTimeoutError } from '../fixtures/waiting.ts';
import { launcher } from '../processes/launcher.ts';
import { isConverged, type Status, StatusClient } from './cluster-status.ts';
import { type MemberPlan, mergeSettings, placeOf } from './member-plan.ts';
import { runAsProcess } from './process-member.ts';

export interface ClusterOptions {
  /** Holds configurations, logs and, below it, the data of each member. */
  readonly directory: string;
  readonly members: readonly MemberPlan[];
  /** Further settings in YAML, for all members or by id. */
  readonly configuration?: string | ((id: string) => string);
  /** Default: as a process. */
  readonly run?: (start: MemberStart) => RunningMember;
  /** For status requests. Default: plaintext. */
  readonly credentials?: ChannelCredentials;
  /** Default: the cluster's directory. */
  readonly logDirectory?: string;
  /** The launcher or executable that the members run. Default: this checkout's launcher. */
  readonly launcher?: string;
  /** The members' working directory, the base for relative paths. Default: the cluster's directory. */
  readonly workingDirectory?: string;
  /** Gives each member its own process group, so that Ctrl-C reaches only the parent. Default: false. */
  readonly detached?: boolean;
  /** Overrides `launcher` at each start of a member, for clusters of two versions. */
  readonly launcherOf?: (id: string) => string;
  /** Further environment variables of a member. */
  readonly environmentOf?: (id: string) => NodeJS.ProcessEnv;
  /** Called whenever a member exits. */
  readonly onExit?: (id: string, code: number | null, signal: NodeJS.Signals | null) => void;
}

export interface MemberStart {
  readonly id: string;
  readonly configurationFile: string;
  readonly logFile: string;
  readonly workingDirectory: string;
  readonly environment: NodeJS.ProcessEnv;
  readonly launcher: string;
  readonly flags: readonly string[];
  readonly nodeFlags: readonly string[];
  readonly detached: boolean;
}

export interface RunningMember {
  readonly pid?: number | undefined;
  readonly exited: Promise<{ readonly code: number | null; readonly signal: NodeJS.Signals | null }>;
  signal(signal: NodeJS.Signals): void;
  stop(graceMs: number): Promise<void>;
}

/** Real members on 127.0.0.1. Tests get one from `startCluster`. Scripts construct it, and must call `stop`. */
export class Cluster {
  readonly directory: string;
  readonly #members: MemberPlan[];
  readonly #options: ClusterOptions;
  readonly #running = new Map<string, RunningMember>();
  readonly #status: StatusClient;

  constructor(options: ClusterOptions) {
    this.#members = [...options.members];
    this.#options = options;
    this.#status = new StatusClient(options.credentials);
    this.directory = options.directory;
    mkdirSync(this.directory, { recursive: true });
    mkdirSync(this.#logDirectory, { recursive: true });
    for (const member of this.members) if (member.configuration === undefined) this.#configure(member, this.members);
  }

  get members(): readonly MemberPlan[] {
    return this.#members;
  }

  get clientAddresses(): string[] {
    return this.members.map(({ client }) => `127.0.0.1:${client}`);
  }

  /** Default: the first member. */
  member(id?: string): MemberPlan {
    const plan = this.members.find((member) => id === undefined || member.id === id);
    if (plan === undefined) throw new Error(`no member ${id} in this cluster`);
    return plan;
  }

  addressOf(id?: string): string {
    return `127.0.0.1:${this.member(id).client}`;
  }

  configurationFileOf(id: string): string {
    return this.member(id).configuration ?? join(this.directory, `${id}.yaml`);
  }

  /** Changes settings, given in YAML, for the member's next start. */
  reconfigure(id: string, settings: string): void {
    const file = this.configurationFileOf(id);
    writeFileSync(file, mergeSettings(readFileSync(file, 'utf8'), settings));
  }

  logOf(id: string): string {
    return readFileSync(this.logFileOf(id), 'utf8');
  }

  logFileOf(id: string): string {
    return join(this.#logDirectory, `${id}.log`);
  }

  dataDirectoryOf(id: string): string {
    return join(this.directory, id);
  }

  pidOf(id: string): number | undefined {
    return this.#running.get(id)?.pid;
  }

  isRunning(id: string): boolean {
    return this.#running.has(id);
  }

  /** Starts a new member that joins the existing cluster, with further `settings` of its own. */
  join(member: MemberPlan, flags: readonly string[] = [], settings: string = ''): void {
    const others = this.clientAddresses.join(',');
    this.#members.push(member);
    this.#configure(member, [member]);
    if (settings !== '') this.reconfigure(member.id, settings);
    this.start(member.id, ['--join', others, ...flags]);
  }

  /** Stops tracking a permanently removed member. */
  forget(id: string): void {
    this.#members.splice(this.#members.indexOf(this.member(id)), 1);
  }

  /**
   * Starts a member without waiting for it to serve.
   *
   * @param flags Extra flags for `rollcall serve`.
   */
  start(id: string, flags: readonly string[] = [], nodeFlags: readonly string[] = []): void {
    if (this.#running.has(id)) throw new Error(`member ${id} runs already`);
    const { detached = false, environmentOf, launcherOf, onExit, run = runAsProcess } = this.#options;
    const member = run({
      id,
      configurationFile: this.configurationFileOf(id),
      logFile: this.logFileOf(id),
      workingDirectory: this.#options.workingDirectory ?? this.directory,
      environment: { ...process.env, ...environmentOf?.(id) },
      launcher: launcherOf?.(id) ?? this.#options.launcher ?? launcher,
      flags,
      nodeFlags,
      detached,
    });
    this.#running.set(id, member);
    void member.exited.then(({ code, signal }) => {
      this.#running.delete(id);
      onExit?.(id, code, signal);
    });
  }

  startAll(): void {
    for (const { id } of this.members) if (!this.isRunning(id)) this.start(id);
  }

  /** Ends a member by a signal; resolves with its exit code once it is gone. */
  async kill(id: string, signal: NodeJS.Signals): Promise<number | null> {
    const member = this.#running.get(id);
    member?.signal(signal);
    return (await member?.exited)?.code ?? null;
  }

  /** Sends a signal that does not end the process, such as SIGSTOP. */
  signal(id: string, signal: NodeJS.Signals): void {
    this.#running.get(id)?.signal(signal);
  }

  /** Returns a member's status, or undefined if it does not respond. */
  statusOf(id: string, timeoutMs?: number): Promise<Status | undefined> {
    return this.#status.ask(this.addressOf(id), timeoutMs);
  }

  async statuses(): Promise<Map<string, Status>> {
    const all = await Promise.all(this.members.map(async ({ id }) => [id, await this.statusOf(id)] as const));
    return new Map(all.filter((pair): pair is readonly [string, Status] => pair[1] !== undefined));
  }

  /** Resolves with the leader's id once every running member knows the same one, and that one runs. */
  leader(timeoutMs?: number): Promise<string> {
    return this.#waitFor('a leader that all running members know', timeoutMs, async () =>
      this.#leaderOf(await this.statuses()),
    );
  }

  /**
   * Resolves with the leader's status once every running member follows it, and has persisted and applied everything
   * that was committed when it was first seen as leader.
   */
  whole(timeoutMs?: number): Promise<Status> {
    let committed: number | undefined;
    return this.#waitFor('all running members to be caught up', timeoutMs, async () => {
      const statuses = await this.statuses();
      const leader = statuses.get(this.#leaderOf(statuses) ?? '');
      if (leader === undefined) return undefined;
      committed ??= Number(leader.commitIndex);
      const reached = Math.min(
        ...[...statuses.values()].flatMap(({ appliedIndex, durableIndex }) => [+appliedIndex, +durableIndex]),
      );
      return reached >= committed ? leader : undefined;
    });
  }

  /** Like `whole`, once the cluster has the highest feature level that its members share. */
  async ready(timeoutMs?: number): Promise<Status> {
    await this.#waitFor('the full feature level', timeoutMs, async () => {
      const statuses = await this.statuses();
      const level = Math.min(...[...statuses.values()].map(({ featureLevelMax }) => +featureLevelMax));
      const leader = statuses.get(this.#leaderOf(statuses) ?? '');
      return leader !== undefined && +leader.featureLevel >= level;
    });
    return this.whole(timeoutMs);
  }

  /**
   * Resolves with the statuses once all running members have the same applied index and state hash. They must have
   * applied their whole logs, because after a restart only the new leader commits a possibly acknowledged tail. Call it
   * only after writes have stopped.
   */
  converged(timeoutMs?: number): Promise<Map<string, Status>> {
    return this.#waitFor('equal applied index and state hash on all members', timeoutMs, async () => {
      const statuses = await this.statuses();
      const running = this.members.filter(({ id }) => this.isRunning(id));
      return statuses.size === running.length && isConverged([...statuses.values()]) ? statuses : undefined;
    });
  }

  /** The last lines of a member's log, for an error message. */
  logTail(id: string, lines: number = 20): string {
    return this.logOf(id).trimEnd().split('\n').slice(-lines).join('\n');
  }

  /** Ends all members: SIGTERM first, SIGKILL for those that are there after `graceMs`. */
  async stop(graceMs: number = 10_000): Promise<void> {
    this.#status.close();
    await Promise.all([...this.#running.values()].map((member) => member.stop(graceMs)));
  }

  /** Called between two looks at the members. A cluster on virtual time skips ahead. */
  protected async pass(): Promise<void> {}

  /** Adds the end of each log to a timeout error, because the logs are deleted before anyone reads the report. */
  async #waitFor<T>(
    what: string,
    timeoutMs: number | undefined,
    look: () => Promise<T | false | undefined>,
  ): Promise<T> {
    try {
      return await until(async () => (await look()) || this.pass().then(() => undefined), what, timeoutMs);
    } catch (error) {
      const started = this.members.filter(({ id }) => existsSync(this.logFileOf(id)));
      const lines = started.map(({ id }) =>
        this.isRunning(id) ? `\n${id}: ${this.logTail(id, 1)}` : `\n${id} (ended): ${this.logTail(id, 15)}`,
      );
      throw error instanceof WaitTimeoutError ? new WaitTimeoutError(error.message + lines.join('')) : error;
    }
  }

  /** Returns the leader that all running members report, or undefined if any is silent or disagrees. */
  #leaderOf(statuses: ReadonlyMap<string, Status>): string | undefined {
    const running = this.members.filter(({ id }) => this.isRunning(id));
    const named = new Set(running.map(({ id }) => statuses.get(id)?.leaderId ?? ''));
    const [leader] = named;
    return named.size === 1 && leader !== undefined && this.isRunning(leader) ? leader : undefined;
  }

  get #logDirectory(): string {
    return this.#options.logDirectory ?? this.directory;
  }

  #configure(own: MemberPlan, initial: readonly MemberPlan[]): void {
    const { configuration = '' } = this.#options;
    const settings = typeof configuration === 'string' ? configuration : configuration(own.id);
    const place = placeOf(own, initial, this.dataDirectoryOf(own.id));
    writeFileSync(this.configurationFileOf(own.id), mergeSettings(place, settings));
  }
}
