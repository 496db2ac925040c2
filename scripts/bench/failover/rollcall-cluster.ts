import type { LoadStore } from '../../../test/kit/load/load-store.ts';
import type { Cluster } from '../../../test/kit/cluster/cluster.ts';
import { RegistryStore } from '../../../test/kit/load/registry-store.ts';
import { SessionStore } from '../../../test/kit/load/session-store.ts';
import type { Leader, MeasuredCluster } from './measured-cluster.ts';

/** Our own members, from `dist/`. */
export class RollcallCluster implements MeasuredCluster {
  readonly name = 'Rollcall';
  readonly addresses: ReadonlyMap<string, string>;
  readonly #cluster: Cluster;
  readonly #hasSessions: boolean;

  /** @param hasSessions Each client writes through a session of the client library, not by single calls. */
  constructor(cluster: Cluster, hasSessions: boolean) {
    this.#cluster = cluster;
    this.#hasSessions = hasSessions;
    this.addresses = new Map(cluster.members.map(({ id, client }) => [id, `127.0.0.1:${client}`]));
  }

  startAll(): void {
    this.#cluster.startAll();
  }

  start(id: string): void {
    this.#cluster.start(id);
  }

  pidOf(id: string): number | undefined {
    return this.#cluster.pidOf(id);
  }

  async kill(id: string, signal: NodeJS.Signals): Promise<void> {
    await this.#cluster.kill(id, signal);
  }

  signal(id: string, signal: NodeJS.Signals): void {
    this.#cluster.signal(id, signal);
  }

  async whole(timeoutMs: number): Promise<Leader> {
    const { leaderId, term } = await this.#cluster.ready(timeoutMs);
    return { id: leaderId, term: Number(term) };
  }

  async settled(timeoutMs: number): Promise<void> {
    await this.#cluster.converged(timeoutMs);
  }

  store(): LoadStore {
    return this.#hasSessions ? new SessionStore('gap', this.#cluster.clientAddresses) : new RegistryStore('gap');
  }

  stop(): Promise<void> {
    return this.#cluster.stop();
  }
}
