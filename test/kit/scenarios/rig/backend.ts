import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingHttpHeaders } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer, type Socket } from 'node:net';
import { SeededRandom } from '../../../../src/base/random.ts';

const random = new SeededRandom(1);
const fraction = (): number => random.below('latency', 2 ** 32) / 2 ** 32;

/** An HTTP status, no response, or a broken connection after the request has arrived. */
export type Behavior = 200 | 500 | 503 | 'hang' | 'reset';

/** Log-normal, with the median `ms`. With a `tail` of 1, one call in a hundred takes ten times as long. */
export interface Latency {
  readonly ms: number;
  readonly tail: number;
}

export interface Arrival {
  readonly backend: string;
  readonly isServed: boolean;
}

export const checkPath = '/health';
const grpcStatuses = { 500: 13, 503: 14 } as const;
/** A framed HealthCheckResponse with the status SERVING. */
const serving = Buffer.of(0, 0, 0, 0, 2, 0x08, 0x01);

/** Serves HTTP/1.1 and gRPC on one port, and reports each call that arrives. */
export class Backend {
  calls: Behavior = 200;
  /** The percentage of the calls that get the behavior of `calls`, evenly spaced. The others succeed. */
  percent = 100;
  checks: Behavior = 200;
  latency: Latency | undefined;
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly #report: (headers: IncomingHttpHeaders, arrival: Arrival) => void;
  #duePercent = 0;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #http2 = createHttp2Server().on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) =>
    this.#serveGrpc(stream, headers),
  );
  // Closing idle connections would race with callers that reuse them.
  readonly #http = createHttpServer({ keepAliveTimeout: 0 }, (request, response) => {
    const behavior = request.url === checkPath ? this.checks : this.#arrive(request.headers);
    this.#delay(() => {
      if (behavior === 'reset') request.socket.destroy();
      else if (behavior !== 'hang') response.writeHead(behavior).end(this.name);
    });
  });

  constructor(
    name: string,
    address: string,
    port: number,
    report: (headers: IncomingHttpHeaders, arrival: Arrival) => void,
  ) {
    this.name = name;
    this.address = address;
    this.port = port;
    this.#report = report;
  }

  async listen(address: string = this.address): Promise<void> {
    if (!this.#server.listening) await once(this.#server.listen(this.port, address), 'listening');
  }

  /** Closes the port and all connections, as the death of a process does. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
    socket.once('data', (first: Buffer) => {
      socket.pause().unshift(first);
      if (first.toString('latin1', 0, 3) === 'PRI') this.#http2.emit('connection', socket);
      else this.#http.emit('connection', socket.resume());
    });
  }

  #arrive(headers: IncomingHttpHeaders): Behavior {
    this.#duePercent = (this.#duePercent % 100) + this.percent;
    const behavior = this.#duePercent >= 100 ? this.calls : 200;
    this.#report(headers, { backend: this.name, isServed: behavior === 200 });
    return behavior;
  }

  #delay(respond: () => void): void {
    if (this.latency === undefined) return respond();
    const normal = Math.sqrt(-2 * Math.log(1 - fraction())) * Math.cos(2 * Math.PI * fraction());
    setTimeout(respond, this.latency.ms * Math.exp(this.latency.tail * normal)).unref();
  }

  #serveGrpc(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    stream.on('error', () => undefined).resume();
    const behavior = this.#arrive(headers);
    this.#delay(() => this.#respondGrpc(stream, behavior));
  }

  #respondGrpc(stream: ServerHttp2Stream, behavior: Behavior): void {
    if (behavior === 'hang' || stream.closed || stream.destroyed) return;
    const head = { 'content-type': 'application/grpc' };
    if (behavior === 'reset') stream.session?.destroy();
    else if (behavior !== 200) stream.respond({ 'grpc-status': grpcStatuses[behavior], ...head }, { endStream: true });
    else {
      stream.respond(head, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 })).end(serving);
    }
  }
}
