import { onTestFinished } from 'vitest';
import type { RollcallClient } from '../../../../src/client/client.ts';
import { productDefaults, startCluster, type TestCluster } from '../../../kit/cluster/test-cluster.ts';
import { until } from '../../../kit/fixtures/waiting.ts';
import { stepMs } from '../timeouts.ts';
import { Backends } from './backends.ts';
import { callerNames, Callers } from './callers.ts';

/** Real members, the examples as callers, and servers for them to call. All of it ends with the test. */
export class Mesh {
  readonly backends = new Backends();
  readonly cluster: TestCluster;
  readonly client: RollcallClient;
  readonly callers: Callers;

  static async start(options: { readonly tls?: boolean } = {}): Promise<Mesh> {
    return new Mesh(await startCluster({ ...options, processes: true, configuration: productDefaults }));
  }

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.client = cluster.client({ tls: undefined });
    this.callers = new Callers(cluster.directory, cluster.member().client);
    onTestFinished(() => {
      this.callers.stop();
      this.backends.stop();
    });
  }

  async register(id: string, port: number): Promise<number> {
    const instance = {
      service: 'web',
      id,
      endpoints: [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port }],
    };
    return (await this.client.register({ instance, lifetime: { persistent: true } })).header.revision;
  }

  /** Resolves once every caller has accepted what web was at this revision. */
  async known(revision: number): Promise<void> {
    await this.until(`all callers to acknowledge revision ${revision}`, async () => {
      const { watchers } = await this.client.listWatchers('web');
      return (
        watchers.filter(({ acknowledgedRevision }) => acknowledgedRevision >= revision).length >= callerNames.length
      );
    });
  }

  /** Resolves once the last calls of every caller have gone to these backends, and to no other. */
  async calledOnly(...backends: readonly string[]): Promise<void> {
    this.backends.forget();
    await this.until(`calls to ${backends.join(' and ')} alone`, () =>
      callerNames.every((name) => {
        const last = this.backends.callsOf(name).slice(-40);
        return last.length === 40 && [...new Set(last)].sort().join() === backends.join();
      }),
    );
  }

  /** Resolves once every caller has had a new failure. */
  async allFail(): Promise<void> {
    this.callers.failures.clear();
    await this.until('the calls of all callers to fail', () => this.callers.failures.size === callerNames.length);
  }

  async until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    try {
      await until(isDone, what, 2 * stepMs);
    } catch (error) {
      const calls = callerNames.map((name) => `${name}: ${this.backends.callsOf(name).slice(-40).join('')}`);
      const failures = JSON.stringify([...this.callers.failures]);
      const told = [String(error), ...calls, failures, this.callers.log.slice(-4_000), this.cluster.logTail('a', 8)];
      throw new Error(told.join('\n'), { cause: error });
    }
  }

  /** The calls that have failed, and the resources that a caller has rejected. */
  flaws(): string[] {
    const lines = this.cluster.members.flatMap(({ id }) => this.cluster.logOf(id).split('\n'));
    return [...[...this.callers.failures].map(String), ...lines.filter((line) => line.includes('has rejected'))];
  }
}
