import { assert, must, unreachable } from '../../../base/assert.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { LogBase, MemberId } from '../../raft/types.ts';
import type { Forwarded } from '../../transport/types.ts';
import {
  type RequestMethod,
  beatTicks,
  invokeCall,
  type ConsensusRequest,
  type ConsensusNotification,
  packForwarded,
  type ServingRequest,
  type ServingNotification,
  type NotificationMethod,
  unpackForwarded,
  unpackTurn,
} from './consensus-messages.ts';
import type { ConsensusEvents, ConsensusPort, ConsensusStart, ConsensusStatus } from './consensus-port.ts';
import { fromPlainError } from './plain-error.ts';
import { type Endpoint, ThreadLink } from './thread-link.ts';
import { TickGate } from './tick-gate.ts';
import type { ReplicaTimes } from '../times.ts';

export interface RemoteConsensusOptions {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly times: ReplicaTimes;
  /** For metrics: the other thread has made a durable write. */
  readonly onDiskWrite: (path: string, bytes: number, ms: number) => void;
  /**
   * Everything on the other thread is stopped, or has not stopped in time: end the thread. Resolves once it is gone.
   */
  readonly onStopped: () => Promise<void>;
}

/** How much longer than its grace period a stop may take, ms. Then the thread is ended. */
const stopAnswerMsMax = 1_000;

/**
 * The consensus side on another thread, behind a ConsensusHost. This class remembers the last reported status, and asks
 * the other thread for everything else. The TickGate passes on its ticks.
 */
export class RemoteConsensus implements ConsensusPort {
  readonly listen: ConsensusPort['listen'] = this.#asking('listen');
  readonly askForm: ConsensusPort['askForm'] = this.#asking('askForm');
  readonly create: ConsensusPort['create'] = this.#asking('create');
  readonly readAhead: ConsensusPort['readAhead'] = this.#asking('readAhead');
  readonly recover: ConsensusPort['recover'] = this.#asking('recover');
  readonly endRepair: ConsensusPort['endRepair'] = this.#asking('endRepair');
  readonly changeMembership: ConsensusPort['changeMembership'] = this.#asking('changeMembership');
  readonly transferLeadership: ConsensusPort['transferLeadership'] = this.#asking('transferLeadership');
  readonly membershipAt: ConsensusPort['membershipAt'] = this.#asking('membershipAt');
  readonly offerSnapshot: ConsensusPort['offerSnapshot'] = this.#asking('offerSnapshot');
  readonly compactable: ConsensusPort['compactable'] = this.#asking('compactable');
  readonly compact: ConsensusPort['compact'] = this.#asking('compact');
  readonly settle: ConsensusPort['settle'] = this.#asking('settle');
  readonly close: ConsensusPort['close'] = this.#asking('close');
  readonly setFormState: ConsensusPort['setFormState'] = this.#telling('setFormState');
  readonly readIndex: ConsensusPort['readIndex'] = this.#telling('readIndex');
  readonly setEligible: ConsensusPort['setEligible'] = this.#telling('setEligible');
  readonly raiseLevel: ConsensusPort['raiseLevel'] = this.#telling('raiseLevel');
  readonly reportSnapshot: ConsensusPort['reportSnapshot'] = this.#telling('reportSnapshot');
  readonly #options: RemoteConsensusOptions;
  readonly #link: ThreadLink<ConsensusRequest, ConsensusNotification, ServingRequest, ServingNotification>;
  readonly #gate: TickGate;
  #events: ConsensusEvents | undefined;
  /** Kept as JSON, and parsed on first use. */
  #status: ConsensusStatus | string = { core: undefined, logBytes: 0, peers: [] };
  #statusMs = 0;
  readonly #connected = new Set<MemberId>();
  #durableIndex = 0;
  #keptBytes = 0;
  #ticksToBeat = 0;
  #halted = false;
  #failed = false;

