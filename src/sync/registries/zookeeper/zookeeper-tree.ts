import { isUnusable, type SourceRecord, type Unusable } from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { unlessTagged } from './dubbo-records.ts';
import { type DubboRule, isConditional, parseRules, rulesPathOf, withRules } from './dubbo-rules.ts';
import type { Remote } from '../remote-http.ts';
import { SourceRecords } from '../source-records.ts';
import { type Layout, layoutOf } from './zookeeper-layouts.ts';
import { NodeError, nodeError, type ZooKeeperSession } from './zookeeper-session.ts';

type Reader = Pick<ZooKeeperSession, 'children' | 'data' | 'watch'>;

interface Child {
  readonly service: string;
  readonly name: string;
  readonly path: string;
}

/** The nodes of services and instances, each with a watch. */
export class ServiceTree {
  readonly base: string;
  readonly records = new SourceRecords();
  readonly #session: Reader;
  readonly #layout: Layout;
  readonly #remote: Remote;
  /** The names of the nodes of the instances, by service. */
  readonly #services = new Map<string, ReadonlySet<string>>();
  /** The rules of Dubbo applications, by path. */
  readonly #rules = new Map<string, { readonly service: string; readonly value: Promise<readonly DubboRule[]> }>();
  /** A rejected read sets no watch, so these paths are part of every read. */
  readonly #unreadable = new Set<string>();
  /** By path. */
  readonly #warnings = new Map<string, string>();

  constructor(session: Reader, remote: Remote) {
    this.#layout = layoutOf(remote.config);
    this.base = this.#layout.base;
    this.#session = session;
    this.#remote = remote;
  }

  get warnings(): readonly string[] {
    return [...this.#warnings.values()].sort();
  }

  /** Rereads these nodes and their new descendants. */
  async read(paths: readonly string[]): Promise<void> {
    const stale = new Set([...paths, ...this.#unreadable]);
    this.#unreadable.clear();
    const services = new Set<string>();
    for (const path of stale) {
      this.#warnings.delete(path);
      if (path === this.base) for (const name of await this.#newServices()) services.add(name);
      else services.add(this.#rules.get(path)?.service ?? path.slice(this.base.length + 1).split('/')[0] ?? '');
      this.#rules.delete(path);
    }
    const children = await mapConcurrently([...services], (service) => this.#readService(service, stale));
    await mapConcurrently(children.flat(), async (child) => {
      const record = await this.#readInstance(child);
      if (record === undefined) this.records.delete(child.path);
      else this.records.set(child.path, child.service, [record]);
    });
  }

  async #newServices(): Promise<readonly string[]> {
    const { base } = this;
    const names = await this.#session.children(base);
    if (names === undefined) this.#warnings.set(base, `ZooKeeper has no node ${base}; check \`scope\` and \`url\``);
    return (names ?? []).filter(
      (name) => !this.#layout.others.includes(name) && this.#remote.names.wants(name) && !this.#services.has(name),
    );
  }

  /** Resolves to the nodes to read. */
  async #readService(service: string, stale: ReadonlySet<string>): Promise<readonly Child[]> {
    const parent = `${this.base}/${service}${this.#layout.below}`;
    const before = this.#services.get(service) ?? new Set();
    const names = await this.#session.children(parent).catch(nodeError);
    if (names instanceof NodeError) this.records.set(parent, service, [this.#rejected(parent, '*', names)]);
    else this.records.delete(parent);
    const now = new Set(names instanceof NodeError ? [] : names);
    this.#services.set(service, now);
    for (const name of before) if (!now.has(name)) this.records.delete(`${parent}/${name}`);
    const children = [...now].map((name) => ({ service, name, path: `${parent}/${name}` }));
    return children.filter(({ name, path }) => !before.has(name) || stale.has(path) || stale.has(rulesPathOf(service)));
  }

  async #readInstance({ name, path, service }: Child): Promise<SourceRecord | undefined> {
    const data = this.#layout.readsData ? await this.#session.data(path).catch(nodeError) : '';
    if (data === undefined) return undefined;
    if (data instanceof NodeError) return this.#rejected(path, name, data);
    const record = unlessTagged(this.#layout.parse(name, data), this.#remote.config);
    if (isUnusable(record) || record.metadata?.['dubbo.endpoints'] === undefined) return record;
    const rulesPath = rulesPathOf(service);
    const rules = this.#rules.get(rulesPath) ?? { service, value: this.#readRules(rulesPath) };
    this.#rules.set(rulesPath, rules);
    return withRules(record, await rules.value);
  }

  async #readRules(path: string): Promise<readonly DubboRule[]> {
    try {
      const text = (await this.#session.watch(path)) ? await this.#session.data(path) : '';
      const rules = parseRules(text ?? '');
      if (rules?.some(isConditional) !== false)
        this.#warnings.set(path, `${path} has rules that the sync cannot apply; use \`kind: dubbo\``);
      return rules ?? [];
    } catch (error) {
      this.#warnings.set(path, nodeError(error).message);
      this.#unreadable.add(path);
      return [];
    }
  }

  #rejected(path: string, id: string, { message }: NodeError): Unusable {
    this.#unreadable.add(path);
    return { id, reason: message, isUnreadable: true };
  }
}
