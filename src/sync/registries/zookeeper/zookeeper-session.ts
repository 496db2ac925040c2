import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { posix } from 'node:path';
import { type ACL, type Client, createClient, Exception } from 'node-zookeeper-client';
import { ensembleIn } from '../../config.ts';
import { SyncError } from '../../connector.ts';
import { secretIn } from '../connection.ts';
import { type Remote, remoteHttpLimits } from '../remote-http.ts';

/** ZooKeeper rejected a request for one node. The session goes on. */
export class NodeError extends SyncError {}

/** For `catch`: returns an error about one node, and rethrows any other. */
export function nodeError(error: unknown): NodeError {
  if (error instanceof NodeError) return error;
  throw error;
}

const quotaExceeded = -125;
const nodeProblems: ReadonlyMap<number, string> = new Map([
  [Exception.NO_AUTH, 'NO_AUTH; check its ACL, and `user`'],
  [Exception.INVALID_ACL, "INVALID_ACL; check its parent's ACL"],
  [Exception.BAD_ARGUMENTS, 'it is not a valid path'],
  [Exception.NOT_EMPTY, 'it has children'],
  [Exception.NO_CHILDREN_FOR_EPHEMERALS, 'its parent is ephemeral'],
  [quotaExceeded, 'its quota is used up'],
]);

// On an error code that it does not know, such as an exceeded quota, the library throws in a socket event and crashes
// the process.
const factory = Exception as unknown as { create: (code: number, path?: string) => Error };
const createKnown = factory.create;
factory.create = (code, path) => {
  try {
    return createKnown(code, path);
  } catch {
    return Object.assign(new Error(`code ${code}`), { code });
  }
};

/** The private part of the library's client. */
interface Internals {
  readonly connectionManager: {
    servers: readonly ({ readonly host: string } | undefined)[];
    socket?: Socket;
    findNextServer: () => void;
    onSocketConnected: () => void;
  };
}

type Done<Result> = (error: Error | Exception | null, result: Result) => void;

/**
 * One ZooKeeper connection. It ends at the first failure; the caller then rereads everything instead of relying on
 * watches to survive a reconnect.
 */
export class ZooKeeperSession {
  readonly #remote: Remote;
  readonly #client: Client;
  readonly #chroot: string;
  readonly #ended = new AbortController();
  /** A shared callback, so that the library registers it only once per node. */
  readonly #watcher: ((event: { readonly path: string }) => void) | undefined;

  private constructor(remote: Remote, digest: string | undefined, onChanged?: (path: string) => void) {
    const { chroot, servers } = ensembleIn(remote.config.url);
    this.#remote = remote;
    this.#chroot = chroot;
    this.#watcher = onChanged && (({ path }) => onChanged(path.slice(chroot.length)));
    setMaxListeners(0, this.ended);
    this.#client = createClient(servers.map((_, i) => i).join(), { sessionTimeout: remoteHttpLimits.silentMsMax });
    // The library cannot parse IPv6 addresses, so it shuffles their indexes.
    const { connectionManager } = this.#client as unknown as Internals;
    connectionManager.servers = connectionManager.servers.map((each) => servers[Number(each?.host)]);
    if (digest !== undefined) this.#client.addAuthInfo('digest', Buffer.from(digest));
    for (const event of ['disconnected', 'expired', 'authenticationFailed']) {
      this.#client.once(event, () => this.#fail(`has ended the connection (${event})`));
    }
    this.#client.connect();
  }

  /**
   * @param signal Closes the session.
   * @param onChanged A node that was read has changed, or its children have. ZooKeeper says so once for each read.
   */
  static async open(
    remote: Remote,
    signal: AbortSignal,
    onChanged?: (path: string) => void,
  ): Promise<ZooKeeperSession> {
    const { passwordFile, user } = remote.config;
    const digest = user === '' ? undefined : `${user}:${await secretIn(passwordFile)}`;
    signal.throwIfAborted();
    const session = new ZooKeeperSession(remote, digest, onChanged);
    const close = (): void => session.close();
    signal.addEventListener('abort', close);
    session.ended.addEventListener('abort', () => signal.removeEventListener('abort', close));
    return session;
  }

