import type { ServerWritableStream } from '@grpc/grpc-js';
import type { Caller } from '../../registry/api/types.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { CallContext } from './call-context.ts';
import { callerOfStream, openForCaller, outcomeOf, StreamRecord, toCallerError } from './call-context.ts';
import { asBuffer } from './method-table.ts';
import type { MethodName } from './observer.ts';
import type { OpenStreams } from './open-streams.ts';
import { callStatusOf } from './status-errors.ts';

/** Produces the responses to a request, each after the client has consumed the previous one. */
export type ResponseSource = (request: Buffer, caller: Caller, signal: AbortSignal) => AsyncIterable<Uint8Array>;

export interface ResponseStreamOptions {
  readonly name: MethodName;
  readonly onClosed: () => void;
  /** The stream is ended if the client reads nothing for this long. Default: no timeout. */
  readonly stallMsMax?: number;
}

/** A server-streaming call. */
export class ResponseStream {
  readonly caller: Caller;
  readonly #call: ServerWritableStream<Buffer, Buffer>;
  readonly #context: CallContext;
  readonly #options: ResponseStreamOptions;
  readonly #record: StreamRecord;
  readonly #stop = new AbortController();

  constructor(call: ServerWritableStream<Buffer, Buffer>, context: CallContext, options: ResponseStreamOptions) {
    this.#call = call;
    this.#context = context;
    this.#options = options;
    this.#record = new StreamRecord(context, options.name);
    this.caller = callerOfStream(context, call);
    context.countRequest?.('grpc', this.caller);
    // Emitted at the end of every call.
    call.on('cancelled', () => this.#close());
  }

  endWith(error: RollcallError): void {
    if (this.#stop.signal.aborted) return;
    this.#record.end(error.code);
    this.#call.emit('error', callStatusOf(error));
    this.#close();
  }

  /** Sends responses until they run out or the stream ends. Never rejects. */
  async run(responses: ResponseSource): Promise<void> {
    const { signal } = this.#stop;
    try {
      for await (const response of responses(this.#call.request, this.caller, signal)) {
        if (signal.aborted) return;
        await this.#sent(asBuffer(response));
      }
      if (signal.aborted) return;
      // The wire also reports the end of a call that has succeeded as cancelled.
      this.#record.end('OK');
      this.#call.end();
    } catch (thrown) {
      // The client has left while the stream waited.
      if (!signal.aborted) this.endWith(toCallerError(this.#context, thrown));
    }
  }

  /** Resolves when the client can accept more, or has disconnected. */
  #sent(bytes: Buffer): Promise<void> {
    const { stallMsMax } = this.#options;
    return new Promise((resolve) => {
      const end = (): void => {
        timer?.cancel();
        this.#stop.signal.removeEventListener('abort', end);
        resolve();
      };
      const stalled = (): void => {
        this.endWith(new RollcallError('DEADLINE', `the client read nothing for ${stallMsMax} ms; call again`));
      };
      const timer = stallMsMax === undefined ? undefined : this.#context.clock.setTimer(stallMsMax, stalled);
      this.#stop.signal.addEventListener('abort', end);
      this.#call.write(bytes, end);
    });
  }

  #close(): void {
    if (this.#stop.signal.aborted) return;
    this.#record.end(outcomeOf(this.#context, this.#call, undefined));
    this.#stop.abort();
    this.#options.onClosed();
  }
}

/** Creates the handler for a server-streaming method. */
export function serverStreamHandler(
  context: CallContext,
  open: OpenStreams<ResponseStream>,
  options: Omit<ResponseStreamOptions, 'onClosed'>,
  responses: ResponseSource,
): (call: ServerWritableStream<Buffer, Buffer>) => void {
  return (call) =>
    openForCaller(context, call, () => {
      const stream = new ResponseStream(call, context, { ...options, onClosed: () => open.remove(stream) });
      open.add(stream);
      void stream.run(responses);
    });
}
