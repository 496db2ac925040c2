import { must } from '../../../../src/base/assert.ts';
import type { Timer } from '../../../../src/base/clock.ts';
import type { Recorder } from '../types.ts';
import type { ClientWire } from '../wire/client-wire.ts';
import type { World } from '../world/world-clock.ts';
import type { ActionMix } from './actions.ts';
import { act } from './actions.ts';
import { ClientHost } from './client-host.ts';
import type { ClientProcess, ClientWorld } from './client-process.ts';
import { Draw, seedFor } from './draw.ts';
import { instanceOf, KeySpace } from './keys.ts';
import { okOutcome } from './outcomes.ts';

export interface WorkloadMix extends ActionMix {
  /** The total number of actions, spread evenly over the run. */
  readonly actions: number;
  /** The multiplier for lease TTLs. */
  readonly ttlScale: number;
  /** Hosts with one process each. */
  readonly clients: number;
}

export interface WorkloadOptions {
  readonly seed: number;
  readonly world: World;
  readonly wire: ClientWire;
  readonly recorder: Recorder;
  /** `host:port` of each member. */
  readonly addresses: readonly string[];
  readonly mix: WorkloadMix;
  /** From `start` to the last action, ms. */
  readonly durationMs: number;
  /** The number of equal time slices. The actions of each are drawn when it begins. Default: 1. */
  readonly slices?: number;
  /** The number of hosts, from the first, whose processes never crash or pause. Default: 0. */
  readonly steadyClients?: number;
  /** The times of other events, in ms from `start`. Clients are busiest then. Default: none. */
  readonly momentsMs?: readonly number[];
  /** An action to leave out, by its ordinal: all others stay as they are. Default: none. */
  readonly leavesOut?: (ordinal: number) => boolean;
  /** Reports a violation: something that no client may ever see. */
  readonly onFault: (text: string) => void;
}

/** Limits the calls in flight per process, so that a long outage cannot grow the history without bound. */
const openOperationsMax = 16;

/** The share of actions that cluster around `momentsMs`, and their distance in ms. */
const togetherShare = 0.35;
const beforeMs = 15;
const behindMs = 15;

/** The polling interval for session renewals. */
const lookEveryMs = 200;

/** The first ordinal for draws other than actions. */
const hostDraws = 1_000_000;

/**
 * The client activity of one run. Each action is drawn from the seed and its ordinal, and scheduled in true time.
 * Client processes crash, pause and are replaced. An action waits only for its own calls.
 */
