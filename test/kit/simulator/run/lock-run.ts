import { SeededRandom } from '../../../../src/base/random.ts';
import { RollcallClient } from '../../../../src/client/client.ts';
import { ClientError } from '../../../../src/client/client-error.ts';
import type { Lock } from '../../../../src/client/locks/lock-types.ts';
import { replicaTimes } from '../../../../src/core/replica/times.ts';
import { stateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import { KnownMemberships } from '../checkers/known-memberships.ts';
import { SimCluster } from '../cluster/sim-cluster.ts';
import type { SimEvent } from '../types.ts';
import type { ClientSockets } from '../wire/client-wire.ts';
import { drainMicrotasks, outsidePromises } from '../world/microtasks.ts';
import { MachineClock, ProcessClock } from '../world/process-clock.ts';
import { WorldClock } from '../world/world-clock.ts';
import { FrontEnds } from './front-ends.ts';

const ids = ['a', 'b', 'c'];
const lockName = 'job';
const ttlMs = 1_500;
const clients = 5;
const stepsPerTurn = 200;
/** The virtual time allowed until the next holder, including outages and dead holders. */
const nextHolderMsMax = 60_000;

/** The protected resource. It rejects fencing tokens below the highest that it has seen. */
class Resource {
  #greatest = 0;
  accepted = 0;
  refused = 0;

  write(fence: number): void {
    if (fence < this.#greatest) this.refused += 1;
    else this.accepted += 1;
    this.#greatest = Math.max(this.#greatest, fence);
  }
}

/** One process that works with the lock again and again, until it is killed. */
class Worker {
  readonly clock: ProcessClock;
  readonly #client: RollcallClient;
  readonly #sockets: ClientSockets;
  readonly #run: LockRun;
  /** The last lock that it acquired. */
  lock: Lock | undefined;

  constructor(run: LockRun, host: string, number: number) {
    this.#run = run;
    this.clock = new ProcessClock(new MachineClock(run.world));
    this.#sockets = run.frontEnds.wire.connector(host, this.clock);
    this.#client = new RollcallClient({
      servers: ids.map((id) => `${id}:2`),
      clock: this.clock,
      random: new SeededRandom(1 + run.random.below('client', 2 ** 32) + number),
      connect: this.#sockets.connect,
    });
  }

  async work(): Promise<void> {
    while (!this.clock.isOver) {
      try {
        const lock = await this.#client.lock(lockName, { ttlMs });
        this.#run.got(this, lock);
        this.lock = lock;
        await this.#hold(lock);
        await lock.unlock();
      } catch (error) {
        // Calls fail if no member is reachable or the member is killed.
        if (!(error instanceof ClientError)) throw error;
        await this.#pause(50);
      }
    }
  }

  /** The kernel resets its connections. */
  kill(): void {
    this.clock.end();
    this.#sockets.kill();
  }

  /** Writes repeatedly, checking the lock between writes. */
  async #hold(lock: Lock): Promise<void> {
    const { random, resource } = this.#run;
    for (let writes = random.below('writes', 20); writes > 0 && !lock.lost.aborted; writes--) {
      // The process may be paused between the check and the write.
      await this.#pause(1 + random.below('write', 20));
      resource.write(lock.fence);
    }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.setTimer(ms, resolve));
  }
}

/**
 * Simulates processes that share a lock while holders and leaders are killed, paused or partitioned. Throws if there
 * are two holders at once, or if a token does not increase.
 */
export class LockRun {
  readonly world = new WorldClock();
  readonly random: SeededRandom;
  readonly frontEnds: FrontEnds;
  readonly resource = new Resource();
  readonly #cluster: SimCluster;
  readonly #workers: Worker[] = [];
  readonly #seed: number;
  #started = 0;
  #holders = 0;
  #lastFence = 0;
  #terms = 0;
  #failure: Error | undefined;

