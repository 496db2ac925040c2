import { setMaxListeners } from 'node:events';
import { pause } from '../../client/connection/backoff.ts';
import type { SourceUpdate, Source } from '../connector.ts';
import { mapConcurrently } from '../map-concurrently.ts';
import { SourceRecords } from './source-records.ts';
import { type Remote, secretIn } from './remote-http.ts';
import type { Layout } from './zookeeper-layouts.ts';
import { ZooKeeperSession } from './zookeeper-session.ts';

/** Changes within this window are read together. */
const gatherMs = 100;
const pingEveryMs = 5_000;

/** ZooKeeper. The scope is the node above the services. */
export class ZooKeeperSource implements Source {
  readonly #remote: Remote;
  readonly #layout: Layout;

  constructor(remote: Remote, layout: Layout) {
    this.#remote = remote;
    this.#layout = layout;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const { clock, config } = this.#remote;
    const digest = config.user === '' ? undefined : `${config.user}:${await secretIn(config.passwordFile)}`;
    signal.throwIfAborted();
    const changed = new Set<string>();
    let woken = new AbortController();
    const onChanged = (path: string): void => {
      changed.add(path);
      woken.abort();
    };
    const session = new ZooKeeperSession({ url: config.url, digest, clock, onChanged });
    setMaxListeners(0, session.ended);
    session.ended.addEventListener('abort', () => woken.abort());
    const close = (): void => session.close();
    signal.addEventListener('abort', close);
    try {
      const tree = new ServiceTree(session, this.#layout, this.#remote);
      await tree.read([tree.base]);
      yield tree.records.list();
      for (;;) {
        woken = new AbortController();
        if (changed.size === 0 && !session.ended.aborted) await pause(clock, pingEveryMs, woken.signal);
        await pause(clock, gatherMs, session.ended);
        await session.ping();
        const paths = [...changed];
        changed.clear();
        await tree.read(paths);
        yield tree.records.events();
      }
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
  }
}

/** The nodes of services and instances, each with a watch. */
class ServiceTree {
  readonly base: string;
  readonly records = new SourceRecords();
  readonly #session: ZooKeeperSession;
  readonly #layout: Layout;
  readonly #remote: Remote;
  /** The names of the nodes of the instances, by service. */
  readonly #services = new Map<string, ReadonlySet<string>>();

  constructor(session: ZooKeeperSession, layout: Layout, remote: Remote) {
    this.base = remote.config.scope || layout.base;
    this.#session = session;
    this.#layout = layout;
    this.#remote = remote;
  }

  /** Rereads these nodes and their new descendants. */
  async read(paths: readonly string[]): Promise<void> {
    const stale = new Set(paths);
    const below = paths.filter((path) => path !== this.base).map((path) => path.slice(this.base.length + 1));
    const services = new Set(below.map((path) => path.split('/')[0] ?? ''));
    if (stale.has(this.base)) {
      for (const name of await this.#session.children(this.base)) {
        const isService = !this.#layout.others.includes(name) && this.#remote.names.wants(name);
        if (isService && !this.#services.has(name)) services.add(name);
      }
    }
    const nodes = await mapConcurrently([...services], (service) => this.#readService(service, stale));
    await mapConcurrently(nodes.flat(), async ({ node, path, service }) => {
      const data = this.#layout.readsData ? await this.#session.data(path) : '';
      if (data === undefined) this.records.delete(path);
      else this.records.set(path, service, [this.#layout.foundOf(node, data)]);
    });
  }

  /** Resolves with the nodes to read. */
  async #readService(service: string, stale: ReadonlySet<string>) {
    const parent = `${this.base}/${service}${this.#layout.below}`;
    const before = this.#services.get(service) ?? new Set();
    const now = new Set(await this.#session.children(parent));
    this.#services.set(service, now);
    for (const node of before) if (!now.has(node)) this.records.delete(`${parent}/${node}`);
    const nodes = [...now].map((node) => ({ service, node, path: `${parent}/${node}` }));
    return nodes.filter(({ node, path }) => !before.has(node) || stale.has(path));
  }
}
