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
  #toldDurableIndex = 0;
  #toldKeptBytes = 0;
  #toldCommit: number | undefined;
  #ticksToStatus = 0;

  constructor(options: ConsensusHostOptions) {
    this.#options = options;
    this.#consensus = options.consensus;
    this.#link = new ThreadLink({
      endpoint: options.endpoint,
      onTells: (tells, bytes) => {
        for (const tell of tells) this.#told(tell, bytes);
      },
      onAsk: (ask) => this.#asked(ask),
      onFatal: (error) => this.#fatal(error),
    });
    options.consensus.attach(this.#events());
  }

  /** For metrics: how long a durable write took. */
  tellDiskWrite(path: string, bytes: number, ms: number): void {
    this.#link.tellLater(() => ({ kind: 'disk-write', path, bytes, ms }));
  }

  #events(): ConsensusEvents {
    const link = this.#link;
    const telling = <Event extends RelayedEvent>(kind: Event): ConsensusEvents[Event] => {
      const tell = (...args: readonly unknown[]): void => link.tell(() => ({ kind, args }) as ServingNotification);
      return tell as ConsensusEvents[Event];
    };
    return {
      onTurn: (turn) => {
        this.#tellFacts();
        if (turn.softState !== undefined) this.#tellStatus();
        if (turn.commit !== this.#toldCommit) this.#ticksToStatus = 0;
        link[onlyAccepts(turn) ? 'tellLater' : 'tell']((bytes) => ({ kind: 'turn', turn: packTurn(turn, bytes) }));
      },
      onTick: (stalled) => this.#ticked(stalled),
      // The consensus side handles its own stalls.
      onStall: () => undefined,
      onStateReplaced: telling('onStateReplaced'),
      activateSnapshot: async (base) => {
        const membership = await link.ask({ kind: 'activateSnapshot', args: [base] });
        return membership as Awaited<ReturnType<ConsensusEvents['activateSnapshot']>>;
      },
      onSnapshotDurable: (base) => {
        this.#tellFacts();
        link.tell(() => ({ kind: 'onSnapshotDurable', args: [base] }));
      },
      onForwarded: (from, boot, forwarded) => {
        link.tell((bytes) => ({ kind: 'forwarded', from, boot, forwarded: packForwarded(forwarded, bytes) }));
      },
      onConnected: telling('onConnected'),
      onUnreachable: telling('onUnreachable'),
      onLogUnreadable: telling('onLogUnreadable'),
      onSuspected: telling('onSuspected'),
      onRemoved: telling('onRemoved'),
      // On this thread, `forward` returns false instead.
      onUnsent: () => undefined,
      onSnapshot: async ({ body, ...incoming }) => {
        const source = link.offer(body);
        try {
          return (await link.ask({ kind: 'snapshot', incoming, source })) as number;
        } finally {
          link.withdraw(source);
        }
      },
      onLate: (...args) => link.tellLater(() => ({ kind: 'onLate', args })),
      onFatal: (error) => this.#fatal(error),
    };
  }

  #ticked(stalled: boolean): void {
    const wasSilent = this.#servingSilent;
    this.#silentTicks++;
    if (this.#servingSilent && !wasSilent) this.#consensus.setEligible(false);
    this.#tellFacts();
    this.#ticksToStatus--;
    if (this.#ticksToStatus <= 0) this.#tellStatus();
    this.#link.tell(() => ({ kind: 'tick', stalled }));
  }

  /** Call it before any message about entries, so that the serving side never treats a replaced entry as durable. */
  #tellFacts(): void {
    const { durableIndex, keptBytes } = this.#consensus;
    if (durableIndex === this.#toldDurableIndex && keptBytes === this.#toldKeptBytes) return;
    this.#toldDurableIndex = durableIndex;
    this.#toldKeptBytes = keptBytes;
    this.#link.tellLater(() => ({ kind: 'facts', durableIndex, keptBytes }));
  }

  #tellStatus(): void {
    const { core, logBytes, peers } = this.#consensus.status();
    this.#toldCommit = core?.commit;
    this.#ticksToStatus = statusTicks;
    const json = JSON.stringify({ core, logBytes, peers } satisfies ConsensusStatus);
    const connected = peers.filter((peer) => peer.connected).map(({ memberId }) => memberId);
    this.#link.tell(() => ({ kind: 'status', json, connected }));
  }

  #told(tell: ConsensusNotification, bytes: ArrayBuffer): void {
    const consensus = this.#consensus;
    if ('args' in tell) {
      if (tell.kind === 'start') this.#started = true;
      if (tell.kind !== 'setEligible') return void invokeCall(consensus, tell);
      [this.#eligible] = tell.args;
      return consensus.setEligible(this.#eligible && !this.#servingSilent);
    }
    switch (tell.kind) {
      case 'propose':
        return consensus.propose(tell.id, bytesOf(bytes, tell.data));
      case 'forward': {
        const { to, boot } = tell;
        if (consensus.forward(to, boot, unpackForwarded(tell.forwarded, bytes))) return;
        // A lost response needs no report: the peer retries, or the request came from an earlier boot.
        if (tell.forwarded.some(({ answer }) => !answer)) this.#link.tell(() => ({ kind: 'onUnsent', args: [to] }));
        return;
      }
      case 'beat':
        return this.#beat();
      default:
        return unreachable(tell);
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

  async #asked(ask: ConsensusRequest): Promise<unknown> {
    const consensus = this.#consensus;
    if (ask.kind === 'send-snapshot') {
      return consensus.sendSnapshot(ask.to, ask.term, ask.base, this.#link.body(ask.source));
    }
    const answer = await invokeCall(consensus, ask);
    if (ask.kind === 'settle' && this.#started) this.#tellFacts();
    return answer;
  }

  #fatal(error: unknown): void {
    this.#consensus.halt();
    this.#link.tell(() => ({ kind: 'fatal', error: toPlainError(error) }));
    this.#link.flush();
  }
}
