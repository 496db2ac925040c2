import type { Socket } from 'node:net';
import { type Client, createClient, Exception } from 'node-zookeeper-client';
import type { Clock } from '../../base/clock.ts';
import { serversIn } from '../config.ts';
import { SyncError } from '../connector.ts';
import { remoteHttpLimits } from './remote-http.ts';

export interface SessionOptions {
  /** host:port of the servers, with commas. */
  readonly url: string;
  /** `user:password`; undefined: none. */
  readonly digest: string | undefined;
  readonly clock: Clock;
  /** A node that was read has changed, or its children have. ZooKeeper says so once for each read. */
  readonly onChanged: (path: string) => void;
}

type Done<Result> = (error: Error | Exception | null, result: Result) => void;

/**
 * One ZooKeeper connection. It ends at the first failure; the caller then rereads everything instead of relying on
 * watches to survive a reconnect.
 */
export class ZooKeeperSession {
  readonly #options: SessionOptions;
  readonly #client: Client;
  readonly #ended = new AbortController();
  /** A shared callback, so that the library registers it only once per node. */
  readonly #watcher = ({ path }: { readonly path: string }): void => this.#options.onChanged(path);

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#client = createClient(serversIn(options.url).join(), { sessionTimeout: remoteHttpLimits.silentMsMax });
    if (options.digest !== undefined) this.#client.addAuthInfo('digest', Buffer.from(options.digest));
    for (const event of ['disconnected', 'expired', 'authenticationFailed']) {
      this.#client.once(event, () => this.#fail(`has ended the connection (${event})`));
    }
    this.#client.connect();
  }

  /** Aborted with a SyncError when the connection has failed. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** None if there is no such node. Its creation then counts as a change. */
  async children(path: string): Promise<readonly string[]> {
    const found = await this.#ask<string[]>((done) => this.#client.getChildren(path, this.#watcher, done));
    if (found !== undefined) return found;
    const stat = await this.#ask<unknown>((done) => this.#client.exists(path, this.#watcher, done));
    return stat === undefined ? [] : this.children(path);
  }

  /** Undefined: there is no such node. */
  data(path: string): Promise<string | undefined> {
    return this.#ask<string>((done) =>
      this.#client.getData(path, this.#watcher, (error, data: Buffer | undefined) =>
        done(error, data?.toString() ?? ''),
      ),
    );
  }

  /** The library does not detect a dead connection. */
  async ping(): Promise<void> {
    await this.#ask<unknown>((done) => this.#client.exists('/', done));
  }

  close(): void {
    const isConnected = this.#client.getState().name === 'SYNC_CONNECTED' && !this.ended.aborted;
    this.#fail('was closed');
    this.#client.close();
    if (isConnected) return;
    // The library would wait for the server to confirm, or connect again and again.
    const { connectionManager } = this.#client as unknown as {
      readonly connectionManager: { socket?: Socket; findNextServer: () => void; onSocketConnected: () => void };
    };
    connectionManager.findNextServer = () => undefined;
    connectionManager.onSocketConnected = () => connectionManager.socket?.destroy();
    connectionManager.socket?.destroy();
  }

  /** Undefined: there is no such node. */
  #ask<Result>(send: (done: Done<Result | null>) => void): Promise<Result | undefined> {
    const { signal } = this.#ended;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const timer = this.#options.clock.setTimer(remoteHttpLimits.silentMsMax, () => this.#fail('does not answer'));
      const end = (): void => {
        timer.cancel();
        signal.removeEventListener('abort', end);
        if (signal.aborted) reject(signal.reason as Error);
      };
      signal.addEventListener('abort', end);
      send((error, result) => {
        const isMissing = error !== null && 'code' in error && error.code === Exception.NO_NODE;
        if (error && !isMissing) this.#fail(`has refused a read: ${String(error)}`);
        end();
        resolve(isMissing ? undefined : (result ?? undefined));
      });
    });
  }

  #fail(what: string): void {
    this.#ended.abort(new SyncError(`ZooKeeper at ${this.#options.url} ${what}`));
  }
}
