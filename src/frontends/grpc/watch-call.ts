import type { ServerDuplexStream } from '@grpc/grpc-js';
import { parseWatch } from '../../registry/api/registry/parse-reads.ts';
import type { Caller, RegistryApi, WatchSession } from '../../registry/api/types.ts';
import { unreachable } from '../../base/assert.ts';
import type { RollcallError } from '../../base/errors.ts';
import type { WatchSink } from '../../core/watch/types.ts';
import type { CallContext } from './call-context.ts';
import { callerOfStream, outcomeOf, StreamRecord, toCallerError } from './call-context.ts';
import { asBuffer } from './method-table.ts';
import { callStatusOf } from './status-errors.ts';

/**
 * One Watch stream. Counts unsent bytes: above `watchQueueBytesMax`, or if the wire itself is full, `send` returns
 * false, and the session keeps only the keys of further changes until everything was sent. If the client closes its
 * side, its watches continue, and the stream ends with the last of them.
 */
export class WatchCall implements WatchSink {
  readonly caller: Caller;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #context: CallContext;
  readonly #record: StreamRecord;
  readonly #session: WatchSession;
  readonly #onClosed: () => void;
  #queuedBytes = 0;
  /** True from a `send` that returned false until `drained`. */
  #blocked = false;
  #inputEnded = false;
  #ended = false;
  #closed = false;

  constructor(
    call: ServerDuplexStream<Buffer, Buffer>,
    registry: RegistryApi,
    context: CallContext,
    onClosed: () => void,
  ) {
    this.#call = call;
    this.#context = context;
    this.#record = new StreamRecord(context, 'Watch');
    this.#onClosed = onClosed;
    this.caller = callerOfStream(context, call);
    this.#session = registry.openWatch(this, this.caller);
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
      this.endWith(toCallerError(this.#context, thrown));
      return false;
    }
  }

  /** Ends all watches and the stream with `error`, after everything that was already sent. */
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
    if (this.#ended) return;
    try {
      const command = parseWatch(bytes);
      switch (command.kind) {
        case 'create':
          this.#session.create(command.request);
          break;
        case 'cancel':
          this.#session.cancel(command.watchId);
          break;
        case 'ack':
          this.#session.ack(command.watchId, command.revision);
          break;
        default:
          unreachable(command);
      }
    } catch (thrown) {
      this.endWith(toCallerError(this.#context, thrown));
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
