import type { ServiceError, StatusObject } from '@grpc/grpc-js';
import type { Clock } from '../../base/clock.ts';
import { rollcall } from '../../gen/rollcall.js';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import { asBuffer, methods } from '../connection/methods.ts';
import type { LaneStream, StreamLanes } from '../connection/stream-lanes.ts';

const leaving = asBuffer(rollcall.v1.SessionRequest.encode({ leave: {} }).finish());

/** Each event names its stream: a stream that was left may still have events. */
export interface SessionStreamListener {
  readonly onResponse: (stream: SessionStream, response: rollcall.v1.SessionResponse) => void;
  readonly onBroken: (stream: SessionStream, error: ClientError) => void;
  /** The member has ended it, with this status code. */
  readonly onEnded: (stream: SessionStream, code: number) => void;
}

export interface SessionStreamOptions {
  /** Position of the address among those of the client. */
  readonly route: number;
  readonly lanes: StreamLanes;
  readonly open: rollcall.v1.SessionOpen.$Properties;
  /** Number among the streams of the session. */
  readonly attachment: number;
  readonly clock: Clock;
  readonly listener: SessionStreamListener;
}

/** One stream of a session to one member, from its first message on. */
export class SessionStream {
  readonly route: number;
  readonly address: string;
  readonly attachment: number;
  readonly startedMs: number;
  /** The member has responded to the `open` request. */
  opened = false;
  /** When this side was closed. */
  halfClosedMs: number | undefined;
  readonly #clock: Clock;
  readonly #lane: LaneStream;
  /** Nothing can be sent on it any more. */
  #over = false;

  constructor({ route, lanes, open, attachment, clock, listener }: SessionStreamOptions) {
    this.route = route;
    this.address = lanes.address;
    this.attachment = attachment;
    this.startedMs = clock.monotonicMs();
    this.#clock = clock;
    this.#lane = lanes.open(methods.session);
    const { stream } = this.#lane;
    stream.on('data', (bytes: Buffer) => {
      let response: rollcall.v1.SessionResponse;
      try {
        response = rollcall.v1.SessionResponse.decode(bytes);
      } catch (cause) {
        listener.onBroken(this, ClientError.badAnswer(this.address, 'no SessionResponse', cause));
        return;
      }
      listener.onResponse(this, response);
    });
    stream.on('error', (error: ServiceError) => {
      this.#over = true;
      listener.onBroken(this, ClientError.ofCall(error, this.address));
    });
    stream.on('status', ({ code }: StatusObject) => {
      this.#over = true;
      listener.onEnded(this, code);
    });
    this.send(rollcall.v1.SessionRequest.encode({ open }).finish());
  }

  /** Writes may be sent. */
  get isOpen(): boolean {
    return this.opened && this.halfClosedMs === undefined;
  }

  /** Returns the protocol violation in the `open` response, if any. `requestedId` may be 0. */
  breachOf({ sessionId, ttlMs }: rollcall.v1.SessionOpened.$Properties, requestedId: number): string | undefined {
    if (this.opened) return 'opened twice';
    if (!isPositive(sessionId) || !isPositive(ttlMs)) return `session ${sessionId ?? 0} with a TTL of ${ttlMs ?? 0} ms`;
    return requestedId === 0 || sessionId === requestedId
      ? undefined
      : `session ${sessionId} instead of ${requestedId}`;
  }

  /** Whether the error is about the session or a write, and not a failure of this member. */
  isVerdict({ code }: ClientError): boolean {
    return this.opened && code === 'INVALID_ARGUMENT';
  }

  /** Builds the error for an unusable stream; `what` follows the address in the message. */
  brokenBy(what: string): ClientError {
    const { address } = this;
    return new ClientError('UNAVAILABLE', 'BROKEN', `${address} ${what}`, { address });
  }

  /** One encoded SessionRequest. */
  send(bytes: Uint8Array): void {
    this.#lane.stream.write(asBuffer(bytes));
  }

  /** Requests the end of the session. */
  halfClose(): void {
    this.halfClosedMs = this.#clock.monotonicMs();
    this.#lane.stream.end();
  }

  /** Ends the stream but not the session, and releases its slot. Call it once. */
  leave(): void {
    this.#end();
    this.#lane.release();
  }

  /**
   * Does not cancel the call: that closes this side first and resets the stream a little later. In between, the member
   * could end the session and remove its instances.
   */
  #end(): void {
    const { stream } = this.#lane;
    if (this.#over || this.halfClosedMs !== undefined) {
      stream.cancel();
      return;
    }
    stream.write(leaving);
    stream.end();
    const timer = this.#clock.setTimer(clientLimits.sessionLeaveMs, () => stream.cancel());
    stream.on('status', () => timer.cancel());
  }
}

function isPositive(value: number | null | undefined): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0;
}
