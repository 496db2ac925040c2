import { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { ServiceCounts } from '../../../../src/registry/api/registry/service-counts.ts';
import { ViewCache } from '../../../../src/registry/api/views/view-cache.ts';
import { anonymous } from '../../../../src/registry/auth/identity.ts';
import { must } from '../../../../src/base/assert.ts';
import type { Clock } from '../../../../src/base/clock.ts';
import { ConsulFrontEnd } from '../../../../src/frontends/consul/consul-front-end.ts';
import type { SimProcess, ServedMember } from '../cluster/sim-member.ts';
import type { Links } from '../world/links.ts';
import type { World } from '../world/world-clock.ts';
import type { Interval } from './types.ts';

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly body: string;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface Exchange {
  readonly response: HttpResponse | 'timeout' | 'connection reset';
  /** When the member worked on the request. */
  readonly served: Interval | undefined;
}

interface Server {
  readonly clock: Clock;
  readonly front: () => ConsulFrontEnd;
  /** One function for each open connection. */
  readonly resets: Set<() => void>;
}

/** All clients count as one node, as behind a load balancer, so that they compete for the same registrations. */
const remoteAddress = '192.0.2.1';

/** Carries requests over the simulated links to the real `ConsulFrontEnd` of each member. */
export class MemoryHttp {
  readonly #world: World;
  readonly #links: Links;
  readonly #servers = new Map<string, Server>();

  constructor(world: World, links: Links) {
    this.#world = world;
    this.#links = links;
  }

  serve(life: SimProcess, services: ServedMember): void {
    // As in a real member, the first request creates the front end.
    let front: ConsulFrontEnd | undefined;
    this.#servers.set(life.member, {
      clock: life.clock,
      front: () => (front ??= frontOf(life, services)),
      resets: new Set(),
    });
  }

  close(member: string): void {
    for (const reset of this.#servers.get(member)?.resets ?? []) reset();
    this.#servers.delete(member);
  }

  /** The members that accept a connection from this host. */
  reachableFrom(host: string): readonly string[] {
    return [...this.#servers.keys()].filter((member) => !this.#links.isCut(host, member));
  }

  /** Rejects only if the front end throws. */
  send(host: string, member: string, request: HttpRequest, timeoutMs: number): Promise<Exchange> {
    const { clock, front, resets } = must(this.#servers.get(member), `the server of ${member}`);
    const world = this.#world;
    return new Promise((resolve, reject) => {
      let startMs: number | undefined;
      let endMs: number | undefined;
      const finish = (response: Exchange['response']): void => {
        if (!resets.delete(reset)) return;
        timeout.cancel();
        clock.nextTurn(() => socket.emit('close'));
        endMs ??= world.monotonicMs();
        resolve({ response, served: startMs === undefined ? undefined : { startMs, endMs } });
      };
      const reset = (): void => finish('connection reset');
      const socket = Object.assign(new EventEmitter(), { remoteAddress, destroy: reset });
      const timeout = world.setTimer(timeoutMs, () => finish('timeout'));
      const handle = async (): Promise<void> => {
        startMs = world.monotonicMs();
        const response = await responseOf(front(), request, socket);
        endMs = world.monotonicMs();
        this.#transmit(member, host, () => finish(response));
      };
      resets.add(reset);
      // The member's clock holds the request while its process is paused.
      this.#transmit(host, member, () => clock.nextTurn(() => void handle().catch(reject)));
    });
  }

  #transmit(from: string, to: string, arrive: () => void): void {
    if (!this.#links.isCut(from, to)) this.#world.at(this.#world.monotonicMs() + this.#links.delayMs(from, to), arrive);
  }
}

function frontOf(life: SimProcess, services: ServedMember): ConsulFrontEnd {
  const parts = { access: services.access.rules, clock: life.clock, replica: must(life.replica, 'the replica') };
  return new ConsulFrontEnd({
    ...services,
    ...parts,
    counts: new ServiceCounts(parts),
    views: new ViewCache(parts),
    datacenter: 'dc1',
    version: 'simulated',
    callerOf: () => Promise.resolve({ actor: anonymous, origin: `${remoteAddress}:1` }),
  });
}

async function responseOf(front: ConsulFrontEnd, request: HttpRequest, socket: EventEmitter): Promise<HttpResponse> {
  const { method, url } = request;
  // A real stream uses `process.nextTick`, which the simulator does not control.
  const message = { method, url, headers: {}, socket, iterator: () => [Buffer.from(request.body)] };
  const { body, headers = {}, status } = await front.respond(message as unknown as IncomingMessage);
  if (typeof body === 'string' || body instanceof Uint8Array)
    return { status, headers, body: Buffer.from(body).toString() };
  let text = '';
  for await (const chunk of body) text += chunk;
  return { status, headers, body: text };
}
