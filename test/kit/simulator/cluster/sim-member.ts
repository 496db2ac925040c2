import type { RegistryApi } from '../../../../src/registry/api/types.ts';
import type { LevelRange } from '../../../../src/domain/feature-levels.ts';
import type { Random } from '../../../../src/base/random.ts';
import type { ReplicaEvent } from '../../../../src/core/replica/events.ts';
import type { ConsensusPort } from '../../../../src/core/replica/consensus/consensus-port.ts';
import type { JoinOptions } from '../../../../src/core/replica/membership/joining.ts';
import { LocalConsensus } from '../../../../src/core/replica/consensus/local-consensus.ts';
import { MemberReplica } from '../../../../src/core/replica/member-replica.ts';
import type { ReplicaTimes } from '../../../../src/core/replica/times.ts';
import { composeServices, type MemberServices } from '../../../../src/server/member-services.ts';
import { openMemberStorage } from '../../../../src/server/storage/member-storage.ts';
import type { StateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { InitialMember } from '../../../../src/core/storage/directory/directory-identity.ts';
import type { MemoryNetwork } from '../../fakes/memory-network.ts';
import { behindThread } from '../../fakes/behind-thread.ts';
import type { SimEvent } from '../types.ts';
import type { Targets } from '../world/targets.ts';
import { type MachineClock, ProcessClock } from '../world/process-clock.ts';
import type { CrashPoint } from './crash-points.ts';
import type { MachineDisk } from './machine-disk.ts';
import {
  type ProcessTap,
  ObservedState,
  ObservedTransport,
  observeConsensus,
  observeStorage,
  watchedRegistry,
} from './observed-parts.ts';

/** How the members of a cluster are set up. */
export interface MemberSetup {
  readonly times: ReplicaTimes;
  readonly segmentBytes: number;
  readonly logKeepBytes: number;
  readonly logCacheBytes: number;
  readonly newFollowerEntriesMax: number;
  readonly flushIntervalMs: number;
  readonly watchBacklogBytesMax: number;
  readonly limits: StateMachineLimits;
  readonly twoThreads: boolean;
}

/** The services that a process's front ends call. */
export type ServedMember = Omit<MemberServices, 'registry'> & { readonly registry: RegistryApi };

export interface SimProcessOptions {
  readonly id: string;
  readonly host: string;
  readonly number: number;
  readonly setup: MemberSetup;
  /** The feature levels of the running build. */
  readonly levels: LevelRange;
  readonly initialMembers: readonly InitialMember[];
  /** Set for a member that joins a running cluster. */
  readonly join?: JoinOptions;
  readonly machine: MachineClock;
  readonly disk: MachineDisk;
  readonly network: MemoryNetwork;
  readonly targets: Targets;
  readonly random: Random;
  readonly tell: (event: SimEvent) => void;
  readonly hit: (life: SimProcess, point: CrashPoint) => void;
  /** A fatal error ends the process. */
  readonly onFatal: (life: SimProcess, error: unknown) => void;
  readonly onServing: (life: SimProcess, services: ServedMember) => void;
}

/** One member process, from start to exit: the server's components on a fake disk, network and clock. */
export class SimProcess implements ProcessTap {
  readonly member: string;
  readonly life: number;
  readonly clock: ProcessClock;
  readonly consensusClock: ProcessClock;
  readonly #options: SimProcessOptions;
  #transport: ObservedTransport | undefined;
  #replica: MemberReplica | undefined;
  #services: MemberServices | undefined;
  #over = false;
  isOdd = false;

  constructor(options: SimProcessOptions) {
    this.#options = options;
    this.member = options.id;
    this.life = options.number;
    this.clock = new ProcessClock(options.machine);
    this.consensusClock = options.setup.twoThreads ? new ProcessClock(options.machine) : this.clock;
  }

  get isOver(): boolean {
    return this.#over;
  }

  get nowMs(): number {
    return this.#options.machine.world.monotonicMs();
  }

  get replica(): MemberReplica | undefined {
    return this.#replica;
  }

  get services(): MemberServices | undefined {
    return this.#services;
  }

  /** Neither side is paused. */
  get isAwake(): boolean {
    return !this.clock.isFrozen && !this.consensusClock.isFrozen;
  }

  tell(event: SimEvent): void {
    if (!this.#over) this.#options.tell(event);
  }

  hit(point: CrashPoint): void {
    if (!this.#over) this.#options.hit(this, point);
  }

  fatal(error: unknown): void {
    if (!this.#over) this.#options.onFatal(this, error);
  }

  /** Resolves when its storage is open and the replica has begun to start. */
  async start(): Promise<void> {
    const { id, host, disk, setup, initialMembers, join, levels, random } = this.#options;
    disk.processClock = this.consensusClock;
    this.tell({ kind: 'started', member: id, life: this.life });
    const opened = await openMemberStorage({
      clock: this.consensusClock,
      disk: disk.disk,
      engine: disk.engine,
      segmentBytes: setup.segmentBytes,
    });
    if (this.#over) return;
    const storage = observeStorage(opened, this);
    const consensus = this.#consensus(storage);
    const fatal = (error: unknown): void => this.fatal(error);
    const replica = new MemberReplica({
      memberId: id,
      initialMembers,
      ...(join === undefined ? {} : { join }),
      peerAddress: `${host}:1`,
      clientAddress: `${host}:2`,
      clock: this.clock,
      random,
      consensus,
      storage,
      observer: {
        event: (event) => this.#event(event),
        taskFailed: fatal,
        fatal,
      },
      times: setup.times,
      levels,
      createState: () => new ObservedState(setup.limits, this, levels),
      flushIntervalMs: setup.flushIntervalMs,
      logKeepBytes: setup.logKeepBytes,
      unflushedBytesMax: 256 * 1024 * 1024,
      stateBytesMax: Number.POSITIVE_INFINITY,
      leaderTasks: (parts) => this.#services?.health.leaderTasks(parts) ?? [],
    });
    this.#replica = replica;
    this.#serve(replica, fatal);
    replica.start().catch(fatal);
  }

  /** Ends the process immediately, without cleanup. */
  end(): void {
    this.#over = true;
    this.clock.end();
    this.consensusClock.end();
    this.#transport?.kill();
  }

  #event(event: ReplicaEvent): void {
    // As the server does: a fenced member serves nothing.
    if (event.kind === 'fenced') this.#services?.hub.stop('the state of this member differs from the majority');
    if (event.kind === 'removed') this.#services?.hub.stop('this member was removed from its cluster');
    this.tell({ kind: 'replica', member: this.member, life: this.life, event });
  }

  #serve(replica: MemberReplica, onFatal: (error: unknown) => void): void {
    const { host, id, setup, random, onServing, targets } = this.#options;
    const probe = targets.probeOf(id, this.clock, (key, failure) => {
      this.tell({ kind: 'probed', member: this.member, key, failure });
    });
    const services = composeServices({
      version: 'simulated',
      replica,
      clock: this.clock,
      random,
      peerAddress: `${host}:1`,
      clientAddress: `${host}:2`,
      limits: {
        callsInFlightMax: 2_048,
        watchesPerConnectionMax: 1_000,
        watchBacklogBytesMax: setup.watchBacklogBytesMax,
      },
      health: { probe, listeners: () => [] },
      onFatal,
    });
    this.#services = services;
    onServing(this, { ...services, registry: watchedRegistry(services.registry, this) });
  }

  #consensus(storage: ConstructorParameters<typeof LocalConsensus>[0]['storage']): ConsensusPort {
    const { host, levels, network, random, setup } = this.#options;
    const clock = this.consensusClock;
    const transport = new ObservedTransport({ clock, random, network, host, port: 1 }, this);
    this.#transport = transport;
    const { newFollowerEntriesMax, times } = setup;
    const local = new LocalConsensus({
      clock,
      random,
      transport,
      storage,
      times,
      newFollowerEntriesMax,
      logCacheBytes: setup.logCacheBytes,
      levels,
    });
    observeConsensus(local, this);
    return setup.twoThreads ? behindThread(local, clock, this.clock, setup.times) : local;
  }
}