  /** Aborted with a SyncError when the connection has failed. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Undefined: there is no such node. Its creation then counts as a change. */
  async children(path: string): Promise<readonly string[] | undefined> {
    const watcher = this.#watcher;
    const found = await this.#request<string[]>('list', path, (at, done) =>
      watcher ? this.#client.getChildren(at, watcher, done) : this.#client.getChildren(at, done),
    );
    return found ?? ((await this.watch(path)) ? this.children(path) : undefined);
  }

  /** Undefined: there is no such node. */
  data(path: string): Promise<string | undefined> {
    return this.#request<string>('read', path, (at, done) => {
      const decode: Done<Buffer | undefined> = (error, data) => done(error, data?.toString() ?? '');
      if (this.#watcher) this.#client.getData(at, this.#watcher, decode);
      else this.#client.getData(at, decode);
    });
  }

  /** Watches a node, even a missing one. Resolves to true if it exists, in a session with watches. */
  async watch(path: string): Promise<boolean> {
    const watcher = this.#watcher;
    const stat = watcher && (await this.#request('read', path, (at, done) => this.#client.exists(at, watcher, done)));
    return stat !== undefined;
  }

  /** Creates or changes a persistent node. */
  async put(path: string, text: string): Promise<void> {
    const data = Buffer.from(text);
    const stat = await this.#request('change', path, (at, done) => this.#client.setData(at, data, done));
    if (stat !== undefined || (await this.#create(path, data))) return;
    throw new SyncError(`ZooKeeper changed while ${this.#chroot}${path} was created`);
  }

  async remove(path: string): Promise<void> {
    await this.#request('remove', path, (at, done) => this.#client.remove(at, (error) => done(error, null)));
  }

  /** The library does not detect a dead connection. */
  async ping(): Promise<void> {
    await this.#request('read', '/', (at, done) => this.#client.exists(at, done)).catch(nodeError);
  }

  close(): void {
    if (this.ended.aborted) return;
    if (this.#client.getState().name !== 'SYNC_CONNECTED') return this.#fail('was closed');
    this.#ended.abort(new SyncError('the session with ZooKeeper was closed'));
    this.#client.close();
  }

  #disconnect(): void {
    this.#client.close();
    // The library would wait for the server to confirm, or connect again and again.
    const { connectionManager } = this.#client as unknown as Internals;
    connectionManager.findNextServer = () => undefined;
    connectionManager.onSocketConnected = () => connectionManager.socket?.destroy();
    connectionManager.socket?.destroy();
  }

  /** Also creates missing parents. Each node gets its parent's ACL, since ZooKeeper's default lets everybody write. */
  async #create(path: string, data: Buffer): Promise<boolean> {
    if (path === '/') throw new SyncError(`ZooKeeper has no node ${this.#chroot}; create it, or correct \`url\``);
    const parent = posix.dirname(path);
    const readAcl = (): Promise<ACL[] | undefined> =>
      this.#request('read', parent, (at, done) => this.#client.getACL(at, done));
    const acl = (await readAcl()) ?? (await this.#create(parent, Buffer.alloc(0)).then(readAcl));
    if (acl === undefined) return false;
    if (acl.some(({ id }) => id.scheme === 'digest' && id.id.endsWith(':x'))) {
      throw new NodeError(`ZooKeeper hides the ACL of ${this.#chroot}${parent}; give \`user\` all permissions there`);
    }
    return (await this.#request('create', path, (at, done) => this.#client.create(at, data, acl, done))) !== undefined;
  }

  /** Undefined: the node is missing, or for a creation, it exists. */
  #request<Result>(
    verb: string,
    path: string,
    send: (path: string, done: Done<Result | null>) => void,
  ): Promise<Result | undefined> {
    const at = path === '/' ? this.#chroot || path : `${this.#chroot}${path}`;
    const { signal } = this.#ended;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const timer = this.#remote.clock.setTimer(remoteHttpLimits.silentMsMax, () => this.#fail('does not answer'));
      const end = (): void => {
        timer.cancel();
        signal.removeEventListener('abort', end);
        if (signal.aborted) reject(signal.reason as Error);
      };
      signal.addEventListener('abort', end);
      send(at, (error, result) => {
        const code = error && 'code' in error ? error.code : Exception.OK;
        const problem = nodeProblems.get(code);
        const isExpected = problem !== undefined || code === Exception.NO_NODE || code === Exception.NODE_EXISTS;
        if (error && !isExpected) this.#fail(`cannot ${verb} ${at}: ${String(error)}`);
        end();
        if (problem === undefined) resolve(error ? undefined : (result ?? undefined));
        else reject(new NodeError(`ZooKeeper does not let the sync ${verb} ${at}: ${problem}`));
      });
    });
  }

  #fail(what: string): void {
    if (this.ended.aborted) return;
    this.#ended.abort(new SyncError(`ZooKeeper at ${this.#remote.config.url} ${what}`));
    // Deferred, because the library starts to reconnect after its event handler returns.
    queueMicrotask(() => this.#disconnect());
  }
}
