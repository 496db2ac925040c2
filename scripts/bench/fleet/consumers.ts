import { Resolver } from 'node:dns/promises';
import { finished } from 'node:stream/promises';
import { type Dispatcher, Pool } from 'undici';
import { RollcallClient } from '../../../src/client/client.ts';
import { XdsClient } from '../../../test/kit/doubles/xds-client.ts';
import type { MemberPlan } from '../../../test/kit/cluster/member-plan.ts';
import { sleep } from '../../../test/kit/fixtures/waiting.ts';
import { Delays } from './delays.ts';
import { isDeployed, serviceName } from './instances.ts';
import { inLanes, nth, range, Tasks } from './tasks.ts';

/** The services that one program calls. */
const perProgram = 25;
export const critical = 'health/state/critical';
export const filteredServices = 'catalog/services?filter=team-0+in+ServiceTags';

/** The calling side of the fleet, spread over some members. */
export class Consumers {
  readonly tasks = new Tasks();
  readonly delays = new Delays();
  /** Responses to blocking queries and scrapes, and their size. */
  readonly received = { responses: 0, bytes: 0 };
  readonly #members: readonly MemberPlan[];
  readonly #pools: readonly Pool[];
  readonly #dns: readonly Resolver[];
  readonly #called: ReturnType<RollcallClient['resolver']>[] = [];
  readonly #reportsCalls: boolean;
  #turn = 0;

