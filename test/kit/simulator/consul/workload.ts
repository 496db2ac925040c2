import { Draw } from '../clients/draw.ts';
import type { World } from '../world/world-clock.ts';
import { decodeResponse, encodeRequest } from './http-codec.ts';
import type { MemoryHttp } from './memory-http.ts';
import { folderScenarios, healthRequest, listRequest, monitorLock, serviceScenarios } from './scenarios.ts';
import type { ConsulCall, ConsulRequest, ConsulResponse } from './types.ts';

export interface ConsulWorkloadOptions {
  readonly seed: number;
  readonly world: World;
  readonly http: MemoryHttp;
  readonly hosts: readonly string[];
  /** One for each action. An action draws only from the seed and its ordinal. */
  readonly ordinals: readonly number[];
  readonly durationMs: number;
  /** When faults begin. Clients are busiest then. */
  readonly momentsMs: readonly number[];
  readonly onCall: (call: ConsulCall) => void;
  readonly onError: (error: unknown) => void;
}

/** A `lock` is a folder that only one action uses. */
const scenarios = { folder: folderScenarios, service: serviceScenarios, lock: [monitorLock] };

interface Target {
  readonly kind: keyof typeof scenarios;
  readonly name: string;
  readonly sessions: string[];
  unknownWrites: number;
}

/** Each write with an unknown outcome multiplies the possible orders, so clients then move to a new target. */
const unknownWritesMax = 4;
/** Without blocking queries. It keeps an outage from piling up concurrent writes. */
const requestsPerMemberMax = 5;
const timeoutMs = 20_000;

/** Clients of Consul's API. They compete for one folder of keys and one service at a time. */
export class ConsulWorkload {
  readonly #options: ConsulWorkloadOptions;
  readonly #targets: Target[] = [];
  /** By member. */
  readonly #openRequests = new Map<string, number>();
  #running = 0;
  #lastValue = 0;

  constructor(options: ConsulWorkloadOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  start(): void {
    const { durationMs, momentsMs, ordinals, seed, world } = this.#options;
    for (const ordinal of ordinals) {
      const draw = new Draw(seed, ordinal);
      const isAtFault = momentsMs.length > 0 && draw.chance(0.25);
      const atMs = isAtFault ? draw.pick(momentsMs) + draw.within(-20, 10) : draw.below(durationMs);
      world.at(Math.max(0, atMs), () => this.#track(this.#act(draw)));
    }
  }

  /** Reads every target once the cluster has recovered, to reveal writes that were lost or applied late. */
  readAll(): void {
    this.#track(this.#readAll(new Draw(this.#options.seed, 0)));
  }

  async #readAll(draw: Draw): Promise<void> {
    for (const target of this.#targets) {
      const response = await this.#call('probe', target, target.kind === 'service' ? healthRequest : listRequest, draw);
      if (response === undefined) throw new Error(`${target.name} cannot be read after all faults have ended`);
    }
  }

  #track(action: Promise<void>): void {
    this.#running++;
    action.then(() => this.#running--, this.#options.onError);
  }

  #act(draw: Draw): Promise<void> {
    const host = draw.pick(this.#options.hosts);
    const target = this.#currentTarget(draw.weighted({ folder: 66, service: 29, lock: 5 }) ?? 'folder');
    return draw.pick(scenarios[target.kind])({
      draw,
      call: (request) => this.#call(host, target, request, draw),
      sleep: (ms) => new Promise((resolve) => void this.#options.world.setTimer(ms, resolve)),
      uniqueValue: () => ++this.#lastValue,
      sessions: target.sessions,
    });
  }

  #currentTarget(kind: Target['kind']): Target {
    const last = this.#targets.findLast((target) => target.kind === kind);
    if (kind !== 'lock' && last !== undefined && last.unknownWrites < unknownWritesMax) return last;
    const target = { kind, name: `${kind}-${this.#targets.length}`, sessions: [], unknownWrites: 0 };
    this.#targets.push(target);
    return target;
  }

  async #call(client: string, target: Target, request: ConsulRequest, draw: Draw): Promise<ConsulResponse | undefined> {
    const { http, onCall, world } = this.#options;
    const openAt = (id: string): number => this.#openRequests.get(id) ?? 0;
    const members = http.reachableFrom(client).filter((id) => openAt(id) < requestsPerMemberMax);
    const encoded = encodeRequest(target.name, request);
    const isWrite = encoded.method !== 'GET';
    if (members.length === 0 || (isWrite && target.unknownWrites >= unknownWritesMax)) return undefined;
    const member = draw.pick(members);
    const waitMs = 'mode' in request ? (request.blocking?.waitMs ?? 0) : 0;
    const startMs = world.monotonicMs();
    if (waitMs === 0) this.#openRequests.set(member, openAt(member) + 1);
    const { response: received, served } = await http.send(client, member, encoded, waitMs + timeoutMs);
    if (waitMs === 0) this.#openRequests.set(member, openAt(member) - 1);
    const isLost = typeof received === 'string';
    const response = isLost ? undefined : decodeResponse(request, received);
    const error = isLost ? received : response === undefined ? `${received.status} ${received.body}` : '';
    if (isWrite && response === undefined) target.unknownWrites++;
    onCall({
      client,
      member,
      target: target.name,
      request,
      response,
      error,
      served,
      startMs,
      endMs: world.monotonicMs(),
    });
    return response;
  }
}