export class Workload {
  readonly hosts: readonly ClientHost[];
  readonly #options: WorkloadOptions;
  readonly #world: ClientWorld;
  readonly #timers = new Set<Timer>();
  #separate = 0;
  /** Actions that were begun. */
  actions = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
    const { wire, recorder, onFault, mix } = options;
    this.#world = {
      wire,
      recorder,
      // A getter, so that each new process sees the current addresses.
      get addresses() {
        return options.addresses;
      },
      onFault,
      keys: new KeySpace(),
      ttlScale: mix.ttlScale,
    };
    this.hosts = Array.from({ length: mix.clients }, (_, n) => this.#host(`c${n + 1}`, n));
  }

  /** Names of the hosts, for links. */
  get hostNames(): readonly string[] {
    return this.hosts.map(({ name }) => name);
  }

  /** Operations of living processes that have no outcome yet. */
  get openOperations(): number {
    return this.hosts.reduce((sum, { processes }) => sum + openIn(processes), 0);
  }

  start(): void {
    this.#look();
    this.#begin(0, this.#options.world.monotonicMs());
  }

  #begin(slice: number, beginMs: number): void {
    const { seed, mix, durationMs, leavesOut, slices = 1 } = this.#options;
    const sliceMs = durationMs / slices;
    const last = ((slice + 1) * mix.actions) / slices;
    for (let ordinal = Math.ceil((slice * mix.actions) / slices); ordinal < last; ordinal += 1) {
      if (leavesOut?.(ordinal) === true) continue;
      const draw = new Draw(seed, ordinal);
      const atMs = this.#momentOf(draw) ?? draw.below(1_000_000) * (sliceMs / 1_000_000);
      this.#at(beginMs + atMs, () => this.#act(draw));
    }
    if (slice + 1 < slices) this.#at(beginMs + sliceMs, () => this.#begin(slice + 1, beginMs + sliceMs));
  }

  #at(dueMs: number, work: () => void): void {
    const timer = this.#options.world.at(dueMs, () => {
      this.#timers.delete(timer);
      work();
    });
    this.#timers.add(timer);
  }

  /** Stops new actions and heals every host. Calls in flight continue. */
  mend(): void {
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    for (const host of this.hosts) host.mend();
  }

  /** Starts a client that no fault strikes. */
  separateProcess(name: string, timeoutMs: number): ClientProcess {
    this.#separate += 1;
    return this.#host(`${name}${this.#separate}`, this.hosts.length + this.#separate, timeoutMs).process;
  }

  /** Writes from a separate client. Returns whether the write was acknowledged in time. */
  async probe(timeoutMs: number = 10_000): Promise<boolean> {
    const process = this.separateProcess('probe', timeoutMs);
    const key = 'default/probe/one';
    const value = this.#world.recorder.next('value');
    const action = { kind: 'register', key, value, lifetime: 'persistent', leaseId: 0, ttlMs: 0 } as const;
    const outcome = await process.call({ ...action, restore: false, ifAbsent: false, ifIncarnation: 0 }, async () => {
      const instance = instanceOf(key, value);
      const { header, incarnation, replaced } = await process.client.register({
        instance,
        lifetime: { persistent: true },
      });
      return { ...okOutcome(header), incarnation, replaced };
    });
    process.client.close();
    return outcome?.kind === 'ok';
  }

  /** Records the instances that each session believes it holds, once the cluster has settled. */
  tellHoldings(): void {
    for (const { process } of this.hosts) process.tellHoldings();
  }

  /** The names of the live watches that have not reached `revision`. */
  behind(revision: number): string[] {
    return this.hosts.flatMap(({ process }) =>
      process.watches
        .filter((watch) => watch.revision < revision)
        .map((watch) => `watch ${watch.number} of ${process.name} at ${watch.revision}`),
    );
  }

  /** All processes end, as at the end of a run. */
  end(): void {
    this.mend();
    for (const { process } of this.hosts) process.crash();
  }

  /** Some actions cluster, so that a fault hits calls in flight. */
  #momentOf(draw: Draw): number | undefined {
    const { momentsMs = [] } = this.#options;
    if (momentsMs.length === 0 || !draw.chance(togetherShare)) return undefined;
    return Math.max(0, draw.pick(momentsMs) + draw.within(-beforeMs, behindMs) + draw.below(1_000) / 1_000);
  }

  #look(): void {
    for (const { processes } of this.hosts) for (const process of processes) process.tellLives();
    this.#options.world.setTimer(lookEveryMs * this.#world.ttlScale, () => this.#look());
  }

  #act(draw: Draw): void {
    const host = must(this.hosts[draw.below(this.hosts.length)], 'host of a client');
    const { process } = host;
    if (!process.isAwake || process.openOperations >= openOperationsMax) return;
    this.actions += 1;
    act(host, draw, this.#options.mix).catch((error: unknown) => {
      this.#options.onFault(`an action of ${process.name} failed: ${String(error)}`);
    });
  }

  #host(name: string, n: number, callTimeoutMs?: number): ClientHost {
    const { seed, world, steadyClients = 0 } = this.#options;
    const draw = new Draw(seed, hostDraws + n);
    return new ClientHost({
      name,
      isSteady: n < steadyClients,
      world: this.#world,
      clock: world,
      seed: seedFor(seed, hostDraws + n),
      rate: draw.chance(0.5) ? 1 : draw.within(90, 110) / 100,
      callTimeoutMs: callTimeoutMs ?? draw.within(2_000, 10_000),
      attemptTimeoutMs: draw.within(800, 3_000),
      windowBytes: draw.chance(0.4) ? 65_535 : draw.pick([200, 1_000, 4_000]),
    });
  }
}

function openIn(processes: readonly ClientProcess[]): number {
  return processes.reduce((sum, { openOperations }) => sum + openOperations, 0);
}
