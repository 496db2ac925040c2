import { SeededRandom } from '../../../../src/base/random.ts';
import { RollcallClient } from '../../../../src/client/client.ts';
import { methods } from '../../../../src/client/connection/methods.ts';
import type { LeaseKeeper } from '../../../../src/client/leases/lease-keeper.ts';
import type { Action, KeyText, Operation, Outcome, Recorder } from '../types.ts';
import type { ClientSockets, ClientWire } from '../wire/client-wire.ts';
import { type MachineClock, ProcessClock } from '../world/process-clock.ts';
import type { KeySpace } from './keys.ts';
import { errorOutcome } from './outcomes.ts';
import type { SettingsWatch } from './settings-watch.ts';
import type { SimSession } from './sim-session.ts';
import type { SimWatch } from './sim-watch.ts';

/** What all processes of all clients share. */
export interface ClientWorld {
  readonly wire: ClientWire;
  readonly recorder: Recorder;
  readonly keys: KeySpace;
  /** The multiplier for lease TTLs. 1 gives a few seconds. */
  readonly ttlScale: number;
  /** `host:port` of each member. */
  readonly addresses: readonly string[];
  /** Reports a violation: something that no client may ever see. */
  readonly onFault: (text: string) => void;
}

/** A lease that this process was granted. */
export interface HeldLease {
  readonly leaseId: number;
  readonly ttlMs: number;
  /** Whether the lease keeper renews it in the background. Otherwise each renewal is a recorded operation. */
  readonly isKept: boolean;
}

export interface ProcessOptions {
  readonly world: ClientWorld;
  readonly host: string;
  readonly number: number;
  readonly machine: MachineClock;
  readonly seed: number;
  readonly callTimeoutMs: number;
  readonly attemptTimeoutMs: number;
  /** The flow control window of each stream. */
  readonly windowBytes: number;
}

/** One client process: the real client library and the resources that it holds. */
export class ClientProcess {
  readonly name: string;
  readonly host: string;
  readonly world: ClientWorld;
  readonly clock: ProcessClock;
  readonly sockets: ClientSockets;
  readonly client: RollcallClient;
  readonly leases: HeldLease[] = [];
  readonly sessions: SimSession[] = [];
  readonly watches: SimWatch[] = [];
  readonly settingsWatches = new Set<SettingsWatch>();
  /** The time to read each watch message. Messages beyond the window wait at the member. */
  watchPauseMs = 0;
  /** The highest revision in any response. */
  revision = 0;
  #keeper: LeaseKeeper | undefined;
  readonly #machine: MachineClock;
  readonly #open = new Set<Operation>();
  #over = false;

  constructor(options: ProcessOptions) {
    const { world, host, number, machine, seed, callTimeoutMs, attemptTimeoutMs, windowBytes } = options;
    this.world = world;
    this.host = host;
    this.name = `${host}.${number}`;
    this.#machine = machine;
    this.clock = new ProcessClock(machine);
    this.sockets = world.wire.connector(host, this.clock, {
      windowBytes,
      pauseMs: (path) => (path === methods.watch ? this.watchPauseMs : 0),
    });
    this.client = new RollcallClient({
      servers: world.addresses,
      // These clients take each other's ids on purpose.
      onWarning: () => undefined,
      clock: this.clock,
      random: new SeededRandom(seed),
      connect: this.sockets.connect,
      callTimeoutMs,
      attemptTimeoutMs,
    });
  }

  get isOver(): boolean {
    return this.#over;
  }

  /** Whether it is running and not paused. */
  get isAwake(): boolean {
    return !this.#over && !this.clock.isFrozen;
  }

  /** Operations without an outcome. */
  get openOperations(): number {
    return this.#open.size;
  }

  get keeper(): LeaseKeeper {
    this.#keeper ??= this.client.keepAlive({
      onLost: (leaseId) => this.forgetLease(leaseId),
      onRenewed: (leaseId, ttlMs) => this.kept(leaseId, ttlMs, this.#keeper?.remainingMs(leaseId) ?? 0),
    });
    return this.#keeper;
  }

  forgetLease(leaseId: number): void {
    const at = this.leases.findIndex((lease) => lease.leaseId === leaseId);
    if (at !== -1) this.leases.splice(at, 1);
  }

  /** Records a lease's guaranteed remaining time, by this process's clock. */
  kept(leaseId: number, ttlMs: number, remainingMs: number): void {
    const sentMs = this.clock.monotonicMs() - (ttlMs - remainingMs);
    this.world.recorder.kept(this.name, leaseId, this.#machine.worldMsAt(sentMs));
  }

  /** Records newly acknowledged session renewals. */
  tellLives(): void {
    if (this.#over) return;
    for (const session of this.sessions) session.tellLife();
  }

  /** Records the instances that its sessions believe they hold. */
  tellHoldings(): void {
    if (this.#over) return;
    for (const session of this.sessions) session.tellHoldings();
  }

  /** Records a call and its outcome. Returns undefined if the process ended first. */
  async call(action: Action, run: () => Promise<Outcome>): Promise<Outcome | undefined> {
    if (this.#over) return undefined;
    const operation = this.begin(action);
    let outcome: Outcome;
    try {
      outcome = await run();
    } catch (thrown) {
      outcome = this.failed(thrown, action);
    }
    return this.finish(operation, outcome);
  }

  begin(action: Action): Operation {
    const operation = this.world.recorder.invoked(this.name, action);
    this.#open.add(operation);
    return operation;
  }

  finish(operation: Operation, outcome: Outcome): Outcome | undefined {
    // A dead process records nothing.
    if (this.#over) return undefined;
    this.#open.delete(operation);
    if (outcome.kind === 'ok') this.revision = Math.max(this.revision, outcome.revision);
    if (outcome.kind === 'unknown') this.#unknown(operation.action);
    this.world.recorder.returned(operation, outcome);
    return outcome;
  }

  failed(thrown: unknown, action: Action): Outcome {
    try {
      return errorOutcome(thrown, action.kind !== 'discover' && action.kind !== 'renew');
    } catch (fault) {
      this.world.onFault(`${this.name} ${action.kind}: ${String(fault)}`);
      return { kind: 'unknown', reason: 'FAULT' };
    }
  }

  /** Ends the process without cleanup. */
  crash(): void {
    if (this.#over) return;
    this.tellLives();
    this.#over = true;
    this.clock.end();
    this.sockets.kill();
    for (const { action } of this.#open) this.#unknown(action);
    this.world.recorder.clientGone(this.name);
  }

  #unknown(action: Action): void {
    for (const key of keysOf(action)) this.world.keys.unknown(key);
  }
}

function keysOf(action: Action): readonly KeyText[] {
  if (action.kind === 'batch') return action.keys;
  return 'key' in action ? [action.key] : [];
}