  constructor(seed: number) {
    this.#seed = seed;
    const random = (this.random = new SeededRandom(seed));
    const memberships = new KnownMemberships(ids);
    this.#cluster = new SimCluster({
      ids,
      beginsOlder: false,
      setup: {
        times: replicaTimes(50, 2, 10, 20),
        segmentBytes: 64 * 1024,
        logKeepBytes: 64 * 1024,
        logCacheBytes: 4 * 1024,
        newFollowerEntriesMax: 5_000,
        flushIntervalMs: 200,
        watchBacklogBytesMax: 64 * 1024,
        limits: stateMachineLimits,
        twoThreads: false,
      },
      world: this.world,
      random,
      tell: (event) => this.#tell(event, memberships),
      onEnded: (member, error) => this.#fail(`member ${member.id} ended: ${String(error)}`),
      onServing: (member, life, services) => this.frontEnds.serve(member, life, services),
      onStopping: (member, graceMs) => this.frontEnds.release(member, graceMs),
      onDown: (member) => this.frontEnds.gone(member),
      syncMs: () => random.below('sync', 3),
      restartAfterMs: () => 20 + random.below('restart', 1_000),
      memberships,
    });
    this.frontEnds = new FrontEnds(this.world, this.#cluster.links);
  }

  /** Resolves after this many changes of holder and leader in total. */
  async run(changes: number): Promise<{ readonly holders: number; readonly leaders: number }> {
    for (const member of this.#cluster.members) this.#cluster.start(member);
    while (this.#workers.length < clients) this.#start();
    while (this.#holders + this.#terms < changes) {
      const before = this.#holders;
      await this.#until(() => this.#holders > before);
      this.#disturb();
    }
    return { holders: this.#holders, leaders: this.#terms };
  }

  got(worker: Worker, { fence }: Lock): void {
    this.#holders += 1;
    for (const other of this.#workers) {
      if (other === worker || (other.lock?.remainingMs ?? 0) === 0) continue;
      this.#fail(`token ${fence} was given while ${other.lock?.fence} is certain for ${other.lock?.remainingMs} ms`);
    }
    if (fence <= this.#lastFence) this.#fail(`token ${fence} after ${this.#lastFence}`);
    this.#lastFence = fence;
  }

  /** Something happens to the holder, to the leader, to both or to neither. */
  #disturb(): void {
    const holder = this.#workers.find(({ lock }) => lock?.fence === this.#lastFence);
    const { leader } = this.#cluster;
    const pauseMs = 500 + this.random.below('pause', 2 * ttlMs);
    if (holder !== undefined) this.#disturbHolder(holder, pauseMs);
    if (leader === undefined) return;
    switch (this.random.below('leader', 8)) {
      case 0:
      case 1:
        this.#cluster.kill(leader, this.random.below('power', 2) === 0);
        break;
      case 2:
        if (this.#cluster.freeze(leader, 'both')) this.world.setTimer(pauseMs, () => this.#cluster.thaw(leader));
        break;
      case 3:
        this.#cutOff(leader.id, pauseMs);
        break;
      default:
    }
  }

  #disturbHolder(holder: Worker, pauseMs: number): void {
    switch (this.random.below('holder', 6)) {
      case 0:
        holder.kill();
        this.#workers.splice(this.#workers.indexOf(holder), 1);
        this.#start();
        break;
      case 1:
        holder.clock.freeze();
        this.world.setTimer(pauseMs, () => holder.clock.thaw());
        break;
      default:
    }
  }

  /** Isolates a member from its peers. Clients still reach it. */
  #cutOff(id: string, ms: number): void {
    const { links } = this.#cluster;
    for (const other of ids.filter((each) => each !== id)) {
      links.cut(id, other, 'cut off');
      links.cut(other, id, 'cut off');
      this.world.setTimer(ms, () => {
        links.heal(id, other, 'cut off');
        links.heal(other, id, 'cut off');
      });
    }
  }

  #start(): void {
    this.#started += 1;
    const worker = new Worker(this, `client-${this.#started}`, this.#started);
    this.#workers.push(worker);
    worker.work().catch((error: unknown) => this.#fail(String(error)));
  }

  #tell(event: SimEvent, memberships: KnownMemberships): void {
    memberships.see(event);
    if (event.kind === 'replica' && event.event.kind === 'leading') this.#terms += 1;
  }

  #fail(text: string): void {
    this.#failure ??= new Error(`seed ${this.#seed}, ${Math.round(this.world.monotonicMs())} ms: ${text}`);
  }

  async #until(holds: () => boolean): Promise<void> {
    const endMs = this.world.monotonicMs() + nextHolderMsMax;
    while (!holds()) {
      await outsidePromises(() => {
        for (let i = 0; i < stepsPerTurn && !holds(); i++) {
          if (!this.world.step(endMs)) this.#fail(`nobody got the lock: ${this.#cluster.describe()}`);
          drainMicrotasks();
          if (this.#failure !== undefined) throw this.#failure;
        }
      });
    }
  }
}
