import { unreachable } from '../../../base/assert.ts';
import { bytesOf } from './byte-batch.ts';
import {
  beatTicks,
  invokeCall,
  type ConsensusRequest,
  type ConsensusNotification,
  packForwarded,
  packTurn,
  type ServingRequest,
  type ServingNotification,
  type RelayedEvent,
  unpackForwarded,
} from './consensus-messages.ts';
import type { ConsensusEvents, ConsensusPort, ConsensusStatus } from './consensus-port.ts';
import { onlyAccepts } from './consensus-turn.ts';
import { toPlainError } from './plain-error.ts';
import { type Endpoint, ThreadLink } from './thread-link.ts';

export interface ConsensusHostOptions {
  readonly endpoint: Endpoint;
  /** The consensus side on this thread. */
  readonly consensus: ConsensusPort;
  /** A leader steps down if the serving side is silent for this many ticks, or its clients would wait forever. */
  readonly servingSilenceTicksMax: number;
}

/**
 * Ticks between status messages while nothing is committed. These are the only messages between idle threads. They must
 * be frequent, since some admin operations wait only a few ticks to hear from other members.
 */
const statusTicks = 2;

/** Connects the consensus side on this thread to the serving side on another one. */
export class ConsensusHost {
  readonly #options: ConsensusHostOptions;
  readonly #consensus: ConsensusPort;
  readonly #link: ThreadLink<ServingRequest, ServingNotification, ConsensusRequest, ConsensusNotification>;
  #started = false;
  #eligible = true;
  /** Ticks since the last `beat` of the serving side. */
  #silentTicks = 0;
  #notifiedDurableIndex = 0;
  #notifiedKeptBytes = 0;
  #notifiedCommit: number | undefined;
  #ticksToStatus = 0;

