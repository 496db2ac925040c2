import { must } from '../../../../src/base/assert.ts';
import { StorageError } from '../../../../src/domain/errors.ts';
import { type LevelRange, supportedLevels } from '../../../../src/domain/feature-levels.ts';
import { type Random, SeededRandom } from '../../../../src/base/random.ts';
import { configKeysIn, configTableName } from '../../../../src/core/state-machine/tables/config-table.ts';
import { MemoryNetwork } from '../../fakes/memory-network.ts';
import type { KnownMemberships } from '../checkers/known-memberships.ts';
import type { LoggedMembership } from '../checkers/membership-entry.ts';
import { requestJoin } from '../operators/join.ts';
import type { SimEvent } from '../types.ts';
import { Links } from '../world/links.ts';
import { MachineClock } from '../world/process-clock.ts';
import { Targets } from '../world/targets.ts';
import type { WorldClock } from '../world/world-clock.ts';
import type { CrashPoint } from './crash-points.ts';
import { MachineDisk } from './machine-disk.ts';
import { SimProcess, type MemberSetup, type ServedMember } from './sim-member.ts';
import { SyncedDisk } from './synced-disk.ts';

/** The side of a member to pause. With one thread it is always both. */
export type Side = 'both' | 'serving' | 'consensus';

/** A machine and its member: the state that survives process restarts. */
export interface SimMember {
  readonly id: string;
  /** Whether it joined later: as a learner that awaits promotion, or to vote as soon as it can. */
  readonly joins: 'no' | 'learner' | 'voter';
  readonly machine: MachineClock;
  readonly disk: MachineDisk;
  life: SimProcess | undefined;
  /** The feature levels of the installed build, which its next process runs. */
  levels: LevelRange;
  lives: number;
  /** The faults injected into its disk. Only these may make a start fail. */
  readonly suffered: Set<string>;
  /** Its directory is another's, an old one, or empty. */
  foreign: boolean;
  /** Whether it has ever completed the bootstrap. */
  formed: boolean;
  /** Whether it has run on its current directory, which then counts as its own even if corrupt. */
  ranOn: boolean;
  /** It has lost its log or state, and cannot help the others until they have repaired it. */
  repairing: boolean;
  /** Suppresses automatic restarts. */
  held: boolean;
  /** The pauses of either side, in world time. The last one may be ongoing. */
  readonly pauses: { readonly fromMs: number; toMs: number }[];
}

export interface SimClusterOptions {
  /** The ids of the initial members. */
  readonly ids: readonly string[];
  /** Members start on the previous version, and are upgraded at a graceful restart. */
  readonly beginsOlder: boolean;
  /** The highest feature level of that version. Default: 1. */
  readonly olderLevel?: number;
  readonly setup: MemberSetup;
  readonly world: WorldClock;
  readonly random: Random;
  readonly tell: (event: SimEvent) => void;
  /** A member's process ended by itself. */
  readonly onEnded: (member: SimMember, error: unknown) => void;
  /** A process is ready to serve clients. */
  readonly onServing: (member: SimMember, life: SimProcess, services: ServedMember) => void;
  /** A graceful shutdown begins. Resolves when the clients have left. */
  readonly onStopping: (member: SimMember, graceMs: number) => Promise<void>;
  /** Its process is gone. */
  readonly onDown: (member: SimMember) => void;
  readonly syncMs: () => number;
  /** Milliseconds after which a process that is down is started again. */
  readonly restartAfterMs: () => number;
  readonly memberships: KnownMemberships;
}

const stopGraceMs = 2_000;

interface ArmedPoint {
  readonly member: string;
  readonly point: CrashPoint;
  hitsLeft: number;
  readonly fire: (life: SimProcess) => void;
}

/** A cluster on simulated machines, driven only by the world clock. */
export class SimCluster {
  readonly links: Links;
  readonly network: MemoryNetwork;
  /** The targets of health checks. */
  readonly targets = new Targets();
  readonly #options: SimClusterOptions;
  readonly #olderLevels: LevelRange;
  /** Includes retired members. */
  readonly #all: SimMember[] = [];
  #members: readonly SimMember[] = [];
  #armed: ArmedPoint[] = [];
  /** Members that an operator is still trying to remove. */
  readonly leaving = new Set<string>();
  /** Names that resolve to the wrong host, by dialing member. */
  readonly redirects = new Map<string, string>();
  /** How often each point was passed. */
  readonly passed = new Map<CrashPoint, number>();

