import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock, Timer } from '../../../src/base/clock.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { type LevelRange, supportedLevels } from '../../../src/domain/feature-levels.ts';
import { ManualClock } from '../fakes/manual-clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import type { RecordedMembership } from '../../../src/core/replica/membership/cluster-admin.ts';
import type { LeaderTask, LeaderTaskContext } from '../../../src/core/replica/leader-task.ts';
import type { ReplicaEvent } from '../../../src/core/replica/events.ts';
import type { JoinOptions } from '../../../src/core/replica/membership/joining.ts';
import { LocalConsensus } from '../../../src/core/replica/consensus/local-consensus.ts';
import { MemberReplica } from '../../../src/core/replica/member-replica.ts';
import type { MemoryGauge } from '../../../src/core/replica/serving/memory-guard.ts';
import type { EntryName } from '../../../src/core/replica/serving/skipped-entries.ts';
import { replicaTimes } from '../../../src/core/replica/times.ts';
import { openMemberStorage } from '../../../src/server/storage/member-storage.ts';
import type { Registry } from '../../../src/core/state-machine/interfaces.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { type Command, type CommandBody, stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { MemoryDisk, randomCrash } from '../fakes/memory-disk.ts';
import { MemoryStateEngine } from '../fakes/memory-state-engine.ts';
import { MemoryNetwork } from '../fakes/memory-network.ts';
import { MemoryTransport } from '../fakes/memory-transport.ts';
import { behindThread } from '../fakes/behind-thread.ts';

/** Which side of a member to freeze. A single-threaded member always freezes both. */
export type Side = 'both' | 'serving' | 'consensus';

/** A member across restarts, with its persistent disk. */
export interface MemoryMember {
  readonly id: string;
  /** The feature levels of the build used at the next start. */
  levels: LevelRange;
  disk: MemoryDisk;
  engine: MemoryStateEngine;
  replica: MemberReplica | undefined;
  transport: MemoryTransport | undefined;
  /** The clocks of the serving and consensus sides, which are identical with one thread. */
  clock: LifeClock | undefined;
  consensusClock: LifeClock | undefined;
  readonly events: ReplicaEvent[];
  readonly fatal: unknown[];
  /** Revisions at which the state was replaced as a whole. */
  readonly replaced: number[];
}

export interface MemoryClusterOptions {
  readonly seed?: number;
  readonly ids?: readonly string[];
  readonly logKeepBytes?: number;
  readonly stateBytesMax?: number;
  readonly memory?: (id: string) => MemoryGauge;
  readonly segmentBytes?: number;
  /** Returns a member's current disk capacity. Default: unlimited. */
  readonly diskBytes?: (id: string) => number;
  readonly createState?: (id: string) => Registry;
  /** The `skipEntries` setting with which a member starts. */
  readonly skipEntries?: (id: string) => readonly EntryName[];
  readonly leaderTasks?: (parts: LeaderTaskContext, id: string) => readonly LeaderTask[];
  /** Feature levels of the build that all members begin with. Default: those of this version. */
  readonly levels?: LevelRange;
  /** Runs each member's two sides on two simulated threads. Default: one thread. */
  readonly twoThreads?: boolean;
  /** Members that have lost their directories join again. */
  readonly rejoins?: boolean;
}

/** Options for joining an empty member. */
interface JoiningMember {
  readonly learner?: boolean;
  readonly sponsor?: string;
  readonly levels?: LevelRange;
}

const stepMs = 5;

/** Real replicas on in-memory fakes: one clock, one network and a disk each. Time advances only through `run`. */
export class MemoryCluster {
  readonly clock = new ManualClock();
  readonly network = new MemoryNetwork({ clock: this.clock, delayMs: () => 1 });
  readonly members: MemoryMember[];
  readonly random: SeededRandom;
  readonly #options: MemoryClusterOptions;
  readonly #initialIds: readonly string[];

  constructor(options: MemoryClusterOptions = {}) {
    this.#options = options;
    this.random = new SeededRandom(options.seed ?? 1);
    this.#initialIds = options.ids ?? ['a', 'b', 'c'];
    this.members = this.#initialIds.map((id) => this.#newMember(id));
  }

