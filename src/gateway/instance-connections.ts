import { type ClientHttp2Session, type ClientHttp2Stream, connect as speakHttp2 } from 'node:http2';
import type { OutgoingHttpHeaders } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectSecurely, type ConnectionOptions } from 'node:tls';
import type { Clock } from '../base/clock.ts';
import type { PickedEndpoint } from '../client/resolve/resolver-types.ts';
import { formatHostPort } from '../daemon/config/config-fields.ts';
import { setConnectTimer } from './connected.ts';
import { confirmHost, hostOf, lookUpHost, shownAddress } from './container-addresses.ts';
import { http2Limits } from './listener/http2-server.ts';
import type { RemoteHop } from './remote-gateways.ts';

type Address = Pick<PickedEndpoint, 'address' | 'port'>;

/** The connections to the instances of one service, one for each instance and MutualTls. */
export class InstanceConnections {
  readonly #clock: Clock;
  readonly #byKey = new Map<string, InstanceConnection>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects if the instance cannot be reached: nothing was sent then. */
  async open(instance: PickedEndpoint, tls?: Pick<RemoteHop, 'ca'>): Promise<InstanceConnection> {
    const mutual = tls ? undefined : instance.mutual;
    const key = `${hostOf(instance)} ${instance.port} ${mutual?.serial ?? ''}`;
    const known = this.#byKey.get(key);
    if (known?.takesCalls === true) return known.ready;
    known?.leave();
    const made = new InstanceConnection(instance, this.#clock, mutual?.options ?? (tls && { ca: tls.ca }));
    this.#byKey.set(key, made);
    if (mutual !== undefined) this.#leaveAfter(mutual.retired, key, made);
    return made.ready;
  }

  /** Closes connections to all other instances once their calls finish. */
  keep(instances: readonly Address[]): void {
    const kept = new Set(instances.map(addressOf));
    for (const [key, connection] of this.#byKey) {
      if (kept.has(connection.address)) continue;
      connection.leave();
      this.#byKey.delete(key);
    }
  }

  /** Closes all connections, aborting calls in flight. */
  close(): void {
    for (const connection of this.#byKey.values()) connection.destroy();
  }

  #leaveAfter(retired: AbortSignal, key: string, connection: InstanceConnection): void {
    const leave = (): void => {
      if (this.#byKey.get(key) === connection) this.#byKey.delete(key);
      // Calls that wait for the connection start first.
      const later = (): unknown => this.#clock.nextTurn(() => connection.leave());
      connection.ready.then(later, () => undefined);
    };
    if (retired.aborted) return leave();
    retired.addEventListener('abort', leave);
    connection.onClose(() => {
      retired.removeEventListener('abort', leave);
      if (this.#byKey.get(key) === connection) this.#byKey.delete(key);
    });
  }
}

export class InstanceConnection {
  /** Resolves once connected. */
  readonly ready: Promise<this>;
  readonly address: string;
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  #calls = 0;

  /** @param tls Undefined: it is plaintext. */
  constructor(instance: PickedEndpoint, clock: Clock, tls?: ConnectionOptions) {
    this.address = addressOf(instance);
    const [host, { port }] = [hostOf(instance), instance];
    // An instance that is gone does not close its connection.
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: http2Limits.pingEveryMs };
    const socket = connect({ host, lookup: lookUpHost, port, noDelay: true, ...keepAlive });
    const name = isIP(host) === 0 ? { servername: host } : {};
    this.#socket = tls ? connectSecurely({ socket, host, ...name, ...tls, ALPNProtocols: ['h2'] }) : socket;
    const session = (this.#session = speakHttp2(`${tls ? 'https' : 'http'}://${this.address}`, {
      createConnection: () => this.#socket,
      maxHeaderListPairs: http2Limits.fieldsMax,
      settings: { enablePush: false, initialWindowSize: http2Limits.streamWindowBytes },
    }));
    const late = setConnectTimer(clock, session);
    this.ready = new Promise((resolve, reject) => {
      session.once('connect', () => {
        late.cancel();
        session.setLocalWindowSize(http2Limits.connectionWindowBytes);
        confirmHost(host, (error) => (error === null ? resolve(this) : session.destroy(error)));
      });
      session.on('error', reject).once('close', () => {
        late.cancel();
        reject(new Error('the connection was closed'));
      });
    });
    this.ready.catch(() => undefined);
  }

  /** The connection is open and below the instance's concurrent stream limit. */
  get takesCalls(): boolean {
    const { closed, destroyed, remoteSettings } = this.#session;
    return !closed && !destroyed && this.#calls < (remoteSettings.maxConcurrentStreams ?? Infinity);
  }

  /** The connection has ended, so its calls receive no more data. */
  get isLost(): boolean {
    const { closed, destroyed } = this.#session;
    // The session ends before its socket if the instance does not speak HTTP/2.
    return this.#socket.destroyed || (destroyed && !closed);
  }

  call(headers: OutgoingHttpHeaders): ClientHttp2Stream {
    const stream = this.#session.request({ ...headers, ':authority': this.address }, { endStream: false });
    this.#calls++;
    return stream.once('close', () => this.#calls--);
  }

  onClose(listener: () => void): void {
    this.#session.once('close', listener);
  }

  /** Closes it when its calls have ended. */
  leave(): void {
    if (!this.#session.destroyed) this.#session.close();
  }

  destroy(): void {
    this.#session.destroy();
  }
}

function addressOf({ address, port }: Address): string {
  return formatHostPort({ host: shownAddress(address), port });
}