  constructor(options: RemoteConsensusOptions) {
    this.#options = options;
    const { clock, endpoint, times } = options;
    this.#link = new ThreadLink({
      endpoint,
      onTells: (tells, bytes) => {
        this.#gate.heard();
        for (const tell of tells) this.#told(tell, bytes);
      },
      onAsk: (ask) => this.#asked(ask),
      onFatal: (error) => this.fail(error),
    });
    this.#gate = new TickGate({
      clock,
      tickMs: times.tickMs,
      stallMs: times.stallMs,
      onTick: (stalled) => {
        this.#beat(stalled);
        this.#attached.onTick(stalled);
      },
      onStall: () => this.#attached.onStall(),
    });
  }

  /** The other thread has failed or ended. Reported once, although there may be several signs of it. */
  fail(error: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    this.halt();
    this.#attached.onFatal(error);
  }

  attach(events: ConsensusEvents): void {
    assert(this.#events === undefined, 'consensus side attached twice');
    this.#events = events;
  }

  start(start: ConsensusStart): void {
    this.#telling('start')(start);
    this.#gate.start();
  }

  propose(id: number, data: Uint8Array): void {
    this.#link.tell((bytes) => ({ kind: 'propose', id, data: bytes.add(data) }));
  }

  /** Only compaction depends on it, so it can wait for the next message, at the latest the next beat. */
  reportApplied(index: number): void {
    this.#link.tellLater(() => ({ kind: 'reportApplied', args: [index] }));
  }

  forward(to: MemberId, boot: number, forwarded: readonly Forwarded[]): boolean {
    if (!this.#connected.has(to)) return false;
    this.#link.tell((bytes) => ({ kind: 'forward', to, boot, forwarded: packForwarded(forwarded, bytes) }));
    return true;
  }

  async sendSnapshot(to: MemberId, term: number, base: LogBase, body: AsyncIterable<Uint8Array>): Promise<number> {
    const source = this.#link.offer(body);
    try {
      return (await this.#link.ask({ kind: 'send-snapshot', to, term, base, source })) as number;
    } finally {
      // The other thread may have rejected the request without reading the body.
      this.#link.withdraw(source);
    }
  }

  get durableIndex(): number {
    return this.#durableIndex;
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  /** If the other thread has been silent for two election timeouts, the leader is unknown. */
  status(): ConsensusStatus {
    if (typeof this.#status === 'string') this.#status = JSON.parse(this.#status) as ConsensusStatus;
    const { core } = this.#status;
    const { clock, times } = this.#options;
    if (core === undefined || clock.monotonicMs() - this.#statusMs <= 2 * times.electionTimeoutMs) return this.#status;
    return { ...this.#status, core: { ...core, role: 'follower', leader: '' } };
  }

  halt(): void {
    if (this.#halted) return;
    this.#halted = true;
    this.#gate.stop();
    this.#link.tell(() => ({ kind: 'halt', args: [] }));
    this.#link.flush();
  }

  async stop(graceMs: number): Promise<void> {
    const stopped = this.#asking('stop')(graceMs);
    let timer: Timer | undefined;
    const late = new Promise<void>((resolve) => {
      timer = this.#options.clock.setTimer(graceMs + stopAnswerMsMax, resolve);
    });
    try {
      await Promise.race([stopped, late]);
    } finally {
      timer?.cancel();
      // Closing the link rejects pending requests.
      stopped.catch(() => undefined);
      this.#link.close();
      await this.#options.onStopped();
    }
  }

  /** Creates a proxy method that runs on the other thread and returns its result. */
  #asking<Method extends RequestMethod>(kind: Method): ConsensusPort[Method] {
    const ask = (...args: readonly unknown[]): Promise<unknown> => this.#link.ask({ kind, args } as ConsensusRequest);
    return ask as ConsensusPort[Method];
  }

  /** Creates a one-way proxy method. */
  #telling<Method extends NotificationMethod>(kind: Method): ConsensusPort[Method] {
    const tell = (...args: readonly unknown[]): void =>
      this.#link.tell(() => ({ kind, args }) as ConsensusNotification);
    return tell as ConsensusPort[Method];
  }

  /** Sends a beat at once after a stall, since this member may not campaign until the beat arrives. */
  #beat(stalled: boolean): void {
    if (stalled) this.#ticksToBeat = 0;
    if (this.#ticksToBeat-- > 0) return;
    this.#ticksToBeat = beatTicks - 1;
    this.#link.tell(() => ({ kind: 'beat' }));
  }

  get #attached(): ConsensusEvents {
    return must(this.#events, 'event receiver set by attach()');
  }

  #told(tell: ServingNotification, bytes: ArrayBuffer): void {
    const events = this.#attached;
    if ('args' in tell) {
      if (tell.kind === 'onConnected') this.#connected.add(tell.args[0]);
      // This lasts only until the next status, since the cause may be just a full queue.
      if (tell.kind === 'onUnreachable') this.#connected.delete(tell.args[0]);
      return void invokeCall(events, tell);
    }
    switch (tell.kind) {
      case 'facts':
        this.#durableIndex = tell.durableIndex;
        this.#keptBytes = tell.keptBytes;
        return;
      case 'status':
        return this.#knowStatus(tell.json, tell.connected);
      case 'turn':
        return this.#halted ? undefined : events.onTurn(unpackTurn(tell.turn, bytes));
      case 'tick':
        return this.#gate.ticked(tell.stalled);
      case 'forwarded':
        return events.onForwarded(tell.from, tell.boot, unpackForwarded(tell.forwarded, bytes));
      case 'disk-write':
        return this.#options.onDiskWrite(tell.path, tell.bytes, tell.ms);
      case 'fatal':
        return this.fail(fromPlainError(tell.error));
      default:
        return unreachable(tell);
    }
  }

  #knowStatus(json: string, connected: readonly MemberId[]): void {
    this.#status = json;
    this.#statusMs = this.#options.clock.monotonicMs();
    this.#connected.clear();
    for (const peer of connected) this.#connected.add(peer);
  }

  async #asked(ask: ServingRequest): Promise<unknown> {
    if (ask.kind === 'activateSnapshot') return invokeCall(this.#attached, ask);
    return this.#attached.onSnapshot({ ...ask.incoming, body: this.#link.body(ask.source) });
  }
}