  constructor(members: readonly MemberPlan[], reportsCalls: boolean = false) {
    this.#reportsCalls = reportsCalls;
    this.#members = members;
    this.#pools = members.map(({ web }) => new Pool(`http://127.0.0.1:${web}`, { headersTimeout: 0, bodyTimeout: 0 }));
    this.#dns = members.map(({ dns }) => {
      const resolver = new Resolver({ timeout: 5_000, tries: 2 });
      resolver.setServers([`127.0.0.1:${dns}`]);
      return resolver;
    });
    this.tasks.onStop(() => Promise.all(this.#pools.map((pool) => pool.destroy())));
  }

  /** Starts the whole mix, and resolves when each consumer has its first answer. */
  async startAll(services: readonly number[]): Promise<void> {
    const { delays, tasks } = this;
    await inLanes(range(Math.ceil(services.length / perProgram)), 4, (program) =>
      this.#program(program, services.slice(program * perProgram, (program + 1) * perProgram)),
    );
    for (const watcher of range(10)) {
      await this.block(critical, (text) => delays.received(critical, `${watcher}`, (id) => text.includes(`"${id}"`)));
    }
    for (const path of ['catalog/services', filteredServices, 'catalog/nodes'])
      await this.block(path, undefined, 1_000);
    await this.block('health/state/any', undefined, 1_000);
    for (const path of ['/sd/prometheus', '/metrics/services']) await this.scrape(path, 15_000);
    tasks.loop(async () => this.#discard(await this.#get(0, '/api/v1/traffic/watch-services')), 1_000);
    tasks.every(services.length / 50, (turn) => this.#lookUp(turn, serviceName(nth(services, turn))));
    if (this.#reportsCalls) tasks.every(2 * services.length, (turn) => this.#call(turn));
  }

  /** Call it just before an instance is registered. */
  expectInstance(service: number, address: string): void {
    const name = serviceName(service);
    for (const consumer of ['Follow', 'Watch', 'xDS', 'health/service', 'DNS'])
      this.delays.expect(consumer, name, address);
    this.tasks.start(this.#poll(service, address));
  }

  expectFailure(id: string): void {
    for (const watcher of range(10)) this.delays.expect(critical, `${watcher}`, id);
  }

  /** Follows a path of Consul's API with blocking queries. */
  async block(path: string, onText?: (text: string) => void, pauseMs: number = 0): Promise<void> {
    const member = this.#turn++;
    let index = '0';
    const query = async (): Promise<void> => {
      const response = await this.#get(member, `/v1/${path}${path.includes('?') ? '&' : '?'}index=${index}`);
      if (onText === undefined) await this.#discard(response);
      else onText(await response.body.text());
      index = String(response.headers['x-consul-index']);
    };
    await query();
    this.tasks.loop(query, pauseMs);
  }

  async scrape(path: string, pauseMs: number): Promise<void> {
    const member = this.#turn++;
    const query = async (): Promise<void> => this.#discard(await this.#get(member, path));
    await query();
    this.tasks.loop(query, pauseMs);
  }

  async #program(program: number, services: readonly number[]): Promise<void> {
    const { delays, tasks } = this;
    const server = `127.0.0.1:${nth(this.#members, program).client}`;
    const client = new RollcallClient({ servers: [server], reportCalls: this.#reportsCalls });
    tasks.onStop(() => client.close());
    const follow = (name: string): Promise<unknown> => {
      const has = (wanted: string): boolean => resolver.endpoints.some(({ address }) => address === wanted);
      const resolver = client.resolver(name, { onChange: () => delays.received('Follow', name, has) });
      this.#called.push(resolver);
      return resolver.ready();
    };
    const watch = (service: string): Promise<unknown> => {
      const has = (wanted: string): boolean =>
        [...set.instances.values()].some(({ endpoints }) => endpoints[0]?.address === wanted);
      const set = client.watchSet({ service, onChange: () => delays.received('Watch', service, has) });
      return set.ready();
    };
    const block = (name: string): Promise<void> =>
      this.block(`health/service/${name}?passing`, (text) =>
        delays.received('health/service', name, (address) => text.includes(`"${address}"`)),
      );
    const deployed = services.filter(isDeployed).map(serviceName);
    const opened = [...services.map(serviceName).map(follow), ...deployed.map(watch), ...deployed.map(block)];
    await Promise.all([...opened, this.#proxy(server, deployed)]);
  }

  /** Only the report of a call reaches the members, so nothing is sent. */
  async #call(turn: number): Promise<void> {
    const resolver = nth(this.#called, turn);
    if (resolver.endpoints.length === 0) return;
    const { done } = resolver.pick();
    await sleep(turn % 37);
    done({ failed: false });
  }

  async #proxy(server: string, resourceNames: readonly string[]): Promise<void> {
    const client = new XdsClient(server);
    this.tasks.onStop(() => client.close());
    this.tasks.start(client.ended.then((error) => Promise.reject(error)));
    const next = async (): Promise<void> => {
      const { nonce, resources, version } = await client.next();
      for (const { clusterName = '', endpoints = [] } of resources()) {
        this.delays.received('xDS', clusterName, (address) => JSON.stringify(endpoints).includes(`"${address}"`));
      }
      client.send('ClusterLoadAssignment', { resourceNames, responseNonce: nonce, versionInfo: version });
    };
    client.send('ClusterLoadAssignment', { resourceNames });
    await next();
    this.tasks.loop(next);
  }

  /** Slows down, so that it does not add to an overload. */
  async #poll(service: number, address: string): Promise<void> {
    for (let pauseMs = 5; pauseMs < 10_000; pauseMs *= 1.3) {
      await sleep(pauseMs);
      if ((await this.#lookUp(service, serviceName(service))).includes(address)) return;
    }
  }

  async #lookUp(member: number, name: string): Promise<readonly string[]> {
    const addresses = await nth(this.#dns, member).resolve4(`${name}.service.consul`);
    this.delays.received('DNS', name, (address) => addresses.includes(address));
    return addresses;
  }

  async #get(member: number, path: string): Promise<Dispatcher.ResponseData> {
    const response = await nth(this.#pools, member).request({ method: 'GET', path });
    if (response.statusCode !== 200)
      throw new Error(`${path} got ${response.statusCode}: ${await response.body.text()}`);
    return response;
  }

  async #discard({ body }: Dispatcher.ResponseData): Promise<void> {
    let bytes = 0;
    await finished(body.on('data', (chunk: Buffer) => (bytes += chunk.length)));
    this.received.responses++;
    this.received.bytes += bytes;
  }
}