  member(id: string): MemoryMember {
    const member = this.members.find((one) => one.id === id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  }

  replica(id: string): MemberReplica {
    const { replica } = this.member(id);
    if (replica === undefined) throw new Error(`member ${id} does not run`);
    return replica;
  }

  /** Starts an empty member that joins through `sponsor`, or through any serving member. */
  async join(id: string, options: JoiningMember = {}): Promise<void> {
    if (!this.members.some((member) => member.id === id)) this.members.push(this.#newMember(id));
    this.member(id).levels = options.levels ?? this.member(id).levels;
    const life: { clock?: LifeClock | undefined } = {};
    await this.start(id, { request: this.#asker(id, life, options) });
    life.clock = this.member(id).clock;
  }

  /** Sends join requests as `rollcall serve` does, until the member stops. */
  #asker(id: string, life: { clock?: LifeClock | undefined }, options: JoiningMember): JoinOptions['request'] {
    return async (peerAddress: string): Promise<RecordedMembership> => {
      for (;;) {
        try {
          const sponsor = options.sponsor ?? this.#serving(id);
          if (sponsor === undefined) throw new RollcallError('NO_LEADER', 'nobody serves', { retryAfterMs: 100 });
          const order = { kind: 'add', peerAddress, autoPromote: options.learner !== true } as const;
          return await this.replica(sponsor).admin.changeMembership(order, false);
        } catch (error) {
          // A stopped member no longer waits for the response.
          const { clock, replica } = this.member(id);
          if (replica === undefined || (life.clock !== undefined && clock !== life.clock))
            return new Promise(() => undefined);
          if (!(error instanceof RollcallError)) throw error;
          if (error.retryAfterMs === undefined && error.facts['problem'] !== 'former-answers') throw error;
          await new Promise<void>((resolve) => void this.clock.setTimer(100, resolve));
        }
      }
    };
  }

  #serving(but: string): string | undefined {
    return this.members.find(({ id, replica }) => id !== but && replica?.phase === 'serving')?.id;
  }

  /** Starts a member on `port`. Its configuration lists the other members at `othersPort`. */
  async start(id: string, join?: JoinOptions, port: number = 1, othersPort: number = 1): Promise<void> {
    const member = this.member(id);
    const { random } = this;
    const clock = new LifeClock(this.clock);
    const consensusClock = this.#twoThreads ? new LifeClock(this.clock) : clock;
    member.clock = clock;
    member.consensusClock = consensusClock;
    const storage = await openMemberStorage({
      clock: consensusClock,
      disk: member.disk,
      engine: member.engine,
      segmentBytes: this.#options.segmentBytes ?? 1024 * 1024,
    });
    const transport = new MemoryTransport({ clock: consensusClock, random, network: this.network, host: id, port });
    const times = replicaTimes(50, 2, 10, 20);
    const { levels } = member;
    const local = new LocalConsensus({
      clock: consensusClock,
      random,
      transport,
      storage,
      times,
      // Small, so that members that fall behind get their entries from disk.
      logCacheBytes: 4 * 1024,
      levels,
    });
    const replica = new MemberReplica({
      memberId: id,
      initialMembers: this.#initialIds.map((one) => ({
        id: one,
        peerAddress: `${one}:${one === id ? port : othersPort}`,
      })),
      peerAddress: `${id}:${port}`,
      ...(join === undefined ? {} : { join }),
      ...(this.#options.rejoins === true ? { rejoin: { request: this.#asker(id, { clock }, {}) } } : {}),
      clientAddress: `${id}:2`,
      clock,
      random,
      consensus: this.#twoThreads ? behindThread(local, consensusClock, clock, times) : local,
      storage,
      observer: {
        event: (event) => member.events.push(event),
        taskFailed: (error) => member.fatal.push(error),
        fatal: (error) => member.fatal.push(error),
      },
      times,
      levels,
      createState: () => this.#options.createState?.(id) ?? new RegistryState(stateMachineLimits, levels),
      leaderTasks: (parts) => this.#options.leaderTasks?.(parts, id) ?? [],
      flushIntervalMs: 100,
      logKeepBytes: this.#options.logKeepBytes ?? 64 * 1024 * 1024,
      unflushedBytesMax: 256 * 1024 * 1024,
      stateBytesMax: this.#options.stateBytesMax ?? Number.POSITIVE_INFINITY,
      memory: this.#options.memory?.(id),
      skipEntries: this.#options.skipEntries?.(id) ?? [],
    });
    member.replica = replica;
    member.transport = transport;
    replica.onReplaced((revision) => member.replaced.push(revision));
    replica.start().catch((error: unknown) => member.fatal.push(error));
  }

  async startAll(): Promise<void> {
    for (const { id } of this.members) await this.start(id);
  }

  /** Simulates a power loss. Unsynced data survives at random. */
  crash(id: string): void {
    const member = this.member(id);
    member.clock?.end();
    member.consensusClock?.end();
    member.transport?.kill();
    member.replica = undefined;
    member.disk = member.disk.crash(randomCrash(this.random));
    member.engine = member.engine.restarted(member.disk, this.random);
  }

  /** Kills a member's process. The machine stays up, so all written data survives. */
  kill(id: string): void {
    const member = this.member(id);
    member.clock?.end();
    member.consensusClock?.end();
    member.transport?.kill();
    member.replica = undefined;
    member.disk = member.disk.kill();
    member.engine = member.engine.restarted(member.disk);
  }

  /** Empties the directory of a stopped member. */
  wipe(id: string): void {
    const member = this.member(id);
    member.disk = new MemoryDisk();
    member.engine = new MemoryStateEngine({ disk: member.disk, clock: this.clock, crashable: true });
  }

  /** Blocks the member's next log write until the returned function is called. */
  async holdLog(id: string): Promise<() => void> {
    const { disk } = this.member(id);
    const segments = (await disk.list('log')).filter((name) => name.endsWith('.seg'));
    // Block both the active segment and the spare.
    const holds = segments.map((name) => disk.holdNext('write', `log/${name}`));
    return () => {
      for (const hold of holds) hold.release();
    };
  }

