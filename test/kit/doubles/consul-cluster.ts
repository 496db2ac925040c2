import { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { ServiceCounts } from '../../../src/registry/api/registry/service-counts.ts';
import { ViewCache } from '../../../src/registry/api/views/view-cache.ts';
import { must } from '../../../src/base/assert.ts';
import type { Clock } from '../../../src/base/clock.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { hashOfToken } from '../../../src/domain/security/token-text.ts';
import { ConsulFrontEnd, type ConsulOptions } from '../../../src/frontends/consul/consul-front-end.ts';
import type { ProbeResult, ProbeTarget } from '../../../src/registry/health/probe.ts';
import type { Page } from '../../../src/daemon/http/routes.ts';
import { addressRules } from '../../../src/server/address-rules.ts';
import { composeServices, type MemberServices } from '../../../src/server/member-services.ts';
import {
  type AccessCommand,
  encodeAccessCommand,
  type Rule,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { MemoryCluster, type MemoryClusterOptions } from './memory-cluster.ts';

export interface ConsulClusterOptions
  extends Pick<ConsulOptions, 'retainedBytesMax' | 'trustedProxies' | 'waitingMax'>,
    Pick<MemoryClusterOptions, 'memory'> {
  readonly level?: number;
  /** The size of the view cache, by member. */
  readonly viewBytesMax?: Readonly<Record<string, number>>;
  /** Time that passes for the front end whenever it reads the clock, so that its time slices end. */
  readonly msPerStep?: number;
}

export interface RequestOptions {
  /** Default: the first follower. */
  readonly at?: string;
  /** The name of a token; '' for none. Default: an administrator. */
  readonly as?: string;
  readonly from?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly socket?: FakeSocket;
}

export interface ConsulResponse {
  readonly status: number;
  readonly text: string;
  readonly index: string;
}

export class FakeSocket extends EventEmitter {
  destroyed = false;

  destroy(): void {
    this.destroyed = true;
    this.emit('close');
  }
}

/** Three members in memory, each with its use cases and Consul's front end. */
export class ConsulCluster extends MemoryCluster {
  readonly services = new Map<string, MemberServices>();
  readonly probes: ProbeTarget[] = [];
  readonly closedPorts = new Set<number>();
  /** The result of probes, by port. */
  readonly results = new Map<number, number>();
  /** Overrides them, for example for one member. */
  probeResult: (target: ProbeTarget, member: string) => Promise<ProbeResult> | undefined = () => undefined;
  firstLeader = '';
  follower = '';
  readonly #fronts = new Map<string, ConsulFrontEnd>();

  private constructor(options: ConsulClusterOptions) {
    super({
      ...(options.memory && { memory: options.memory }),
      levels: { min: 1, max: options.level ?? supportedLevels.max },
      leaderTasks: (parts, id) => this.#compose(id, options).health.leaderTasks(parts),
    });
  }

  static async started(options: ConsulClusterOptions = {}): Promise<ConsulCluster> {
    const cluster = new ConsulCluster(options);
    await cluster.startAll();
    cluster.firstLeader = await cluster.leader();
    cluster.follower = cluster.firstLeader === 'a' ? 'b' : 'a';
    for (const { id } of cluster.members) await cluster.call('GET kv/ready', undefined, { at: id });
    return cluster;
  }

  /** Starts a request, such as `GET kv/a`, and resolves before its body is read. */
  open(line: string, body?: unknown, options: RequestOptions = {}): Promise<Page> {
    const { as = 'root', at = this.follower, from = '10.0.0.1', socket = new FakeSocket() } = options;
    const [method, path] = line.split(' ');
    const request = {
      method,
      url: `/v1/${path}`,
      headers: { 'x-consul-token': as, ...options.headers },
      socket: Object.assign(socket, { remoteAddress: from }),
      iterator: () => [Buffer.from(typeof body === 'string' ? body : (JSON.stringify(body) ?? ''))],
    };
    return must(this.#fronts.get(at), 'a front end').respond(request as unknown as IncomingMessage);
  }

  /** Starts a request without running the cluster. */
  async send(line: string, body?: unknown, options?: RequestOptions): Promise<ConsulResponse> {
    const page = await this.open(line, body, options);
    return { status: page.status, text: await textOf(page), index: page.headers?.['X-Consul-Index'] ?? '' };
  }

  call(line: string, body?: unknown, options?: RequestOptions): Promise<ConsulResponse> {
    return this.outcome(this.send(line, body, options), 30_000);
  }

  async json(path: string, options?: RequestOptions): Promise<unknown> {
    return JSON.parse((await this.call(`GET ${path}`, undefined, options)).text);
  }

  /** Cuts all links of a member, and returns a function that heals them. */
  isolate(id: string): () => void {
    const links = this.members.flatMap((other) => [[id, other.id] as const, [other.id, id] as const]);
    for (const link of links) this.network.cut(...link);
    return () => links.forEach((link) => this.network.heal(...link));
  }

  /** Gives each name a token and a role with rules such as `read key default/db`, and enforces them. */
  async enforce(roles: Readonly<Record<string, readonly string[]>>): Promise<void> {
    for (const [name, lines] of Object.entries(roles)) {
      const rules = lines.map((line) => line.split(' ')).map(([verb, kind, of]) => ({ verbs: [verb], kind, name: of }));
      await this.changeAccess({
        kind: 'put-token',
        name,
        hash: hashOfToken(name),
        createdMs: 0,
        createdBy: '',
        expiresMs: 0,
      });
      await this.changeAccess({ kind: 'put-role', name, rules: rules as Rule[], identities: [`token:${name}`] });
    }
    await this.changeAccess({ kind: 'enforce', enforcement: 'on' });
  }

  async changeAccess(change: AccessCommand): Promise<void> {
    const command = encodeAccessCommand(change);
    await this.outcome(this.execute(this.follower, { kind: 'change-table', table: 'access', command }));
    await this.hashes();
  }

  #compose(id: string, { msPerStep = 0, viewBytesMax, ...limits }: ConsulClusterOptions): MemberServices {
    const replica = this.replica(id);
    const clock = must(this.member(id).clock, 'a clock');
    const probe = (target: ProbeTarget): Promise<ProbeResult> => {
      this.probes.push(target);
      const failure = this.results.get(target.port) ?? Number(this.closedPorts.has(target.port));
      return this.probeResult(target, id) ?? Promise.resolve({ failure });
    };
    const services = composeServices({
      version: 'test',
      replica,
      clock,
      random: this.random,
      peerAddress: `${id}:1`,
      clientAddress: `${id}:2`,
      limits: { callsInFlightMax: 2_048, watchesPerConnectionMax: 10, watchBacklogBytesMax: 1 << 22 },
      health: { probe, listeners: () => [] },
      addresses: addressRules({ allowsLoopback: true, networks: [] }),
      administrators: ['root'],
      onFatal: (error) => this.member(id).fatal.push(error),
    });
    const access = services.access.rules;
    const front = new ConsulFrontEnd({
      ...services,
      ...limits,
      access,
      replica,
      clock: steppingClock(clock, msPerStep),
      counts: new ServiceCounts({ replica, access, clock }),
      views: new ViewCache({ replica, access, clock, bytesMax: viewBytesMax?.[id] }),
      datacenter: 'dc1',
      version: 'test',
      callerOf: async ({ socket }, token = '') => ({
        origin: `${socket.remoteAddress}:1`,
        ...(['', 'root'].includes(token) ? { actor: token || 'anonymous' } : access.ofToken(token)),
      }),
    });
    this.services.set(id, services);
    this.#fronts.set(id, front);
    return services;
  }
}

export async function textOf({ body }: Page): Promise<string> {
  if (typeof body === 'string' || body instanceof Uint8Array) return Buffer.from(body).toString();
  let text = '';
  for await (const chunk of body) text += chunk;
  return text;
}

/** An operation of a transaction. */
export function kv(Verb: string, Key: string, value: string = ''): object {
  return { KV: { Verb, Key, Value: Buffer.from(value).toString('base64') } };
}

function steppingClock(clock: Clock, msPerStep: number): Clock {
  let addedMs = 0;
  return {
    monotonicMs: () => clock.monotonicMs() + (addedMs += msPerStep),
    wallMs: () => clock.wallMs(),
    setTimer: (ms, callback) => clock.setTimer(ms, callback),
    nextTurn: (callback) => clock.setTimer(5, callback),
  };
}
