import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { backoffMs } from '../connection/backoff.ts';
import { clientLimits } from '../limits.ts';

interface Ping {
  readonly pingId: number;
  readonly sentMs: number;
}

/**
 * Tracks a session's TTL on the client, counted from when the last acknowledged ping was sent. Computes ping times and
 * timeouts, but sends nothing itself.
 */
export class SessionLife {
  readonly #clock: Clock;
  readonly #random: Random;
  #ttlMs = 0;
  #confirmedMs = Number.NEGATIVE_INFINITY;
  #pingAtMs = Number.POSITIVE_INFINITY;
  /** Unanswered pings on this stream, in the order sent. */
  #pending: Ping[] = [];
  /** When the first unconfirmed ping on this stream was sent. */
  #unconfirmedSinceMs = Number.POSITIVE_INFINITY;
  /** Consecutive pongs that no leader confirmed. */
  #failures = 0;
  #lastId = 0;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Above 0, the session is certainly alive. Minus infinity if there is none. */
  get remainingMs(): number {
    return this.#confirmedMs + this.#ttlMs - this.#clock.monotonicMs();
  }

  /** When the next ping is due. */
  get pingAtMs(): number {
    return this.#pingAtMs;
  }

  /** When to give up the stream without a confirmation. */
  get confirmByMs(): number {
    return this.#unconfirmedSinceMs + this.#pongMs;
  }

  /** The pong itself is overdue, not just a leader's confirmation. */
  get isSilent(): boolean {
    const [oldest] = this.#pending;
    return oldest !== undefined && oldest.sentMs + this.#pongMs <= this.#clock.monotonicMs();
  }

  /** @param confirmedMs When the request that opened the session was sent. */
  begin(ttlMs: number, confirmedMs: number): void {
    this.#ttlMs = ttlMs;
    this.#confirmedMs = confirmedMs;
    this.#pingAtMs = confirmedMs + this.#pingDelayMs();
  }

  /** A new stream continues the session: a ping is due at once. */
  resume(): void {
    this.#pingAtMs = this.#clock.monotonicMs();
  }

  /** Stops pinging because the stream has ended or accepts no more messages. */
  pause(): void {
    this.#pingAtMs = this.#unconfirmedSinceMs = Number.POSITIVE_INFINITY;
    this.#pending = [];
    this.#failures = 0;
  }

  /** The session is over. */
  end(): void {
    this.pause();
    this.#confirmedMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the id for a ping that is sent now. */
  ping(): number {
    const sentMs = this.#clock.monotonicMs();
    this.#lastId += 1;
    this.#pending.push({ pingId: this.#lastId, sentMs });
    this.#unconfirmedSinceMs = Math.min(this.#unconfirmedSinceMs, sentMs);
    this.#pingAtMs = sentMs + this.#pingDelayMs();
    return this.#lastId;
  }

  /** False if no such ping was sent. */
  pong(pingId: number, renewed: boolean): boolean {
    const at = this.#pending.findIndex((ping) => ping.pingId === pingId);
    const ping = this.#pending[at];
    if (ping === undefined) return false;
    // Pongs arrive in order: earlier pings will get none.
    this.#pending.splice(0, at + 1);
    if (renewed) {
      this.#confirmedMs = ping.sentMs;
      this.#failures = 0;
      this.#unconfirmedSinceMs = this.#pending[0]?.sentMs ?? Number.POSITIVE_INFINITY;
    } else {
      this.#failures += 1;
      const againMs = this.#clock.monotonicMs() + backoffMs(this.#failures, undefined, this.#random);
      this.#pingAtMs = Math.min(this.#pingAtMs, againMs);
    }
    return true;
  }

  /** Restarts the confirmation timeout, when there is no other member to try. */
  giveTime(): void {
    this.#unconfirmedSinceMs = this.#clock.monotonicMs();
  }

  get #pongMs(): number {
    return Math.min(clientLimits.sessionPongMsMax, this.#ttlMs / 3);
  }

  /** At most a third of the time to live, with jitter so that many sessions do not ping at the same time. */
  #pingDelayMs(): number {
    const ms = Math.min(clientLimits.sessionPingMsMax, this.#ttlMs / 3);
    return ms - this.#random.below('session-ping', Math.floor(ms / 4) + 1);
  }
}
