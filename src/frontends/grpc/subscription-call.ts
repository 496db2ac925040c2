import type { ServerDuplexStream } from '@grpc/grpc-js';
import type { Caller, StreamSink, SubscriptionStream } from '../../registry/api/types.ts';
import type { RollcallError } from '../../domain/errors.ts';
import type { CallContext } from './call-context.ts';
import { callerOfStream, outcomeOf, StreamRecord, toCallerError } from './call-context.ts';
import { asBuffer } from './method-table.ts';
import { callStatusOf } from './status-errors.ts';

export interface SubscriptionMethod {
  readonly name: 'Follow' | 'Watch';
  readonly open: (sink: StreamSink, caller: Caller) => SubscriptionStream;
}

/**
 * One Watch or Follow stream. Counts unsent bytes: above `watchQueueBytesMax`, or if the wire itself is full, `send`
 * returns false, and the session holds further changes back until everything was sent. If the client closes its side,
 * the stream ends when the session is idle.
 */
export class SubscriptionCall implements StreamSink {
  readonly caller: Caller;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #context: CallContext;
  readonly #record: StreamRecord;
  readonly #session: SubscriptionStream;
  readonly #onClosed: () => void;
  #queuedBytes = 0;
  /** True from a `send` that returned false until `drained`. */
  #blocked = false;
  #inputEnded = false;
  #ended = false;
  #closed = false;

  constructor(
    call: ServerDuplexStream<Buffer, Buffer>,
    { name, open }: SubscriptionMethod,
    context: CallContext,
    onClosed: () => void,
  ) {
    this.#call = call;
    this.#context = context;
    this.#record = new StreamRecord(context, name);
    this.#onClosed = onClosed;
    this.caller = callerOfStream(context, call);
    this.#session = open(this, this.caller);
    this.#session.onIdle(() => this.#endIfDone());
    call.on('data', (bytes: Buffer) => this.#receive(bytes));
    // Also if the client cancels: without a watch, that is a normal end.
    call.on('end', () => this.#endInput());
    // Emitted at the end of every call, even a successful one.
    call.on('cancelled', () => this.#close());
  }

  send(response: Uint8Array): boolean {
    if (this.#ended) return false;
    this.#queuedBytes += response.length;
    try {
      const taken = this.#call.write(asBuffer(response), () => this.#written(response.length));
      if (!taken || this.#queuedBytes >= this.#context.limits.watchQueueBytesMax) this.#blocked = true;
      return !this.#blocked;
    } catch (thrown) {
      this.fail(thrown);
      return false;
    }
  }

  fail(error: unknown): void {
    this.endWith(toCallerError(this.#context, error));
  }

  /** Ends all subscriptions and the stream with `error`, after everything that was already sent. */
  endWith(error: RollcallError): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#session.close();
    this.#record.end(error.code);
    this.#call.emit('error', callStatusOf(error));
    // Reads and drops the rest, so that the client's half of the stream can end.
    this.#call.resume();
  }

  #receive(bytes: Uint8Array): void {
    this.#context.countRequest?.('grpc', this.caller);
    if (this.#ended) return;
    try {
      this.#session.receive(bytes);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  #written(bytes: number): void {
    this.#queuedBytes -= bytes;
    if (!this.#blocked || this.#ended || this.#queuedBytes > 0 || this.#call.writableNeedDrain) return;
    this.#blocked = false;
    this.#session.drained();
  }

  #endInput(): void {
    this.#inputEnded = true;
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#ended || !this.#inputEnded || !this.#session.idle) return;
    this.#ended = true;
    this.#session.close();
    this.#record.end('OK');
    this.#call.end();
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (!this.#ended) {
      this.#ended = true;
      this.#session.close();
      this.#record.end(outcomeOf(this.#context, this.#call, undefined));
    }
    this.#onClosed();
  }
}
