import { pause } from '../../../client/connection/backoff.ts';
import type { SourceUpdate, Source } from '../../connector.ts';
import type { Remote } from '../remote-http.ts';
import { ZooKeeperSession } from './zookeeper-session.ts';
import { ServiceTree } from './zookeeper-tree.ts';

/** Changes within this window are read together. */
const gatherMs = 100;
const pingEveryMs = 5_000;

/** ZooKeeper. The scope is the node above the services. */
export class ZooKeeperSource implements Source {
  readonly #remote: Remote;

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const { clock } = this.#remote;
    const changed = new Set<string>();
    let woken = new AbortController();
    const onChanged = (path: string): void => {
      changed.add(path);
      woken.abort();
    };
    const session = await ZooKeeperSession.open(this.#remote, signal, onChanged);
    session.ended.addEventListener('abort', () => woken.abort());
    try {
      const tree = new ServiceTree(session, this.#remote);
      await tree.read([tree.base]);
      yield { ...tree.records.list(), warnings: tree.warnings };
      for (;;) {
        woken = new AbortController();
        if (changed.size === 0 && !session.ended.aborted) await pause(clock, pingEveryMs, woken.signal);
        await pause(clock, gatherMs, session.ended);
        await session.ping();
        const paths = [...changed];
        changed.clear();
        await tree.read(paths);
        yield { ...tree.records.events(), warnings: tree.warnings };
      }
    } finally {
      session.close();
    }
  }
}
