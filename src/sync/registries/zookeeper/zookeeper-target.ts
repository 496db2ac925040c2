import {
  changeEach,
  type Copy,
  type Original,
  type RejectedCopy,
  type Target,
  type Unusable,
} from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { dubboParametersIn, dubboTagKey } from './dubbo-records.ts';
import { idPrefixOf, markedCopy, markedId, whileCallable } from '../exported-copies.ts';
import type { Remote } from '../remote-http.ts';
import { Spellings } from '../spellings.ts';
import { type InstanceNode, type Layout, layoutOf } from './zookeeper-layouts.ts';
import { NodeError, nodeError, ZooKeeperSession } from './zookeeper-session.ts';

/** Writes persistent nodes. Ephemeral ones would end with the sync's session. */
export class ZooKeeperTarget implements Target {
  readonly drainDelayMs: number;
  readonly #remote: Remote;
  readonly #spellings: Spellings;
  readonly #layout: Layout;
  #session: ZooKeeperSession | undefined;
  /**
   * Copies by path. They are assumed to exist while their service is unreadable, so that removal is still attempted.
   */
  #known = new Map<string, Copy>();

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#spellings = new Spellings(remote);
    this.#layout = layoutOf(remote.config);
    this.drainDelayMs = this.#layout.drainDelayMs;
  }

  get warnings(): readonly string[] {
    return this.#spellings.warnings;
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const session = await this.#connect(signal);
    const { base, readsData } = this.#layout;
    const unreadable = new Set<string>();
    const services = (await session.children(base)) ?? [];
    const nodes = await mapConcurrently(services, async (service) => {
      const names = (await session.children(this.#parentOf(service)).catch(nodeError)) ?? [];
      if (!(names instanceof NodeError))
        return names.filter((name) => this.#isOwn(name)).map((name) => ({ service, name }));
      unreadable.add(service);
      return [];
    });
    const found = await mapConcurrently(nodes.flat(), async ({ name, service }) => {
      const data = readsData ? await session.data(`${this.#parentOf(service)}/${name}`).catch(nodeError) : '';
      return data === undefined ? [] : [this.#copyOf(service, { name, data: data instanceof NodeError ? '' : data })];
    });
    const copies = [...found.flat(), ...[...this.#known.values()].filter(({ service }) => unreadable.has(service))];
    this.#known = new Map(copies.map((copy) => [this.#pathOf(copy), copy]));
    this.#spellings.listed(services);
    return copies;
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    this.#spellings.exported(service);
    const isValid = !/^\.{0,2}$|[/\p{Cc}]/u.test(service) && !this.#layout.others.includes(service);
    const node = isValid
      ? this.#layout.nodeOf(this.#remote, service, original)
      : { reason: 'a service cannot have this name in ZooKeeper; use `rename`' };
    if ('reason' in node) return { ...node, id: markedId(this.#remote, original) };
    return whileCallable(original, this.#copyOf(service, node));
  }

  async write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const session = await this.#connect(signal);
    const put = async (copy: Copy): Promise<void> => {
      await session.put(this.#pathOf(copy), nodeIn(copy).data);
      this.#known.set(this.#pathOf(copy), copy);
    };
    return changeEach(copies, put, reasonOf);
  }

  async remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const session = await this.#connect(signal);
    const remove = async (copy: Copy): Promise<void> => {
      await session.remove(this.#pathOf(copy));
      this.#known.delete(this.#pathOf(copy));
    };
    return changeEach(copies, remove, reasonOf);
  }

  /** Runs concurrently, so it opens no session. If the current session has ended, the error triggers a new read. */
  async hasOthers(service: string): Promise<boolean> {
    const names = (await this.#session?.children(this.#parentOf(service)).catch(nodeError)) ?? [];
    return (
      !(names instanceof NodeError) && names.some((name) => !this.#isOwn(name) && !dubboParametersIn(name)[dubboTagKey])
    );
  }

  close(): void {
    this.#session?.close();
  }

  async #connect(signal: AbortSignal): Promise<ZooKeeperSession> {
    if (this.#session === undefined || this.#session.ended.aborted)
      this.#session = await ZooKeeperSession.open(this.#remote, signal);
    return this.#session;
  }

  #isOwn(name: string): boolean {
    return this.#layout.copyIdIn(name).startsWith(idPrefixOf(this.#remote));
  }

  #copyOf(service: string, { data, name }: InstanceNode): Copy {
    const copy = markedCopy(service, this.#layout.copyIdIn(name), JSON.stringify({ name, data }));
    return { ...copy, server: this.#layout.serverIn?.(name) };
  }

  #parentOf(service: string): string {
    return `${this.#layout.base}/${service}${this.#layout.below}`;
  }

  #pathOf(copy: Copy): string {
    return `${this.#parentOf(copy.service)}/${nodeIn(copy).name}`;
  }
}

function nodeIn({ content }: Copy): InstanceNode {
  return JSON.parse(content) as InstanceNode;
}

function reasonOf(error: unknown): string | undefined {
  return error instanceof NodeError ? error.message : undefined;
}
