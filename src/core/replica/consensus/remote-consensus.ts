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
const stopResponseMsMax = 1_000;

/**
 * The consensus side on another thread, behind a ConsensusHost. This class remembers the last reported status, and asks
 * the other thread for everything else. The TickGate passes on its ticks.
 */
export class RemoteConsensus implements ConsensusPort {
  readonly listen: ConsensusPort['listen'] = this.#requester('listen');
  readonly requestBootstrapState: ConsensusPort['requestBootstrapState'] = this.#requester('requestBootstrapState');
  readonly create: ConsensusPort['create'] = this.#requester('create');
  readonly readAhead: ConsensusPort['readAhead'] = this.#requester('readAhead');
  readonly recover: ConsensusPort['recover'] = this.#requester('recover');
  readonly endRepair: ConsensusPort['endRepair'] = this.#requester('endRepair');
  readonly changeMembership: ConsensusPort['changeMembership'] = this.#requester('changeMembership');
  readonly transferLeadership: ConsensusPort['transferLeadership'] = this.#requester('transferLeadership');
  readonly membershipAt: ConsensusPort['membershipAt'] = this.#requester('membershipAt');
  readonly offerSnapshot: ConsensusPort['offerSnapshot'] = this.#requester('offerSnapshot');
  readonly compactable: ConsensusPort['compactable'] = this.#requester('compactable');
  readonly compact: ConsensusPort['compact'] = this.#requester('compact');
  readonly settle: ConsensusPort['settle'] = this.#requester('settle');
  readonly close: ConsensusPort['close'] = this.#requester('close');
  readonly setFormState: ConsensusPort['setFormState'] = this.#notifier('setFormState');
  readonly readIndex: ConsensusPort['readIndex'] = this.#notifier('readIndex');
  readonly setEligible: ConsensusPort['setEligible'] = this.#notifier('setEligible');
  readonly raiseLevel: ConsensusPort['raiseLevel'] = this.#notifier('raiseLevel');
  readonly reportSnapshot: ConsensusPort['reportSnapshot'] = this.#notifier('reportSnapshot');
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
      onNotifications: (notifications, bytes) => {
        this.#gate.heard();
        for (const notification of notifications) this.#onNotification(notification, bytes);
      },
      onRequest: (request) => this.#onRequest(request),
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
    this.#notifier('start')(start);
    this.#gate.start();
  }

  propose(id: number, data: Uint8Array): void {
    this.#link.notify((bytes) => ({ kind: 'propose', id, data: bytes.add(data) }));
  }

  /** Only compaction depends on it, so it can wait for the next message, at the latest the next beat. */
  reportApplied(index: number): void {
    this.#link.notifyLater(() => ({ kind: 'reportApplied', args: [index] }));
  }

  forward(to: MemberId, boot: number, forwarded: readonly Forwarded[]): boolean {
    if (!this.#connected.has(to)) return false;
    this.#link.notify((bytes) => ({ kind: 'forward', to, boot, forwarded: packForwarded(forwarded, bytes) }));
    return true;
  }

  async sendSnapshot(to: MemberId, term: number, base: LogBase, body: AsyncIterable<Uint8Array>): Promise<number> {
    const source = this.#link.offer(body);
    try {
      return (await this.#link.request({ kind: 'send-snapshot', to, term, base, source })) as number;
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
    this.#link.notify(() => ({ kind: 'halt', args: [] }));
    this.#link.flush();
  }

  async stop(graceMs: number): Promise<void> {
    const stopped = this.#requester('stop')(graceMs);
    let timer: Timer | undefined;
    const late = new Promise<void>((resolve) => {
      timer = this.#options.clock.setTimer(graceMs + stopResponseMsMax, resolve);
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
  #requester<Method extends RequestMethod>(kind: Method): ConsensusPort[Method] {
    const request = (...args: readonly unknown[]): Promise<unknown> =>
      this.#link.request({ kind, args } as ConsensusRequest);
    return request as ConsensusPort[Method];
  }

  /** Creates a one-way proxy method. */
  #notifier<Method extends NotificationMethod>(kind: Method): ConsensusPort[Method] {
    const notify = (...args: readonly unknown[]): void =>
      this.#link.notify(() => ({ kind, args }) as ConsensusNotification);
    return notify as ConsensusPort[Method];
  }

  /** Sends a beat at once after a stall, since this member may not campaign until the beat arrives. */
  #beat(stalled: boolean): void {
    if (stalled) this.#ticksToBeat = 0;
    if (this.#ticksToBeat-- > 0) return;
    this.#ticksToBeat = beatTicks - 1;
    this.#link.notify(() => ({ kind: 'beat' }));
  }

  get #attached(): ConsensusEvents {
    return must(this.#events, 'event receiver set by attach()');
  }

  #onNotification(notification: ServingNotification, bytes: ArrayBuffer): void {
    const events = this.#attached;
    if ('args' in notification) {
      if (notification.kind === 'onConnected') this.#connected.add(notification.args[0]);
      // This lasts only until the next status, since the cause may be just a full queue.
      if (notification.kind === 'onUnreachable') this.#connected.delete(notification.args[0]);
      return void invokeCall(events, notification);
    }
    switch (notification.kind) {
      case 'facts':
        this.#durableIndex = notification.durableIndex;
        this.#keptBytes = notification.keptBytes;
        return;
      case 'status':
        return this.#knowStatus(notification.json, notification.connected);
      case 'turn':
        return this.#halted ? undefined : events.onTurn(unpackTurn(notification.turn, bytes));
      case 'tick':
        return this.#gate.ticked(notification.stalled);
      case 'forwarded':
        return events.onForwarded(notification.from, notification.boot, unpackForwarded(notification.forwarded, bytes));
      case 'disk-write':
        return this.#options.onDiskWrite(notification.path, notification.bytes, notification.ms);
      case 'fatal':
        return this.fail(fromPlainError(notification.error));
      default:
        return unreachable(notification);
    }
  }

  #knowStatus(json: string, connected: readonly MemberId[]): void {
    this.#status = json;
    this.#statusMs = this.#options.clock.monotonicMs();
    this.#connected.clear();
    for (const peer of connected) this.#connected.add(peer);
  }

  async #onRequest(request: ServingRequest): Promise<unknown> {
    if (request.kind === 'activateSnapshot') return invokeCall(this.#attached, request);
    return this.#attached.onSnapshot({ ...request.incoming, body: this.#link.body(request.source) });
  }
}
