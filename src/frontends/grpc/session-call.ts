import type { ServerDuplexStream } from '@grpc/grpc-js';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { parseSession } from '../../registry/api/sessions/parse-session.ts';
import type {
  Caller,
  RegistryApi,
  SessionResponse,
  SessionCall,
  SessionMessage,
  SessionOpenRequest,
  SessionSink,
} from '../../registry/api/types.ts';
import type { Timer } from '../../base/clock.ts';
import { invalidField, RollcallError } from '../../domain/errors.ts';
import type { CallContext } from './call-context.ts';
import { callerOfStream, outcomeOf, StreamRecord, toCallerError } from './call-context.ts';
import { asBuffer } from './method-table.ts';
import { renderSessionResponse } from './render-session.ts';
import { callStatusOf } from './status-errors.ts';

/**
 * One Session stream. Its first message opens the session, which gets all further messages. While the session is full,
 * or the client does not read its responses, the stream is not read, and flow control stops the client.
 *
 * If the client closes its side, the session ends. If the call is cancelled, only the stream ends. But Node's HTTP/2
 * client closes its side before it resets the stream, and a broken connection can look the same for a moment. So a
 * half-close takes effect only after `sessionCloseDelayMs`, unless the call is cancelled by then. A client that may be
 * busy for longer sends `leave` first.
 */
export class SessionStreamCall implements SessionSink {
  readonly caller: Caller;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #registry: RegistryApi;
  readonly #address: string | undefined;
  readonly #context: CallContext;
  readonly #record: StreamRecord;
  readonly #onClosed: () => void;
  #session: SessionCall | undefined;
  /** Unsent responses. */
  #unsent = 0;
  #paused = false;
  #closing: Timer | undefined;
  #opened = false;
  /** The member is about to stop. */
  #sentAway = false;
  #ended = false;
  #closed = false;

  constructor(
    call: ServerDuplexStream<Buffer, Buffer>,
    registry: RegistryApi,
    context: CallContext,
    onClosed: () => void,
  ) {
    this.caller = callerOfStream(context, call);
    this.#address = this.caller.address?.();
    this.#call = call;
    this.#registry = registry;
    this.#context = context;
    this.#record = new StreamRecord(context, 'Session');
    this.#onClosed = onClosed;
    call.on('data', (bytes: Buffer) => this.#receive(bytes));
    call.on('end', () => this.#endInput());
    // Emitted at the end of every call, even a successful one.
    call.on('cancelled', () => this.#close());
  }

  send(response: SessionResponse): void {
    if (this.#ended) return;
    const { sessionUnsentEndMax } = this.#context.limits;
    if (this.#unsent >= sessionUnsentEndMax) {
      const problem = `the client has not read ${sessionUnsentEndMax} messages of this stream`;
      const message = `${problem}; resume the session on another stream, and read its messages`;
      this.endWith(new RollcallError('OVERLOADED', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs }));
      return;
    }
    this.#unsent++;
    try {
      this.#call.write(asBuffer(renderSessionResponse(response)), () => {
        this.#unsent--;
        this.#regulate();
      });
    } catch (thrown) {
      this.endWith(toCallerError(this.#context, thrown));
      return;
    }
    this.#regulate();
    if (response.kind !== 'opened') return;
    this.#opened = true;
    if (this.#sentAway) this.send({ kind: 'going' });
  }

  /** The member is about to stop: asks the client to open the next stream of its session on another member. */
  sendAway(): void {
    this.#sentAway = true;
    if (this.#opened) this.send({ kind: 'going' });
  }

  end(error: RollcallError | undefined): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#record.end(error?.code ?? 'OK');
    if (error === undefined) this.#call.end();
    else this.#call.emit('error', callStatusOf(error));
    // Reads and drops the rest, so that the client's half of the stream can end.
    this.#call.resume();
  }

  /** Ends the stream but not the session, which the client can resume on another member. */
  endWith(error: RollcallError): void {
    if (this.#ended) return;
    this.#session?.close();
    this.end(error);
  }

  #receive(bytes: Uint8Array): void {
    this.#context.countRequest?.('grpc', this.caller);
    if (this.#ended) return;
    try {
      const message = parseSession(bytes, this.#address);
      if (message.kind === 'open') this.#open(message.request);
      else if (this.#session === undefined) throw invalidField('request', `is ${message.kind}, the first must be open`);
      else if (message.kind === 'leave') this.#leave(this.#session);
      else this.#hand(this.#session, message);
    } catch (thrown) {
      this.endWith(toCallerError(this.#context, thrown));
    }
    this.#regulate();
  }

  #hand(session: SessionCall, message: SessionMessage): void {
    if (message.kind === 'write') {
      let unknown = 0;
      for (const operation of message.operations) {
        if (operation.kind !== 'deregister') unknown += operation.spec.unknownFields;
      }
      if (unknown > 0) this.#context.observer.unknownFields(unknown);
    }
    session.receive(message);
  }

  #leave(session: SessionCall): void {
    session.close();
    this.end(undefined);
  }

  #open(request: SessionOpenRequest): void {
    if (this.#session !== undefined) throw invalidField('open', 'is only allowed as the first message of a stream');
    this.#session = this.#registry.openSession(request, this, this.caller);
    this.#session.onCapacity(() => this.#regulate());
  }

  #endInput(): void {
    if (this.#ended) return;
    if (this.#session === undefined) {
      this.end(invalidField('request', 'is missing: a stream starts with open'));
      return;
    }
    const session = this.#session;
    const { clock, limits } = this.#context;
    this.#closing = clock.setTimer(limits.sessionCloseDelayMs, () => {
      // After a stall, timers run before the sockets are read, and one of them may have the reset.
      this.#closing = clock.nextTurn(() => {
        if (!this.#call.cancelled && !this.#ended) session.halfClose();
      });
    });
  }

  #regulate(): void {
    if (this.#ended) return;
    const full = this.#session?.full === true || this.#unsent >= this.#context.limits.sessionUnsentMax;
    if (full === this.#paused) return;
    this.#paused = full;
    if (full) this.#call.pause();
    else this.#call.resume();
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closing?.cancel();
    if (!this.#ended) {
      this.#ended = true;
      this.#session?.close();
      this.#record.end(outcomeOf(this.#context, this.#call, undefined));
    }
    this.#onClosed();
  }
}
