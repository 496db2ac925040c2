import { EventEmitter } from 'node:events';
import type { ServerDuplexStream, ServerUnaryCall, sendUnaryData } from '@grpc/grpc-js';
import { type GrpcLimits, grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import { bytesService } from '../../../src/frontends/grpc/method-table.ts';
import { FrameReader, frameFlags, frameTypes } from '../../../src/frontends/grpc/wire/frames.ts';
import { encodeHeaders, HeaderDecoder } from '../../../src/frontends/grpc/wire/hpack.ts';
import type { WireSocket } from '../../../src/frontends/grpc/wire/frame-writer.ts';
import { WireServer } from '../../../src/frontends/grpc/wire/wire-server.ts';
import { ManualClock } from '../fakes/manual-clock.ts';

interface Written {
  readonly bytes: Uint8Array;
  readonly onWritten: (() => void) | undefined;
}

export interface SeenFrame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
  /** Set if this frame ends a header block. */
  readonly headers: Readonly<Record<string, string>> | undefined;
}

export type HeldCall = ServerDuplexStream<Buffer, Buffer>;

export function frameOf(type: number, flags: number, id: number, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const head = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, 0]);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, payload]);
}

export function wordOf(word: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(word);
  return bytes;
}

export const settingOf = (id: number, value: number): Buffer =>
  frameOf(frameTypes.settings, 0, 0, Buffer.concat([Buffer.of(0, id), wordOf(value)]));

export const messageOf = (body: Buffer): Buffer => Buffer.concat([Buffer.of(0), wordOf(body.length), body]);

export function blockOf(method: string, more: readonly (readonly [string, string])[] = []): Buffer {
  const fields = { ':method': 'POST', ':scheme': 'http', ':path': `/t/${method}`, 'content-type': 'application/grpc' };
  return encodeHeaders([...Object.entries(fields), ...more]);
}

export const openOf = (id: number, ...block: Parameters<typeof blockOf>): Buffer =>
  frameOf(frameTypes.headers, frameFlags.endHeaders, id, blockOf(...block));

/**
 * A `src/frontends/grpc/wire` server with one in-memory connection, on virtual time. `Echo` and `EchoAll` echo each
 * message; the test handles `Hold`.
 */
export class WirePeer extends EventEmitter implements WireSocket {
  readonly clock = new ManualClock();
  readonly server: WireServer;
  readonly frames: SeenFrame[] = [];
  readonly held: HeldCall[] = [];
  /** `calls` counts started handlers; `openCalls` counts those not yet notified that their call ended. */
  calls = 0;
  openCalls = 0;
  writes = 0;
  isPaused = false;
  isEnded = false;
  isDestroyed = false;
  /** If false, the server's output stays buffered in the socket. */
  #reads = true;
  #unread: Written[] = [];
  #block: Buffer[] = [];
  readonly #decoder = new HeaderDecoder();
  readonly #reader = new FrameReader((type, flags, id, payload) => {
    const isOfBlock = type === frameTypes.headers || type === frameTypes.continuation;
    if (isOfBlock) this.#block.push(payload);
    const isWhole = isOfBlock && (flags & frameFlags.endHeaders) !== 0;
    const fields = isWhole ? this.#decoder.decode(Buffer.concat(this.#block.splice(0)), Infinity) : undefined;
    const headers = fields && Object.fromEntries(fields.map(({ name, value }) => [name, value]));
    this.frames.push({ type, flags, id, payload, headers });
  });

  constructor(limits: Partial<GrpcLimits> = {}) {
    super();
    this.server = new WireServer({
      clock: this.clock,
      limits: { ...grpcLimits, ...limits },
      rejection: () => undefined,
    });
    const counted = <Call extends EventEmitter>(call: Call): Call => {
      this.calls += 1;
      this.openCalls += 1;
      return call.on('cancelled', () => (this.openCalls -= 1));
    };
    this.server.addService(bytesService('t', { Echo: 'unary', EchoAll: 'bidi', Hold: 'bidi' }), {
      Echo: (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>) => done(null, counted(call).request),
      EchoAll: (call: HeldCall) => {
        counted(call).on('data', (message: Buffer) => call.write(message) || call.pause());
        call.on('drain', () => call.resume()).on('end', () => call.end());
      },
      Hold: (call: HeldCall) => void this.held.push(counted(call)),
    });
    this.server.accept(this);
    this.emit('data', Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'));
  }

  get writableLength(): number {
    return this.#unread.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** The code of the server's GOAWAY; undefined: it has sent none. */
  get goAway(): number | undefined {
    return this.frames.findLast(({ type }) => type === frameTypes.goAway)?.payload.readUInt32BE(4);
  }

  set reads(reads: boolean) {
    this.#reads = reads;
    if (!reads || this.#unread.length === 0) return;
    for (const written of this.#unread.splice(0)) this.#take(written);
    this.emit('drain');
  }

  /** Delivers the parts in a single read. Resolves when the server is idle. */
  send(...parts: readonly Buffer[]): Promise<void> {
    if (!this.isDestroyed) this.emit('data', Buffer.concat(parts));
    return this.pass(0);
  }

  async pass(ms: number): Promise<void> {
    this.clock.advance(ms);
    // Each write may let handlers write more.
    for (let quiet = 0, seen = this.writes; quiet < 2; seen = this.writes) {
      await Promise.resolve();
      this.clock.advance(0);
      quiet = seen === this.writes ? quiet + 1 : 0;
    }
  }

  /** Returns the server's frames of one type on a stream. */
  of(type: number, id: number): readonly SeenFrame[] {
    return this.frames.filter((frame) => frame.type === type && frame.id === id);
  }

  dataOf(id: number): Buffer {
    return Buffer.concat(this.of(frameTypes.data, id).map(({ payload }) => payload));
  }

  /** `status N` or `reset N`; undefined: the stream is open. */
  endOf(id: number): string | undefined {
    const status = this.frames.find((frame) => frame.id === id && frame.headers?.['grpc-status'])?.headers;
    const [reset] = this.of(frameTypes.reset, id);
    return status ? `status ${status['grpc-status']}` : reset && `reset ${reset.payload.readUInt32BE(0)}`;
  }

  write(bytes: Uint8Array, onWritten?: () => void): void {
    if (this.isEnded || this.isDestroyed) throw new Error('the server has written after the end');
    this.writes += 1;
    if (this.#reads) this.#take({ bytes, onWritten });
    // No copy, as in a real socket.
    else this.#unread.push({ bytes, onWritten });
  }

  #take({ bytes, onWritten }: Written): void {
    this.#reader.read(Buffer.from(bytes));
    onWritten?.();
  }

  end(): void {
    this.isEnded = true;
  }

  destroy(): void {
    if (this.isDestroyed) return;
    this.isDestroyed = true;
    this.emit('close');
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }
}
