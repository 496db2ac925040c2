import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIPv6, type Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import { pause } from '../client/connection/backoff.ts';
import { IdentityError } from '../identity-keeper/identity-directory.ts';
import { isLoopback } from '../base/net/loopback.ts';
import { relayLimits } from './limits.ts';
import { type ConnectionOptions, RelayConnections } from './relay-connections.ts';
import { type SourceOf, sourcesFor, sourceWarning } from './source-address.ts';
import { listeners } from './listeners.ts';

export interface RelayOptions extends Omit<ConnectionOptions, 'onProgram' | 'program'> {
  /** The endpoint. If this machine lacks its address, as behind NAT, the relay listens on all of its own. */
  readonly host: string;
  readonly port: number;
  /** Where the program listens on loopback. */
  readonly programPort: number;
  /** Connects from the program's own address, so that every caller looks local. */
  readonly isFromLoopback: boolean;
  /** Gets another address at which the program accepts connections. Before the relay listens, it may throw. */
  readonly onExamined: (exposedHost: string | undefined, isListening: boolean) => void;
  /** Why the relay must accept nobody; '': it may. */
  readonly obstacle: () => string;
  readonly warn: (message: string) => void;
}

const backlog = 4_096;
const bothAddressesMs = 3 * relayLimits.probeMs;

/** Stands in front of one port of a program. It listens only while the program does, so that it hides no fault. */
export class Relay {
  readonly connections: RelayConnections;
  readonly #options: RelayOptions;
  readonly #stopped = new AbortController();
  #server: Server | undefined;
  #programHost = '127.0.0.1';
  #sourceOf: SourceOf = (reached) => reached;
  readonly #warnings = new Set<string>();
  #acceptedMs = Number.NEGATIVE_INFINITY;
  /** When it has first listened. */
  #listenedMs: number | undefined;
  #examinedMs = Number.NEGATIVE_INFINITY;
  #obstacle = '';

