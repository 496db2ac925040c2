import { status } from '@grpc/grpc-js';
import { must } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { timerMsMax } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { rollcall } from '../../gen/rollcall.js';
import { reopenPauseMs } from '../connection/backoff.ts';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import type { OpenSlot, OpenSlots } from './open-slots.ts';
import { SessionHome } from './session-home.ts';
import { SessionLife } from './session-life.ts';
import { SessionMove } from './session-move.ts';
import { SessionOpening } from './session-opening.ts';
import { SessionPatience } from './session-patience.ts';
import { SessionRoute } from './session-route.ts';
import { SessionStream } from './session-stream.ts';
import type { StreamLanes } from '../connection/stream-lanes.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';

const never = Number.POSITIVE_INFINITY;

/** The events of a link for its session. Each may call the link. */
export interface LinkListener {
  /** A stream is open, for a new session if `isNew`. Returns the protocol violation, if any. */
  onOpened(opened: rollcall.v1.SessionOpened.$Properties, isNew: boolean): string | undefined;
  onWritten(written: rollcall.v1.SessionWritten.$Properties): string | undefined;
  onLost(lost: rollcall.v1.SessionLost.$Properties): void;
  /** A member could not read what was sent on an open stream. Another stream will be opened. */
  onRefused(error: ClientError): void;
  /** The session has ended. Unless the link is stopped, a new one will be opened. */
  onGone(error: ClientError): void;
  /** The half-close was carried out. */
  onClosed(): void;
  /** The link cannot continue. */
  onFailed(error: ClientError): void;
  onTrouble(error: ClientError): void;
  /** Something has happened, or time has passed: `remainingMs` may have changed. */
  onChange(): void;
}

export interface SessionLinkOptions {
  /** One per address. */
  readonly routes: readonly StreamLanes[];
  /** Shared by all sessions of a client. */
  readonly openSlots: OpenSlots;
  /** For sessions that return to their first member, so that they do not delay sessions without a member. */
  readonly homeSlots: OpenSlots;
  /** Index of the address that is tried first, and that the session returns to. */
  readonly start: number;
  /** Sessions that lose a member move to different ones; false: each moves to the next. */
  readonly spread: boolean;
  readonly ttlMs: number;
  readonly failFast: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly listener: LinkListener;
}

/**
 * The stream of one session to a working member. Opens the session, sends pings, and resumes the session on the next
 * member if the stream breaks or falls silent. If a member announces that it will stop, and when the session returns to
 * its first member, the next stream is opened before the current one ends, so that nothing waits. Uses a single timer.
 */
export class SessionLink {
  readonly #options: SessionLinkOptions;
  readonly #life: SessionLife;
  readonly #opening: SessionOpening;
  readonly #timeouts: SessionPatience;
  readonly #route: SessionRoute;
  #stream: SessionStream | undefined;
  /** A stream to another member, which takes over the session as soon as the stream is open. */
  readonly #move: SessionMove;
  /** How many other members can still be tried before the current one stops. */
  #triesLeft = 0;
  readonly #home: SessionHome;
  #reopenAtMs = never;
  #timer: Timer | undefined;
  #timerAtMs = never;
  #timeoutCheck: Timer | undefined;
  /** Consecutive failures of short-lived streams. */
  #failures = 0;
  readonly #useless: UselessAddresses;
  #slot: OpenSlot | undefined;
  #everOpened = false;
  #stopped = false;

