import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

export interface MockContainer {
  readonly labels: Readonly<Record<string, string>>;
  readonly status: string;
  readonly startedAt: string;
  readonly health?: string;
  readonly exposed: readonly string[];
  readonly stopSignal?: string;
  readonly stopTimeout?: number;
  readonly mode: string;
  /** The address in each network. */
  readonly networks: Readonly<Record<string, string>>;
  /** What Docker's DNS knows it by, in the field of older or newer engines. */
  readonly names?: { readonly Aliases: readonly string[] } | { readonly DNSNames: readonly string[] };
  /** The host's address and port for each binding of 80/tcp. */
  readonly published: readonly (readonly [string, number])[];
  /** The port or range that the user has asked for. Default: a random port. */
  readonly requested?: string;
}

/** The id of the container with this name, which has at most 12 characters. Its short id is the name, padded. */
export function idOf(name: string): string {
  return name.padEnd(64, '_');
}

/** A Docker engine on a Unix socket, until the test ends. */
export class MockDocker {
  readonly path = new Scratch().file('docker.sock');
  readonly url = `unix://${this.path}`;
  /** It rejects all other versions. */
  version = '1.41';
  hostName = 'Node.1';
  /** Paths that fail with a status, or get no response. */
  readonly faults = new Map<string, number | 'hangs'>();
  /** The paths of all requests, without the version. */
  readonly heard: string[] = [];
  readonly #containers = new Map<string, MockContainer>();
  readonly #streams = new Set<ServerResponse>();
  readonly #server = createServer(({ url = '' }, response) => this.#respond(url.replace(/\?.*/, ''), response));

  static async start(): Promise<MockDocker> {
    const docker = new MockDocker();
    await docker.listen();
    cleanUp(() => docker.stop());
    return docker;
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(this.path), 'listening');
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  /** Adds or changes a container, without an event. */
  set(name: string, fields: Partial<MockContainer> = {}): void {
    const before = this.#containers.get(idOf(name)) ?? {
      labels: { 'rollcall.service': 'web' },
      status: 'running',
      startedAt: '2026-01-01T00:00:00.5Z',
      exposed: ['80/tcp'],
      mode: 'shop_default',
      networks: { shop_default: '172.18.0.2' },
      published: [],
    };
    this.#containers.set(idOf(name), { ...before, ...fields });
  }

  delete(name: string): void {
    this.#containers.delete(idOf(name));
  }

  /** Sends an event in the form of API 1.52, which has no `status` and `id`. */
  emit(name: string, Action: string, attributes: Readonly<Record<string, string>> = {}): void {
    const ID = idOf(name);
    const event = Action.endsWith('connect')
      ? { Type: 'network', Action, Actor: { ID: 'network', Attributes: { container: ID, ...attributes } } }
      : {
          Type: 'container',
          Action,
          Actor: { ID, Attributes: { ...this.#containers.get(ID)?.labels, ...attributes } },
        };
    for (const stream of this.#streams) stream.write(`${JSON.stringify(event)}\n`);
  }

  cutStreams(): void {
    for (const stream of this.#streams) stream.destroy();
  }

  #respond(whole: string, response: ServerResponse): void {
    const path = whole.replace(`/v${this.version}/`, '/');
    const send = (status: number, body: unknown): void =>
      void response.writeHead(status, { 'api-version': this.version }).end(JSON.stringify(body));
    this.heard.push(path);
    const fault = this.faults.get(path);
    if (fault === 'hangs') return;
    if (fault !== undefined) return send(fault, { message: 'a fault' });
    if (whole === '/_ping') return send(200, 'OK');
    if (path === whole) return send(400, { message: `the minimum supported API version is ${this.version}` });
    if (path === '/info') return send(200, { Name: this.hostName, ID: this.path.slice(-18) });
    if (path === '/events') {
      this.#streams.add(response.once('close', () => this.#streams.delete(response)));
      return response.flushHeaders();
    }
    const all = [...this.#containers];
    if (path === '/containers/json') {
      const listed = all.filter(([, { labels, status }]) => 'rollcall.service' in labels && status !== 'exited');
      return send(
        200,
        listed.map(([Id]) => ({ Id })),
      );
    }
    const found = all.find(([id]) => id.startsWith(path.split('/')[2] ?? path));
    return found === undefined ? send(404, { message: 'No such container' }) : send(200, descriptionOf(...found));
  }
}

function descriptionOf(Id: string, container: MockContainer): object {
  const { exposed, health, labels, mode, networks, published, startedAt, status, stopSignal } = container;
  const bindings = published.map(([HostIp, port]) => ({ HostIp, HostPort: String(port) }));
  return {
    Id,
    Name: `/${Id.replace(/_+$/, '')}`,
    State: { Status: status, Running: status !== 'exited', StartedAt: startedAt, Health: health && { Status: health } },
    Config: {
      Labels: labels,
      ExposedPorts: Object.fromEntries(exposed.map((port) => [port, {}])),
      StopSignal: stopSignal,
      StopTimeout: container.stopTimeout,
    },
    HostConfig: { NetworkMode: mode, PortBindings: { '80/tcp': [{ HostIp: '', HostPort: container.requested }] } },
    NetworkSettings: {
      Networks: Object.fromEntries(
        Object.entries(networks).map(([name, IPAddress]) => [name, { IPAddress, ...container.names }]),
      ),
      Ports: { '80/tcp': bindings.length === 0 ? null : bindings },
    },
  };
}