  /** Freezes the process or one thread: it receives no timers, packets or messages from the other thread. */
  freeze(id: string, side: Side = 'both'): void {
    const { clock, consensusClock } = this.member(id);
    if (side !== 'consensus') clock?.freeze();
    if (side === 'serving') return;
    consensusClock?.freeze();
    for (const other of this.members) if (other.id !== id) this.network.cut(other.id, id);
  }

  /** Resumes a member: due timers run first, then socket input, then next-turn callbacks. */
  thaw(id: string): void {
    for (const other of this.members) if (other.id !== id) this.network.heal(other.id, id);
    this.member(id).consensusClock?.thaw();
    this.member(id).clock?.thaw();
  }

  /** Lets virtual time pass. */
  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      this.clock.advance(stepMs);
      await nextTurn();
    }
  }

  /** Runs until `look` returns a value. Throws after `msMax` of virtual time. */
  async until<T>(what: string, look: () => T | undefined, msMax: number = 10_000): Promise<T> {
    for (let passed = 0; passed <= msMax; passed += stepMs) {
      const found = look();
      if (found !== undefined) return found;
      this.clock.advance(stepMs);
      await nextTurn();
    }
    throw new Error(`waited ${msMax} virtual ms in vain for ${what}`);
  }

  /** Runs until the promise is settled, and gives its value or throws its error. */
  async outcome<T>(promise: Promise<T>, msMax: number = 10_000): Promise<T> {
    let settledAs: { value: T } | { error: unknown } | undefined;
    promise.then(
      (value) => {
        settledAs = { value };
      },
      (error: unknown) => {
        settledAs = { error };
      },
    );
    const result = await this.until('an outcome', () => settledAs, msMax);
    if ('error' in result) throw result.error;
    return result.value;
  }

  /** Runs until all running members serve and know the same leader, which runs. */
  leader(): Promise<string> {
    return this.until('a leader', () => {
      const running = this.members.filter(({ replica }) => replica !== undefined);
      const named = new Set(running.map(({ replica }) => replica?.status().leader ?? ''));
      const [leader] = named;
      if (named.size !== 1 || leader === undefined) return undefined;
      return running.some(({ id, replica }) => id === leader && replica?.status().role === 'leader')
        ? leader
        : undefined;
    });
  }

  /** Runs until all running members have the same applied index, and returns their state hashes. */
  async hashes(): Promise<string[]> {
    const states = await this.until('equal applied index', () => {
      const running = this.members.flatMap(({ replica }) => (replica === undefined ? [] : [replica.status()]));
      return new Set(running.map(({ applied }) => applied)).size === 1 ? running : undefined;
    });
    return states.map(({ stateHash }) => stateHash);
  }

  execute(id: string, body: CommandBody, requestId: string = ''): ReturnType<MemberReplica['execute']> {
    const command: Command = { actor: 'test', origin: 'test', reason: '', requestId, body };
    return this.replica(id).execute(command);
  }

  register(member: string, id: string, bytes: number = 10): ReturnType<MemberReplica['execute']> {
    return this.execute(member, {
      kind: 'register',
      name: { namespace: 'default', service: 's', id },
      spec: new Uint8Array(bytes),
      lifetime: { kind: 'persistent' },
      ifAbsent: false,
      ifIncarnation: 0,
    });
  }

  async stop(): Promise<void> {
    const stopping = this.members.flatMap(({ replica }) => (replica === undefined ? [] : [replica.stop(100)]));
    await this.outcome(Promise.all(stopping));
  }

  get #twoThreads(): boolean {
    return this.#options.twoThreads ?? false;
  }

  #newMember(id: string): MemoryMember {
    const { diskBytes } = this.#options;
    const disk = new MemoryDisk(diskBytes && { capacityBytes: () => diskBytes(id) });
    const engine = new MemoryStateEngine({ disk, clock: this.clock, crashable: true });
    return {
      id,
      levels: this.#options.levels ?? supportedLevels,
      disk,
      engine,
      replica: undefined,
      transport: undefined,
      clock: undefined,
      consensusClock: undefined,
      events: [],
      fatal: [],
      replaced: [],
    };
  }
}

/** The clock of one member process. No callback fires after that process ends. */
class LifeClock implements Clock {
  readonly #clock: Clock;
  #ended = false;
  /** Callbacks that became due while the clock was frozen. */
  #held: (() => void)[] | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  end(): void {
    this.#ended = true;
    this.#held = undefined;
  }

  freeze(): void {
    this.#held ??= [];
  }

  thaw(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const callback of held) this.#run(callback);
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  setTimer(ms: number, callback: () => void): Timer {
    return this.#clock.setTimer(ms, () => this.#run(callback));
  }

  nextTurn(callback: () => void): Timer {
    return this.#clock.nextTurn(() => this.#run(callback));
  }

  #run(callback: () => void): void {
    if (this.#ended) return;
    if (this.#held === undefined) callback();
    else this.#held.push(callback);
  }
}