  constructor(options: ConsensusHostOptions) {
    this.#options = options;
    this.#consensus = options.consensus;
    this.#link = new ThreadLink({
      endpoint: options.endpoint,
      onNotifications: (notifications, bytes) => {
        for (const notification of notifications) this.#onNotification(notification, bytes);
      },
      onRequest: (request) => this.#onRequest(request),
      onFatal: (error) => this.#fatal(error),
    });
    options.consensus.attach(this.#events());
  }

  /** For metrics: how long a durable write took. */
  reportDiskWrite(path: string, bytes: number, ms: number): void {
    this.#link.notifyLater(() => ({ kind: 'disk-write', path, bytes, ms }));
  }

  #events(): ConsensusEvents {
    const link = this.#link;
    const notifier = <Event extends RelayedEvent>(kind: Event): ConsensusEvents[Event] => {
      const notify = (...args: readonly unknown[]): void => link.notify(() => ({ kind, args }) as ServingNotification);
      return notify as ConsensusEvents[Event];
    };
    return {
      onTurn: (turn) => {
        this.#sendLogStatus();
        if (turn.softState !== undefined) this.#sendStatus();
        if (turn.commit !== this.#notifiedCommit) this.#ticksToStatus = 0;
        link[onlyAccepts(turn) ? 'notifyLater' : 'notify']((bytes) => ({ kind: 'turn', turn: packTurn(turn, bytes) }));
      },
      onTick: (stalled) => this.#ticked(stalled),
      // The consensus side handles its own stalls.
      onStall: () => undefined,
      onStateReplaced: notifier('onStateReplaced'),
      activateSnapshot: async (base) => {
        const membership = await link.request({ kind: 'activateSnapshot', args: [base] });
        return membership as Awaited<ReturnType<ConsensusEvents['activateSnapshot']>>;
      },
      onSnapshotDurable: (base) => {
        this.#sendLogStatus();
        link.notify(() => ({ kind: 'onSnapshotDurable', args: [base] }));
      },
      onForwarded: (from, boot, forwarded) => {
        link.notify((bytes) => ({ kind: 'forwarded', from, boot, forwarded: packForwarded(forwarded, bytes) }));
      },
      onConnected: notifier('onConnected'),
      onUnreachable: notifier('onUnreachable'),
      onLogUnreadable: notifier('onLogUnreadable'),
      onSuspected: notifier('onSuspected'),
      onRemoved: notifier('onRemoved'),
      // On this thread, `forward` returns false instead.
      onUnsent: () => undefined,
      onSnapshot: async ({ body, ...incoming }) => {
        const source = link.offer(body);
        try {
          return (await link.request({ kind: 'snapshot', incoming, source })) as number;
        } finally {
          link.withdraw(source);
        }
      },
      onLate: (...args) => link.notifyLater(() => ({ kind: 'onLate', args })),
      onFatal: (error) => this.#fatal(error),
    };
  }

  #ticked(stalled: boolean): void {
    const wasSilent = this.#servingSilent;
    this.#silentTicks++;
    if (this.#servingSilent && !wasSilent) this.#consensus.setEligible(false);
    this.#sendLogStatus();
    this.#ticksToStatus--;
    if (this.#ticksToStatus <= 0) this.#sendStatus();
    this.#link.notify(() => ({ kind: 'tick', stalled }));
  }

  /** Call it before any message about entries, so that the serving side never treats a replaced entry as durable. */
  #sendLogStatus(): void {
    const { durableIndex, keptBytes } = this.#consensus;
    if (durableIndex === this.#notifiedDurableIndex && keptBytes === this.#notifiedKeptBytes) return;
    this.#notifiedDurableIndex = durableIndex;
    this.#notifiedKeptBytes = keptBytes;
    this.#link.notifyLater(() => ({ kind: 'facts', durableIndex, keptBytes }));
  }

  #sendStatus(): void {
    const { core, logBytes, peers } = this.#consensus.status();
    this.#notifiedCommit = core?.commit;
    this.#ticksToStatus = statusTicks;
    const json = JSON.stringify({ core, logBytes, peers } satisfies ConsensusStatus);
    const connected = peers.filter((peer) => peer.connected).map(({ memberId }) => memberId);
    this.#link.notify(() => ({ kind: 'status', json, connected }));
  }

  #onNotification(notification: ConsensusNotification, bytes: ArrayBuffer): void {
    const consensus = this.#consensus;
    if ('args' in notification) {
      if (notification.kind === 'start') this.#started = true;
      if (notification.kind !== 'setEligible') return void invokeCall(consensus, notification);
      [this.#eligible] = notification.args;
      return consensus.setEligible(this.#eligible && !this.#servingSilent);
    }
    switch (notification.kind) {
      case 'propose':
        return consensus.propose(notification.id, bytesOf(bytes, notification.data));
      case 'forward': {
        const { to, boot } = notification;
        if (consensus.forward(to, boot, unpackForwarded(notification.forwarded, bytes))) return;
        // A lost response needs no report: the peer retries, or the request came from an earlier boot.
        if (notification.forwarded.some(({ isResponse }) => !isResponse))
          this.#link.notify(() => ({ kind: 'onUnsent', args: [to] }));
        return;
      }
      case 'beat':
        return this.#beat();
      default:
        return unreachable(notification);
    }
  }

  get #servingSilent(): boolean {
    return this.#silentTicks >= this.#options.servingSilenceTicksMax + beatTicks;
  }

  #beat(): void {
    const wasSilent = this.#servingSilent;
    this.#silentTicks = 0;
    if (wasSilent) this.#consensus.setEligible(this.#eligible);
  }

  async #onRequest(request: ConsensusRequest): Promise<unknown> {
    const consensus = this.#consensus;
    if (request.kind === 'send-snapshot') {
      return consensus.sendSnapshot(request.to, request.term, request.base, this.#link.body(request.source));
    }
    const response = await invokeCall(consensus, request);
    if (request.kind === 'settle' && this.#started) this.#sendLogStatus();
    return response;
  }

  #fatal(error: unknown): void {
    this.#consensus.halt();
    this.#link.notify(() => ({ kind: 'fatal', error: toPlainError(error) }));
    this.#link.flush();
  }
}