  constructor(options: RelayOptions) {
    this.#options = options;
    this.connections = new RelayConnections({
      ...options,
      program: (reached) => ({
        host: this.#programHost,
        port: options.programPort,
        localAddress: this.#source(reached),
      }),
      onProgram: (accepts) => (accepts ? (this.#acceptedMs = options.clock.monotonicMs()) : this.suspend()),
    });
  }

  get isListening(): boolean {
    return this.#server !== undefined;
  }

  get programPort(): number {
    return this.#options.programPort;
  }

  get programHost(): string {
    return this.#programHost;
  }

  /** Resolves after `stop`. @throws IdentityError if it cannot listen. */
  async run(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      await this.#look();
      await pause(clock, this.isListening ? relayLimits.probeMs : relayLimits.probeClosedMs, signal);
    }
    this.suspend();
  }

  /** Stops listening until the program accepts a connection again. Open connections stay. */
  suspend(): void {
    this.#server?.close();
    this.#server = undefined;
  }

  stop(): void {
    this.#stopped.abort();
    this.suspend();
  }

  async #look(): Promise<void> {
    const { clock, obstacle, programPort, warn } = this.#options;
    const before = this.#obstacle;
    this.#obstacle = obstacle();
    if (this.#obstacle !== '' && this.#obstacle !== before) warn(`the relay accepts no connection: ${this.#obstacle}`);
    if (this.#obstacle !== '') return this.suspend();
    if (this.isListening && clock.monotonicMs() - this.#examinedMs >= relayLimits.examineMs) await this.#examine();
    const preferred = isIPv6(this.#options.host) ? '::1' : '127.0.0.1';
    // A program may open its two loopback addresses one after the other, and only this one allows the safe source.
    // Whatever listens there much later is another program.
    const isNew = this.isListening && clock.monotonicMs() - (this.#listenedMs ?? 0) < bothAddressesMs;
    if (isNew && this.#programHost !== preferred && (await isAccepting(preferred, programPort)))
      await this.#useHost(preferred);
    if (this.isListening && clock.monotonicMs() - this.#acceptedMs < relayLimits.probeMs) return;
    if (this.isListening && (await isListed(programPort))) return;
    const hosts = this.#listenedMs === undefined ? [preferred, '127.0.0.1', '::1'] : [this.#programHost];
    const host = await loopbackHostOf(programPort, hosts);
    if (host === undefined) return this.suspend();
    if (!this.isListening) await this.#useHost(host);
    if (this.isListening || this.#stopped.signal.aborted) return;
    await this.#examine();
    this.#server = await this.#listen(this.#options.host)
      .catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'EADDRNOTAVAIL' || error.syscall === 'getaddrinfo') return this.#listen(undefined);
        throw error;
      })
      .catch(({ code }: NodeJS.ErrnoException) => {
        const { host: own, port } = this.#options;
        const hint =
          code === 'EACCES'
            ? 'choose a port from 1024'
            : 'give the endpoint and the program different ports, and stop what else listens there';
        throw new IdentityError(`the relay cannot listen on ${own}:${port} (${code})`, hint);
      });
    this.#listenedMs ??= clock.monotonicMs();
    const { address } = this.#server.address() as AddressInfo;
    // This warns before the first caller arrives.
    if (address !== '::' && address !== '0.0.0.0') this.#source(address);
  }

  async #useHost(host: string): Promise<void> {
    [this.#sourceOf, this.#programHost] = [await sourcesFor(host), host];
  }

  #source(reached: string): string {
    if (this.#options.isFromLoopback) return this.#programHost;
    const source = this.#sourceOf(reached);
    const warning = sourceWarning(reached, source);
    if (warning !== undefined && this.#warnings.size < this.#warnings.add(warning).size) this.#options.warn(warning);
    return source;
  }

  async #examine(): Promise<void> {
    const { clock, onExamined, programPort } = this.#options;
    const [isListening, own] = [this.isListening, this.#server?.address() as AddressInfo | undefined];
    this.#examinedMs = clock.monotonicMs();
    onExamined(await exposedHostOf(programPort, own?.port === programPort ? own.address : undefined), isListening);
  }

  async #listen(host: string | undefined): Promise<Server> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.connections.take(socket));
    await once(server.listen({ host, port: this.#options.port, backlog }), 'listening');
    // Such as a lack of file descriptors, which ends no open connection.
    return server.on('error', ({ message }) => this.#options.onLimit(message));
  }
}

const timeoutMs = 2_000;

/** Whether the system lists a listener for loopback. Unlike a connection, that neither fills a log nor a queue. */
async function isListed(port: number): Promise<boolean> {
  return (await listeners()).some((each) => each.port === port && each.scope !== 'other');
}

async function isAccepting(host: string, port: number): Promise<boolean> {
  return (await attempt(host, port)) === 'accepted';
}

/** The first of these addresses at which the program accepts connections; undefined: at none. */
async function loopbackHostOf(port: number, hosts: readonly string[]): Promise<string | undefined> {
  for (const host of new Set(hosts)) if ((await attempt(host, port)) !== 'refused') return host;
  return undefined;
}

/**
 * Another address of this machine at which the port accepts connections, so that callers could pass the relay.
 *
 * @param own Where the relay listens on that port.
 */
async function exposedHostOf(port: number, own?: string): Promise<string | undefined> {
  const hosts = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ address }) => !isLoopback(address) && address !== own)
      .map(({ address, scopeid }) => (scopeid ? `${address}%${name}` : address)),
  );
  const results = await Promise.all(hosts.map((host) => attempt(host, port)));
  return hosts[results.indexOf('accepted')];
}

/** A program whose queue of connections is full is silent, and still listens. */
function attempt(host: string, port: number): Promise<'accepted' | 'refused' | 'silent'> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: timeoutMs });
    const end = (result: 'accepted' | 'refused' | 'silent'): void => {
      socket.destroy();
      resolve(result);
    };
    // On Linux, a connection to a closed local port may get that port as its own, and reach itself.
    socket.once('connect', () => end(socket.localPort === port ? 'refused' : 'accepted'));
    socket.once('timeout', () => end('silent'));
    socket.once('error', ({ code }: NodeJS.ErrnoException) => end(code === 'EMFILE' ? 'silent' : 'refused'));
  });
}
