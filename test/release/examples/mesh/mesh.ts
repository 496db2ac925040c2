import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { RollcallClient } from '../../../../src/client/client.ts';
import type { ClientOptions } from '../../../../src/client/client-options.ts';
import { Cluster } from '../../../kit/cluster/cluster.ts';
import { type MemberPlan } from '../../../kit/cluster/member-plan.ts';
import { until } from '../../../kit/fixtures/waiting.ts';
import { stepMs } from '../timeouts.ts';
import { Backends } from './backends.ts';
import { callerNames, Callers } from './callers.ts';

export interface MeshSettings {
  readonly members: readonly MemberPlan[];
  readonly configuration?: ReadonlyMap<string, string>;
  readonly tls?: ClientOptions['tls'];
}

/** Real members, the examples as callers, and servers for them to call. All of it ends with the test. */
export class Mesh {
  readonly backends = new Backends();
  readonly directory = mkdtempSync(join(tmpdir(), 'rollcall-mesh-'));
  cluster!: Cluster;
  client!: RollcallClient;
  callers!: Callers;

  async start({ tls, ...settings }: MeshSettings): Promise<void> {
    this.cluster = new Cluster({ directory: this.directory, ...settings });
    this.client = new RollcallClient({ servers: this.cluster.clientAddresses, tls, callTimeoutMs: stepMs });
    this.callers = new Callers(this.directory, settings.members[0]?.client ?? 0);
    onTestFinished(async () => {
      this.callers.stop();
      this.backends.stop();
      this.client.close();
      await this.cluster.stop();
      rmSync(this.directory, { recursive: true, force: true });
    });
    this.cluster.startAll();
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
      await until(async () => ((await isDone()) ? true : undefined), what, 2 * stepMs);
    } catch (error) {
      const calls = callerNames.map((name) => `${name}: ${this.backends.callsOf(name).slice(-40).join('')}`);
      const failures = JSON.stringify([...this.callers.failures]);
      const told = [String(error), ...calls, failures, this.callers.log.slice(-4_000), this.cluster.logTail('a', 8)];
      throw new Error(told.join('\n'), { cause: error });
    }
  }

  /** The calls that have failed, and the resources that a caller has rejected. */
  flaws(): string[] {
    const lines = this.cluster.members.flatMap(({ id }) =>
      readFileSync(this.cluster.logFileOf(id), 'utf8').split('\n'),
    );
    return [...[...this.callers.failures].map(String), ...lines.filter((line) => line.includes('has rejected'))];
  }
}
