import { type ServiceDefinition, status, type UntypedServiceImplementation } from '@grpc/grpc-js';
import { connectionIdOf } from '../../../registry/auth/connections.ts';
import { assert, must } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import type { StreamRejection } from '../../../core/transport/stream-guard.ts';
import type { Wire, WireOptions } from '../client-wire.ts';
import type { GrpcLimits } from '../limits.ts';
import { otherProtocolText } from '../preface.ts';
import { ResponseHeaders } from './response-headers.ts';
import { type CallOrigin, WireCall, type WireMethod } from './call.ts';
import { WireConnection } from './wire-connection.ts';
import { encodeHeaders } from './hpack.ts';
import type { WireSocket } from './frame-writer.ts';
import type { RequestHead } from './request-head.ts';
import type { Stream } from './stream.ts';
import { Turn } from './turn.ts';

const unitMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };
const timeoutForm = /^\d{1,8}[HMSmun]$/;
/** Maximum length of a path echoed in an error. */
const shownUnitsMax = 256;

const otherProtocolHeaders = encodeHeaders([
  [':status', '415'],
  ['content-type', 'text/plain; charset=utf-8'],
]);

const acceptedEncoding = encodeHeaders([['grpc-accept-encoding', 'identity']]);

/** A server for gRPC on sockets, without the objects that Node's HTTP/2 makes for each stream. */
export class WireServer implements Wire {
  readonly #clock: Clock;
  readonly #limits: GrpcLimits;
  readonly #rejection: WireOptions['rejection'];
  readonly #turn: Turn;
  readonly #responseHeaders: ResponseHeaders;
  /** By path. */
  readonly #methods = new Map<string, WireMethod>();
  readonly #connections = new Set<WireConnection>();
  readonly #byPeer = new Map<string, WireConnection>();
  #isDraining = false;

  constructor({ clock, limits, rejection }: WireOptions) {
    this.#clock = clock;
    this.#limits = limits;
    this.#rejection = rejection;
    this.#turn = new Turn(clock);
    this.#responseHeaders = new ResponseHeaders(clock);
  }

  addService(service: ServiceDefinition, implementation: UntypedServiceImplementation): void {
    for (const [name, definition] of Object.entries(service)) {
      assert(!this.#methods.has(definition.path), () => `two methods have the path ${definition.path}`);
      const handle = must(implementation[name] ?? implementation[definition.originalName ?? name], definition.path);
      this.#methods.set(definition.path, { definition, handle: handle as unknown as WireMethod['handle'] });
    }
  }

  accept(socket: WireSocket): void {
    const { remoteAddress, remotePort } = socket;
    const peer = remoteAddress === undefined ? 'unknown' : `${remoteAddress}:${remotePort}`;
    const origin = {
      limits: this.#limits,
      responseHeaders: this.#responseHeaders,
      peer,
      connectionId: connectionIdOf(socket),
    };
    const connection: WireConnection = new WireConnection({
      socket,
      clock: this.#clock,
      turn: this.#turn,
      limits: this.#limits,
      onStream: (stream, head) => this.#open(stream, head, origin),
      onClosed: () => {
        this.#connections.delete(connection);
        if (this.#byPeer.get(peer) === connection) this.#byPeer.delete(peer);
      },
    });
    this.#connections.add(connection);
    this.#byPeer.set(peer, connection);
    if (this.#isDraining) connection.drain();
  }

  drain(): void {
    this.#isDraining = true;
    for (const connection of this.#connections) connection.drain();
  }

  drainPeer(peer: string): void {
    this.#byPeer.get(peer)?.drain();
  }

  /** The owner of the sockets destroys them. */
  close(): void {
    this.#connections.clear();
    this.#byPeer.clear();
  }

  #open(stream: Stream, head: RequestHead | undefined, origin: CallOrigin): void {
    if (head === undefined) {
      const message = `the metadata has more than ${this.#limits.headerListBytesMax} bytes; send less`;
      return this.#reject(stream, { code: status.RESOURCE_EXHAUSTED, message });
    }
    if (!head.contentType.startsWith('application/grpc')) return rejectOtherProtocol(stream);
    const { authorization, encoding = 'identity', path, timeout } = head;
    const rejection = this.#rejection(path, origin.connectionId, authorization !== undefined);
    if (rejection !== undefined) return this.#reject(stream, rejection);
    // Compression would allow decompression bombs, and requests are small anyway.
    if (encoding !== 'identity') {
      return this.#reject(stream, { code: status.UNIMPLEMENTED, message: 'compressed requests are not supported' });
    }
    const method = this.#methods.get(path);
    if (method === undefined) {
      const message = `The server does not implement the method ${path.slice(0, shownUnitsMax)}`;
      return this.#reject(stream, { code: status.UNIMPLEMENTED, message });
    }
    let deadlineMs = Infinity;
    if (timeout !== undefined) {
      if (!timeoutForm.test(timeout)) {
        return this.#reject(stream, { code: status.INTERNAL, message: 'grpc-timeout is not 1 to 8 digits and a unit' });
      }
      const ms = Math.floor(Number.parseInt(timeout, 10) * (unitMs[timeout.slice(-1)] as number));
      deadlineMs = this.#clock.wallMs() + ms;
      stream.deadlineMs = stream.openedMs + ms;
    }
    stream.listener = new WireCall(stream, head, method, origin, deadlineMs);
  }

  #reject(stream: Stream, { code, message }: StreamRejection): void {
    stream.finish(Buffer.concat([this.#responseHeaders.trailers({ code, details: message }, true), acceptedEncoding]));
  }
}

/** Responds only after the whole request: curl and browsers treat an earlier end as an error. */
function rejectOtherProtocol(stream: Stream): void {
  const readable = (): void => {
    stream.skip();
    if (!stream.hasEnded) return;
    stream.listener = undefined;
    stream.sendHeaders(otherProtocolHeaders);
    stream.sendBytes(Buffer.from(otherProtocolText), undefined);
    stream.finish();
  };
  stream.listener = { readable, closed: () => undefined, expired: () => undefined };
}
