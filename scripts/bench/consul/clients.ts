import { setTimeout as pause } from 'node:timers/promises';
import { Pool } from 'undici';
import { quantile } from '../cluster/member-figures.ts';
import { until } from '../../../test/kit/fixtures/waiting.ts';

interface Answered {
  readonly index: string;
  readonly atMs: number;
}

/** Time allowed for new queries to reach the servers. */
const settleMs = 1_500;

/** Simulates Consul clients of three servers. */
export class Clients {
  readonly #pools: readonly Pool[];

  /** @param connections The number of connections per server. */
  constructor(urls: readonly string[], connections: number) {
    const options = { connections, pipelining: 1, headersTimeout: 0, bodyTimeout: 0 };
    this.#pools = urls.map((url) => new Pool(url, options));
  }

  async close(): Promise<void> {
    await Promise.all(this.#pools.map((pool) => pool.destroy()));
  }

  /** Registers `count` instances, `lanes` at a time. Returns registrations per second. */
  register(service: string, count: number, lanes: number): Promise<number> {
    return this.#rate(count, lanes, (i) => this.#put(service, i, 'a'));
  }

  /** Queries the healthy instances of a service. Returns responses per second. */
  read(service: string, count: number, lanes: number): Promise<number> {
    return this.#rate(count, lanes, async (i) => {
      await this.#ask(`/v1/health/service/${service}?passing`, i);
    });
  }

  /**
   * Starts blocking queries, spread evenly over `services`, then changes one service at a time.
   *
   * @returns The latency from a change to its first and last response, and how many unrelated queries woke.
   */
  async wake(services: readonly string[], queries: number, changes: number) {
    const answered: Answered[][] = services.map(() => []);
    let isOver = false;
    let waiting = 0;
    const follow = async (place: number, server: number): Promise<void> => {
      const path = `/v1/health/service/${services[place]}?passing&wait=600s`;
      let { index } = await this.#ask(path, server);
      for (;;) {
        try {
          waiting += 1;
          const response = await this.#ask(`${path}&index=${index}`, server);
          waiting -= 1;
          ({ index } = response);
          answered[place]?.push(response);
        } catch (error) {
          if (isOver) return;
          throw error;
        }
      }
    };
    const following = Array.from({ length: queries }, (_, i) => follow(i % services.length, i));
    const [firsts, lasts]: [number[], number[]] = [[], []];
    let others = 0;
    for (let round = 0; round < changes; round++) {
      const place = round % services.length;
      const expected = Math.floor((queries + services.length - 1 - place) / services.length);
      await until(() => waiting === queries, 'all queries to wait');
      await pause(settleMs);
      for (const each of answered) each.length = 0;
      const sinceMs = performance.now();
      await this.#put(services[place] ?? '', 0, `round ${round}`);
      await until(() => (answered[place]?.length ?? 0) >= expected, 'all queries to see the change');
      const times = (answered[place] ?? []).map(({ atMs }) => atMs - sinceMs);
      firsts.push(Math.min(...times));
      lasts.push(Math.max(...times));
      await pause(settleMs);
      others += answered.reduce((sum, each, i) => (i === place ? sum : sum + each.length), 0);
    }
    isOver = true;
    await this.close();
    await Promise.all(following);
    return { firstMs: quantile(firsts, 0.5), lastMs: quantile(lasts, 0.5), others };
  }

  async #rate(count: number, lanes: number, call: (i: number) => Promise<void>): Promise<number> {
    let next = 0;
    const lane = async (): Promise<void> => {
      while (next < count) await call(next++);
    };
    const sinceMs = performance.now();
    await Promise.all(Array.from({ length: lanes }, lane));
    return (count * 1_000) / (performance.now() - sinceMs);
  }

  async #put(service: string, i: number, tag: string): Promise<void> {
    const check = { TTL: '3600s', Status: 'passing' };
    const instance = {
      Name: service,
      ID: `${service}-${i}`,
      Address: '127.0.0.1',
      Port: 1 + i,
      Tags: [tag],
      Check: check,
    };
    // Each instance always registers through the same agent, as a program uses its local one.
    const pool = this.#pools[i % this.#pools.length];
    const response = await pool?.request({
      method: 'PUT',
      path: '/v1/agent/service/register',
      body: JSON.stringify(instance),
    });
    const text = await response?.body.text();
    if (response?.statusCode !== 200) throw new Error(`a registration got ${String(response?.statusCode)}: ${text}`);
  }

  async #ask(path: string, server: number): Promise<Answered> {
    const pool = this.#pools[server % this.#pools.length];
    if (pool === undefined) throw new Error('no server');
    const { body, headers, statusCode } = await pool.request({ method: 'GET', path });
    const text = await body.text();
    if (statusCode !== 200) throw new Error(`${path} got ${statusCode}: ${text}`);
    return { index: String(headers['x-consul-index']), atMs: performance.now() };
  }
}