  constructor(options: SessionLinkOptions) {
    this.#options = options;
    const { clock, failFast, random, routes, spread, start, ttlMs } = options;
    this.#useless = new UselessAddresses(routes.length, failFast);
    this.#route = new SessionRoute(start, routes.length, spread, random);
    this.#opening = new SessionOpening(clock, random, ttlMs);
    const life = (this.#life = new SessionLife(clock, random));
    this.#timeouts = new SessionPatience({ clock, life, ttlMs, hasOthers: routes.length > 1 });
    this.#home = new SessionHome(clock, random);
    this.#move = new SessionMove({
      clock,
      streamTo: (route) => this.#streamTo(route),
      onBegun: () => this.#arm(),
      onLate: (stream) => this.#moveFailed(stream),
    });
  }

  /** 0: none is open. */
  get sessionId(): number {
    return this.#opening.sessionId;
  }

  /** Undefined if no session is open. */
  get remainingMs(): number | undefined {
    return this.sessionId === 0 ? undefined : this.#life.remainingMs;
  }

  /** Writes may be sent. */
  get isOpen(): boolean {
    return this.#stream?.isOpen === true;
  }

  start(): void {
    this.#awaitTurn();
  }

  /** Sends a write, as one encoded SessionRequest, on an open stream. Only one at a time. */
  write(bytes: Uint8Array, waitMs: number = 0): void {
    must(this.#stream, 'stream of a session').send(bytes);
    this.#timeouts.writing(waitMs);
    this.#arm();
  }

  /** Ends the wait of the `retire` in flight, on an open stream. */
  endWait(): void {
    this.write(rollcall.v1.SessionRequest.encode({ endWait: {} }).finish());
  }

  /** Requests the end of the session. The stream must be open. */
  halfClose(): void {
    this.#move.drop();
    this.#life.pause();
    must(this.#stream, 'stream of a session').halfClose();
    this.#arm();
  }

  /** Leaves the stream, without further events. The session expires with its time to live. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#move.drop();
    this.#disconnect();
    this.#timer?.cancel();
    this.#life.end();
    this.#opening.ended();
  }

  get #now(): number {
    return this.#options.clock.monotonicMs();
  }

  #awaitTurn(): void {
    this.#slot = this.#options.openSlots.enter(() => {
      this.#stream = this.#streamTo(this.#route.current);
      this.#arm();
    });
  }

  #streamTo(route: number): SessionStream {
    const open = this.#opening.next();
    return new SessionStream({
      route,
      lanes: must(this.#options.routes[route], 'route of a session'),
      open,
      attachment: open.attachment ?? 1,
      clock: this.#options.clock,
      listener: {
        onResponse: (stream, response) => this.#receive(stream, response),
        onBroken: (stream, error) => this.#broken(stream, error),
        onEnded: (stream, code) => this.#ended(stream, code),
      },
    });
  }

  /** Opens a stream to another member while the current one still works. */
  #tryMember(route: number, slots: OpenSlots): void {
    if (!this.isOpen || this.#move.isUnderWay || route === this.#route.current) return;
    // Use a short timeout if the current member is about to stop and other members remain to be tried.
    const timeoutMs = this.#triesLeft > 0 ? clientLimits.sessionMoveAnswerMs : this.#timeouts.openAnswerMs;
    this.#move.begin(route, slots, timeoutMs);
  }

  /** Replaces the current stream by the second one, even if that is not open yet. */
  #switchTo(next: SessionStream): void {
    const slot = this.#move.take();
    this.#disconnect();
    this.#stream = next;
    this.#slot = slot;
    this.#route.current = next.route;
  }

  /** The other member does not take over the session, which stays with the current one. */
  #moveFailed({ route }: SessionStream): void {
    this.#move.drop();
    const { openSlots, start } = this.#options;
    if (this.#triesLeft > 0) {
      this.#triesLeft -= 1;
      this.#tryMember(this.#route.following(route), openSlots);
    } else if (this.#route.current !== start) {
      this.#home.failed();
    }
    this.#arm();
  }

  #receive(stream: SessionStream, response: rollcall.v1.SessionResponse): void {
    if (stream !== this.#stream && stream !== this.#move.stream) return;
    const violation = this.#take(stream, response);
    if (this.#stopped) return;
    if (violation !== undefined) this.#broken(stream, ClientError.badAnswer(stream.address, violation));
    else this.#settle();
  }

  /** Handles a response. Returns the protocol violation, if any. */
  #take(stream: SessionStream, response: rollcall.v1.SessionResponse): string | undefined {
    const { opened, written, pong, lost, going } = response;
    const { listener } = this.#options;
    if (opened !== undefined && opened !== null) return this.#takeOpened(stream, opened);
    if (!stream.opened) return 'a first message other than opened';
    if (written !== undefined && written !== null) {
      this.#timeouts.written();
      return listener.onWritten(written);
    }
    if (pong !== undefined && pong !== null) return this.#takePong(stream, pong);
    // Ignores other messages, which come from newer members.
    if (lost !== undefined && lost !== null) listener.onLost(lost);
    if (going !== undefined && going !== null) this.#leaveInTime();
    return undefined;
  }

  /** The member is about to stop or has no leader, but the stream still works. */
  #leaveInTime(): void {
    const { openSlots, routes } = this.#options;
    // An earlier move has a longer timeout, or still waits for its slot.
    this.#move.drop();
    this.#triesLeft = routes.length - 2;
    if (routes.length > 1) this.#tryMember(this.#route.other(true), openSlots);
  }

  #takeOpened(stream: SessionStream, opened: rollcall.v1.SessionOpened.$Properties): string | undefined {
    const violation = stream.breachOf(opened, this.sessionId);
    if (violation !== undefined) return violation;
    const isNew = this.sessionId === 0;
    if (stream === this.#move.stream) this.#switchTo(stream);
    stream.opened = true;
    this.#triesLeft = 0;
    this.#timeouts.opened();
    this.#slot?.leave();
    this.#everOpened = true;
    this.#useless.clear();
    if (stream.route === this.#options.start) this.#home.arrived();
    else this.#home.away();
    if (isNew) this.#life.begin(opened.ttlMs ?? 0, this.#opening.begun(opened));
    else this.#life.resume();
    return this.#options.listener.onOpened(opened, isNew);
  }

  #takePong(stream: SessionStream, pong: rollcall.v1.SessionPong.$Properties): string | undefined {
    const { pingId = 0, renewed = false } = pong;
    if (stream.halfClosedMs !== undefined) return undefined;
    return this.#life.pong(pingId ?? 0, renewed ?? false)
      ? undefined
      : `an answer to ping ${pingId}, which was not sent`;
  }

  #ended(stream: SessionStream, code: number): void {
    if (stream !== this.#stream && stream !== this.#move.stream) return;
    if (code === status.OK && stream.halfClosedMs !== undefined) this.#options.listener.onClosed();
    else this.#broken(stream, stream.brokenBy('ended the stream'));
  }

  #broken(stream: SessionStream, error: ClientError): void {
    if (stream === this.#move.stream) {
      this.#moveFailed(stream);
      return;
    }
    if (stream !== this.#stream) return;
    const next = this.#move.stream;
    if (next !== undefined && this.#isInFlight(next, stream, error)) {
      this.#switchTo(next);
      this.#settle();
      return;
    }
    this.#move.drop();
    this.#disconnect();
    this.#useless.add(error, stream.address);
    const isRepeatable = error.retryable || error.isForeign || error.reason === 'UNKNOWN_SESSION';
    // A later, since abandoned stream of this client may have taken the session; a new stream then reclaims it.
    const isTaken = error.reason === 'SESSION_TAKEN' && stream.attachment === this.#opening.attachment;
    if (isTaken || (!this.#everOpened && (!isRepeatable || this.#useless.areAll))) {
      this.#options.listener.onFailed(isTaken ? error : this.#useless.explain(error));
      return;
    }
    this.#handleBreak(stream, error, next?.route);
    if (!this.#stopped) this.#settle();
  }

  /** Whether to wait for the second stream after the current one has broken. */
  #isInFlight(next: SessionStream, stream: SessionStream, error: ClientError): boolean {
    // The next member already has the session, which ended the stream here.
    if (error.reason === 'SESSION_TAKEN') return true;
    if (stream.isVerdict(error) || error.reason === 'UNKNOWN_SESSION') return false;
    return this.#options.routes.length === 2 || this.#now - next.startedMs < clientLimits.sessionMoveAnswerMs;
  }

  /** Chooses when and where to open the next stream, except on `silent`, then reports the error to the session. */
  #handleBreak(stream: SessionStream, error: ClientError, silent?: number): void {
    const { routes, listener, random } = this.#options;
    const isRejection = stream.isVerdict(error);
    const isGone = error.reason === 'UNKNOWN_SESSION';
    const lasted = this.#now - stream.startedMs >= clientLimits.streamLastedMsMin;
    if (lasted) this.#failures = 0;
    if (!isRejection) this.#failures += 1;
    // Here SESSION_TAKEN was caused by an abandoned stream, so the member is not at fault.
    const isFault = !isRejection && !isGone && error.reason !== 'SESSION_TAKEN';
    if (isFault) {
      const route = this.#route.other(stream.opened);
      this.#route.current = route === silent ? this.#route.following(route) : route;
    }
    const pauseMs = isRejection ? 0 : reopenPauseMs(this.#failures, routes.length, error, random);
    this.#reopenAtMs = this.#now + pauseMs + random.below('session-reopen', clientLimits.sessionReopenSpreadMs);
    if (isGone) {
      const wasOpen = this.sessionId !== 0;
      this.#life.end();
      this.#opening.ended();
      if (wasOpen) listener.onGone(error);
      else listener.onTrouble(error);
    } else if (isRejection) {
      listener.onRefused(error);
    } else {
      listener.onTrouble(error);
    }
  }

  #disconnect(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    this.#timeouts.left();
    this.#timeoutCheck?.cancel();
    this.#timeoutCheck = undefined;
    this.#life.pause();
    this.#slot?.leave();
    stream?.leave();
  }

  /** Called after each event: reports changes to the session, and sets the timer again. */
  #settle(): void {
    this.#options.listener.onChange();
    if (!this.#stopped) this.#arm();
  }

  /** When to give up the current stream. */
  get #giveUpAtMs(): number {
    return this.#stream === undefined ? never : this.#timeouts.giveUpAtMs(this.#stream);
  }

  /** Sets the single timer, unless it is already due early enough. The timer calls this method again. */
  #arm(): void {
    const now = this.#now;
    const { pingAtMs, remainingMs } = this.#life;
    const uncertainAtMs = remainingMs > 0 ? now + remainingMs : never;
    const giveUpAtMs = this.#timeoutCheck === undefined ? this.#giveUpAtMs : never;
    const moveAtMs = Math.min(this.#move.dueMs, this.#home.dueMs);
    const atMs = Math.min(pingAtMs, uncertainAtMs, giveUpAtMs, moveAtMs, this.#reopenAtMs);
    if (this.#timerAtMs <= atMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    const ms = Math.min(timerMsMax, Math.max(0, atMs - now));
    this.#timer = this.#options.clock.setTimer(ms, () => this.#wake());
  }

  #wake(): void {
    this.#timerAtMs = never;
    if (this.#reopenAtMs <= this.#now) {
      this.#reopenAtMs = never;
      this.#awaitTurn();
    }
    if (this.#life.pingAtMs <= this.#now && this.isOpen) {
      const ping = { pingId: this.#life.ping() };
      this.#stream?.send(rollcall.v1.SessionRequest.encode({ ping }).finish());
    }
    if (this.#home.dueMs <= this.#now) {
      this.#home.tried();
      this.#tryMember(this.#options.start, this.#options.homeSlots);
    }
    this.#move.look();
    if (this.#giveUpAtMs <= this.#now) {
      // After a stall, timers run before the sockets are read, and one of them may have the response.
      this.#timeoutCheck ??= this.#options.clock.nextTurn(() => this.#judge());
    }
    this.#settle();
  }

  #judge(): void {
    this.#timeoutCheck = undefined;
    const stream = this.#stream;
    if (stream === undefined) return;
    if (this.#giveUpAtMs > this.#now) {
      this.#settle();
      return;
    }
    const silence = this.#timeouts.judge(stream);
    if (silence !== undefined) {
      this.#broken(stream, stream.brokenBy(silence));
      return;
    }
    const { address } = stream;
    const error = new ClientError('UNAVAILABLE', 'NO_LEADER', `${address}: no leader confirmed a ping`, {
      address,
    });
    if (this.#options.routes.length > 1) {
      this.#broken(stream, error);
      return;
    }
    // There is no other member, and this one responds.
    this.#life.giveTime();
    this.#options.listener.onTrouble(error);
    if (!this.#stopped) this.#settle();
  }
}
