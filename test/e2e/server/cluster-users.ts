import { expect } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { Lock } from '../../../src/client/locks/lock-types.ts';
import type { Watch } from '../../../src/client/watch/watch.ts';
import type { TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { readText } from '../../kit/project/project.ts';

const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port: 80 }];

/** The result of a command. */
export interface Ended {
  readonly code: number;
  readonly said: string;
}

export const ended = (code: number, text: string): Ended => ({ code, said: expect.stringContaining(text) as string });

/** Splits a command, and puts its files into the cluster's directory. */
export function argumentsOf({ scratch }: TestCluster, line: string): string[] {
  return line.split(' ').map((word) => (/\.(?:yaml|rollcall)$/.test(word) ? scratch.file(word) : word));
}

/** Runs a command in this process. Unlike `cluster.cli`, it names no member. */
export async function rollcall(cluster: TestCluster, line: string): Promise<Ended> {
  const { exitCode, stderr, stdout } = await cli(...argumentsOf(cluster, line));
  return { code: exitCode, said: stdout + stderr };
}

/** The command of the disaster page that begins with these words, for this member. */
export function fromPage(command: string, id: string = 'a'): string {
  const [, line = ''] =
    new RegExp(`^rollcall (${command} .*)$`, 'm').exec(readText('docs/operating/disaster.md')) ?? [];
  return line.replace(/\w\.yaml/, `${id}.yaml`);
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
  static async of(cluster: TestCluster, count: number): Promise<ClusterUsers> {
    const client = cluster.client();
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
    await until(async () => (await voters()) === 'a b c');
    await this.#lost;
    await this.register('late');
    await this.seen(count + 1);
    await until(async () => (await this.client.discover({ service: 'kept' })).instances.length === 1);
  }

  /** The fencing tokens of the lock, before and now. */
  async lockAgain(): Promise<readonly [before: number, now: number]> {
    const { fence } = await this.client.lock('job');
    return [this.#lock.fence, fence];
  }
}