  constructor(options: SimClusterOptions) {
    this.#options = options;
    const { world, random, olderLevel = 1 } = options;
    this.#olderLevels = { min: 1, max: olderLevel };
    this.links = new Links(random);
    this.network = new MemoryNetwork({
      clock: world,
      delayMs: ({ from, to }) => this.links.delayMs(from, to),
      archiveMax: 200,
      resolve: (from, host) => this.redirects.get(`${from} ${host}`) ?? host,
    });
    this.links.add(this.network);
    for (const id of options.ids) this.#add(id, 'no');
  }

  /** The longest randomized election timeout. */
  get electionTimeoutMs(): number {
    return this.#options.setup.times.electionTimeoutMs;
  }

  get world(): WorldClock {
    return this.#options.world;
  }

  /** The members that are not retired. */
  get members(): readonly SimMember[] {
    return this.#members;
  }

  get ids(): readonly string[] {
    return this.#members.map(({ id }) => id);
  }

  /** The ids of the initial members, which clients know from the start. */
  get firstIds(): readonly string[] {
    return this.#options.ids;
  }

  /** Also finds retired members. */
  member(id: string): SimMember {
    return must(
      this.#all.find((one) => one.id === id),
      `member ${id}`,
    );
  }

  /** The newest committed membership. */
  get membership(): LoggedMembership {
    return this.#options.memberships.newest.membership;
  }

  /** The newest membership in any log. It may never be committed. */
  get latestMembership(): LoggedMembership {
    return this.#options.memberships.latest.membership;
  }

  get voters(): readonly SimMember[] {
    const { voters, outgoing } = this.membership;
    return this.#members.filter(({ id }) => voters.includes(id) || outgoing.includes(id));
  }

