import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { RollcallClient } from '../../../src/client/client.ts';
import type { Lock } from '../../../src/client/locks/lock-types.ts';
import type { Watch } from '../../../src/client/watch/watch.ts';
import { type Cluster } from '../../kit/cluster/cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';

const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port: 80 }];

/** The result of a command. */
export interface Ended {
  readonly code: number;
  readonly said: string;
}

export async function rollcall(workingDirectory: string, ...args: readonly string[]): Promise<Ended> {
  const options = { cwd: workingDirectory };
  const { code = 0, stderr } = (await promisify(execFile)(process.execPath, [launcher, ...args], options).catch(
    (error: unknown) => error,
  )) as { readonly code?: number; readonly stderr: string };
  return { code, said: stderr };
}

/** A client, a watch, a session and a lock, which outlive the cluster that they began with. */
export class ClusterUsers {
  readonly client: RollcallClient;
  readonly #lost: Promise<unknown>;
  readonly #lock: Lock;
  readonly #watch: Watch;

  private constructor(client: RollcallClient, watch: Watch, lock: Lock) {
    this.client = client;
    this.#watch = watch;
    this.#lock = lock;
    this.#lost = new Promise((resolve) => lock.lost.addEventListener('abort', resolve));
  }

  /** Registers `count` persistent instances. */
  static async of(cluster: Cluster, count: number): Promise<ClusterUsers> {
    const client = new RollcallClient({ servers: cluster.clientAddresses, callTimeoutMs: 60_000 });
    await client.openSession({ ttlMs: 10_000 }).register({ service: 'kept', id: 'one', endpoints });
    const users = new ClusterUsers(client, client.watch({ service: 'web' }), await client.lock('job'));
    for (let i = 0; i < count; i += 1) await users.register(`i-${i}`);
    await users.seen(count);
    return users;
  }

  async register(id: string): Promise<void> {
    const lifetime = { persistent: true } as const;
    await this.client.register({ instance: { service: 'web', id, endpoints }, lifetime });
  }

  async seen(count: number): Promise<void> {
    while (this.#watch.instances.size !== count) await this.#watch.next();
  }

  /** Checks that the clients continue on a new cluster that has `count` of the instances. */
  async goOn(count: number): Promise<void> {
    const voters = async (): Promise<string> => {
      const { members } = await this.client.cluster.members();
      return members.flatMap(({ kind, memberId }) => (kind === 'voter' ? [memberId] : [])).join(' ');
    };
    await until(async () => (await voters()) === 'a b c' || undefined, 'three voters', 60_000);
    await this.#lost;
    await this.register('late');
    await this.seen(count + 1);
    await until(async () => {
      const { instances } = await this.client.discover({ service: 'kept' });
      return instances.length === 1 || undefined;
    }, 'the session to be there again', 30_000);
  }

  /** The fencing tokens of the lock, before and now. */
  async lockAgain(): Promise<readonly [before: number, now: number]> {
    const { fence } = await this.client.lock('job', { waitMs: 90_000 });
    return [this.#lock.fence, fence];
  }
}