  /** The voter ids of each membership that may define a quorum now, committed or not. */
  get countedVoters(): readonly (readonly string[])[] {
    return this.#options.memberships.current.map(({ membership: { voters, outgoing } }) => [
      ...new Set([...voters, ...outgoing]),
    ]);
  }

  /** The smallest group of voters of which an election may need a majority now. */
  get fewestVoters(): number {
    const groups = this.#options.memberships.current.flatMap(({ membership }) => [
      membership.voters,
      membership.outgoing,
    ]);
    return Math.min(...groups.map(({ length }) => length).filter((length) => length > 0));
  }

  /** The members in the committed membership. */
  get belonging(): readonly SimMember[] {
    const { voters, outgoing, learners } = this.membership;
    return this.#members.filter(({ id }) => [...voters, ...outgoing, ...learners].includes(id));
  }

  wasRemoved(member: SimMember): boolean {
    return this.membership.removed.includes(member.id);
  }

  /** Adds a machine with an empty disk, whose process requests to join. */
  join(as: 'learner' | 'voter'): SimMember {
    const member = this.#add(String.fromCharCode('a'.charCodeAt(0) + this.#all.length), as);
    // Messages to a paused member wait in its sockets, including those of the new one.
    for (const other of this.members) {
      if (other.life?.consensusClock.isFrozen === true) this.links.cut(member.id, other.id, 'frozen');
    }
    this.start(member);
    return member;
  }

  /** The machine goes away for good. */
  retire(member: SimMember): void {
    member.held = true;
    this.kill(member, false, false);
    this.#members = this.#members.filter((one) => one !== member);
  }

  get running(): readonly SimMember[] {
    return this.members.filter(({ life }) => life !== undefined);
  }

  /** The members that are running, with neither side paused. */
  get awake(): readonly SimMember[] {
    return this.members.filter(({ life }) => life?.isAwake === true);
  }

  /** The member that leads the newest term, as far as members say; undefined where none does. */
  get leader(): SimMember | undefined {
    let found: { readonly member: SimMember; readonly term: number } | undefined;
    for (const member of this.members) {
      const status = member.life?.replica?.status();
      if (status?.role === 'leader' && status.term > (found?.term ?? -1)) found = { member, term: status.term };
    }
    return found?.member;
  }

  /** A random serving member that this host can reach, if any. */
  anyServing(from: string): SimMember | undefined {
    const found = this.awake.filter(({ id, life }) => {
      return life?.replica?.phase === 'serving' && id !== from && !this.links.isCut(from, id);
    });
    return found[this.#options.random.below('who is asked', Math.max(1, found.length))];
  }

  /** The synced disk of a member's current process. Undefined if it runs on a wrong directory. */
  syncedDisk(id: string): SyncedDisk | undefined {
    const { disk, foreign } = this.member(id);
    return foreign ? undefined : new SyncedDisk(disk.disk);
  }

  /** Whether the member is the active leader of the newest term. */
  leads(member: SimMember): boolean {
    return this.leader === member && member.life?.isAwake === true;
  }

  /** The configuration keys and their versions, once all members agree. */
  settings(): ReadonlyMap<string, number> {
    const state = must(this.belonging[0]?.life?.replica, 'a member at the end').state;
    const keys = [...configKeysIn(state.table(configTableName), 'default', '', '')];
    return new Map(keys.map(({ key, version }) => [key, version]));
  }

  /** A readable status of each member. */
  describe(): string {
    const texts = this.members.map(({ id, life }) => {
      const status = life?.replica?.status();
      if (status === undefined) return `${id} is down`;
      const { phase, role, term, leader, commit, applied, lastIndex, durableIndex, waitingFor } = status;
      const what = `${id} ${phase} ${role} of term ${term} under ${leader || 'nobody'}`;
      const waits = waitingFor === '' ? '' : ` waits for ${waitingFor}`;
      return `${what}, last ${lastIndex}, durable ${durableIndex}, commit ${commit}, applied ${applied}${waits}`;
    });
    return texts.join('; ');
  }

  start(member: SimMember): void {
    if (member.life !== undefined || !this.#members.includes(member)) return;
    const { setup, tell, random, ids } = this.#options;
    const isFirst = member.joins === 'no';
    const life: SimProcess = new SimProcess({
      id: member.id,
      host: member.id,
      number: ++member.lives,
      setup,
      levels: member.levels,
      initialMembers: isFirst ? ids.map((id) => ({ id, peerAddress: `${id}:1` })) : [],
      ...(isFirst ? {} : { join: { request: (address: string) => requestJoin(this, member, life, address) } }),
      machine: member.machine,
      disk: member.disk,
      network: this.network,
      targets: this.targets,
      random,
      tell: (event) => {
        if (event.kind === 'recovered') {
          member.formed = true;
          member.ranOn = true;
          member.repairing = event.isDamaged;
        } else if (event.kind === 'replica') {
          if (event.event.kind === 'state-lost' || event.event.kind === 'fenced') member.repairing = true;
          if (event.event.kind === 'state-restored') member.repairing = false;
        }
        // Data from a wrong directory says nothing about this member.
        if (!member.foreign || (event.kind !== 'recovered' && event.kind !== 'loaded')) tell(event);
      },
      hit: (which, point) => this.#hit(which, point),
      onFatal: (which, error) => this.#ended(member, which, error),
      onServing: (which, services) => this.#options.onServing(member, which, services),
    });
    member.life = life;
    life.start().catch((error: unknown) => {
      if (!life.isOver) this.#ended(member, life, error);
    });
  }

  /** Starts an unrelated one-member cluster on its own host, unseen by observers. Returns a function that stops it. */
  startForeign(id: string, host: string): () => void {
    const { setup, world, syncMs } = this.#options;
    // A separate random source, so that its draws do not affect this cluster.
    const random = new SeededRandom(this.#options.random.below('foreign', 2 ** 32));
    const disk = new MachineDisk({ clock: world, random, syncMs, hit: () => undefined });
    const life = new SimProcess({
      id,
      host,
      number: 1,
      setup,
      levels: supportedLevels,
      initialMembers: [{ id, peerAddress: `${host}:1` }],
      machine: new MachineClock(world),
      disk,
      network: this.network,
      targets: this.targets,
      random,
      tell: () => undefined,
      hit: () => undefined,
      onFatal: (which) => which.end(),
      onServing: () => undefined,
    });
    void life.start();
    return () => life.end();
  }

  /** Kills the process. With `power`, the machine loses power too, so unsynced data may be lost. */
  kill(member: SimMember, power: boolean, restart: boolean = true): void {
    const { life } = member;
    if (life === undefined) return;
    this.#down(member, life, power ? 'crash' : 'kill', '');
    if (restart) this.restartLater(member);
  }

  /** Shuts down gracefully; resolves when the process is gone. */
  async stop(member: SimMember): Promise<void> {
    const { life } = member;
    if (life === undefined) return;
    try {
      // As the server does: watches and clients go first.
      life.services?.hub.stop('the member is stopping');
      await this.#options.onStopping(member, stopGraceMs);
      await life.replica?.stop(stopGraceMs);
    } catch (error) {
      // A failing disk is not a bug in the member.
      if (!(error instanceof StorageError)) throw error;
    }
    if (member.life === life) this.#down(member, life, 'stop', '');
  }

  /** In upgrade runs, installs the newer version for the next start, or the older one with `back`. */
  exchangeVersion(member: SimMember, back = false): void {
    if (!this.#options.beginsOlder) return;
    const isBack =
      back &&
      member.levels === supportedLevels &&
      member.life?.replica?.status().featureLevel === this.#olderLevels.max;
    member.levels = isBack ? this.#olderLevels : supportedLevels;
  }

  restartLater(member: SimMember, afterMs: number = this.#options.restartAfterMs()): void {
    this.#options.world.setTimer(afterMs, () => {
      if (!member.held) this.start(member);
    });
  }

  freeze(member: SimMember, side: Side): boolean {
    const { life } = member;
    if (life === undefined || !life.isAwake) return false;
    member.pauses.push({ fromMs: this.#options.world.monotonicMs(), toMs: Number.POSITIVE_INFINITY });
    if (side !== 'consensus') life.clock.freeze();
    if (side === 'serving' && life.clock !== life.consensusClock) return true;
    life.consensusClock.freeze();
    // Incoming messages wait in its sockets.
    for (const other of this.#peerHosts(member)) this.links.cut(other, member.id, 'frozen');
    return true;
  }

  thaw(member: SimMember): void {
    this.#goesOn(member);
    // The timers go first, the sockets are read in the turn that follows.
    for (const other of this.#peerHosts(member)) this.links.heal(other, member.id, 'frozen');
    const { life } = member;
    life?.consensusClock.thaw();
    life?.clock.thaw();
  }

  /** The total length and number of a member's pauses in this interval. */
  pausesOf(id: string, fromMs: number, toMs: number): { readonly ms: number; readonly count: number } {
    const within = this.member(id).pauses.filter((pause) => pause.fromMs < toMs && pause.toMs > fromMs);
    const lengths = within.map((pause) => Math.min(toMs, pause.toMs) - Math.max(fromMs, pause.fromMs));
    return { ms: lengths.reduce((sum, ms) => sum + ms, 0), count: within.length };
  }

  /** Calls `fire` synchronously when the member passes this crash point, the next time or a later one. */
  arm(member: SimMember, point: CrashPoint, hits: number, fire: (life: SimProcess) => void): () => boolean {
    const armed: ArmedPoint = { member: member.id, point, hitsLeft: hits, fire };
    this.#armed.push(armed);
    return () => {
      const wasArmed = this.#armed.includes(armed);
      this.#armed = this.#armed.filter((one) => one !== armed);
      return wasArmed;
    };
  }

  #hit(life: SimProcess, point: CrashPoint): void {
    this.passed.set(point, (this.passed.get(point) ?? 0) + 1);
    if (this.#armed.length === 0) return;
    const armed = this.#armed.find((one) => one.member === life.member && one.point === point);
    if (armed === undefined || --armed.hitsLeft > 0) return;
    this.#armed = this.#armed.filter((one) => one !== armed);
    armed.fire(life);
  }

  #ended(member: SimMember, life: SimProcess, error: unknown): void {
    if (member.life !== life) return;
    const reason = error instanceof Error ? error.message : String(error);
    this.#down(member, life, 'ended', reason);
    this.#options.onEnded(member, error);
  }

  #down(member: SimMember, life: SimProcess, how: 'crash' | 'kill' | 'stop' | 'ended', reason: string): void {
    const { id } = member;
    this.#options.tell({ kind: 'down', member: id, life: life.life, how, reason });
    member.life = undefined;
    this.#goesOn(member);
    life.end();
    this.#options.onDown(member);
    member.disk.ended(how === 'crash');
    for (const other of this.#peerHosts(member)) this.links.heal(other, id, 'frozen');
  }

  #goesOn({ pauses }: SimMember): void {
    const last = pauses.at(-1);
    if (last?.toMs === Number.POSITIVE_INFINITY) last.toMs = this.#options.world.monotonicMs();
  }

  #peerHosts(member: SimMember): readonly string[] {
    return this.ids.filter((id) => id !== member.id);
  }

  #add(id: string, joins: SimMember['joins']): SimMember {
    const { world, random, syncMs } = this.#options;
    const member: SimMember = {
      id,
      joins,
      machine: new MachineClock(world),
      disk: new MachineDisk({
        clock: world,
        random,
        syncMs,
        hit: (point) => {
          const { life } = this.member(id);
          if (life !== undefined) life.hit(point);
        },
      }),
      life: undefined,
      levels: joins === 'no' && this.#options.beginsOlder ? this.#olderLevels : supportedLevels,
      lives: 0,
      suffered: new Set(),
      foreign: false,
      formed: false,
      ranOn: false,
      repairing: false,
      held: false,
      pauses: [],
    };
    this.#all.push(member);
    this.#members = [...this.#members, member];
    return member;
  }
}
