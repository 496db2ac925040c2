import { runCli } from '../../../src/cli/program.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import {
  bucketOf,
  bucketsPerDoubling,
  firstOpenBucket,
  latencyOf,
  noLatency,
  startUsOf,
} from '../../../src/domain/latency.ts';
import type { CallDigest } from '../../../src/registry/call-stats/tallies.ts';
import { Captured, testIo } from '../../kit/fixtures/run-cli.ts';
import { VirtualCluster } from '../../kit/support/client/virtual-cluster.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';

export interface Behaviour {
  readonly errors?: number;
  readonly rejected?: number;
  readonly ms?: number;
  readonly pauseMs?: number;
  /** This part of the bodies stays open for this time. */
  readonly open?: readonly [part: number, ms: number];
  /** Callers avoid the instance, and give it only this many calls. */
  readonly calls?: number;
}

/** Three members on virtual time, and a caller of `web` that obeys the shares and reports 500 calls every 5 s. */
export class Shop {
  readonly net: VirtualNetwork;
  readonly cluster: VirtualCluster;
  readonly client: RollcallClient;
  /** By version, or by the id of an instance. */
  readonly versions: Record<string, Behaviour> = {};
  calls = 500;
  reporter = 'token:shop';
  #port = 0;

  static async start(...versions: string[]) {
    const net = new VirtualNetwork();
    const shop = new Shop(net, await VirtualCluster.start(net, ['a', 'b', 'c'], 1, { leaderTasks: true }));
    for (const version of versions) await shop.add(version);
    void shop.#call();
    return shop;
  }

  private constructor(net: VirtualNetwork, cluster: VirtualCluster) {
    this.net = net;
    this.cluster = cluster;
    // All requests go through a follower.
    const servers = cluster.addresses.filter((each) => !each.startsWith(`${cluster.leader}:`));
    this.client = net.client(servers);
  }

  spec(version: string, port = ++this.#port) {
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
    return { service: 'web', id: `web-${port}`, version, endpoints };
  }

  add(version: string) {
    return this.client.register({ instance: this.spec(version), lifetime: { persistent: true } });
  }

  crash(id: string) {
    return this.client.deregister({ service: 'web', id, reason: 'its command exited with 1' });
  }

  async route() {
    const { policy } = await this.client.getRollout('web');
    return policy?.route?.shares.map(({ percent, version }) => `${version}=${percent}`).join(' ');
  }

  async percents() {
    const { instances } = await this.client.discover({ service: 'web' });
    return instances.map(({ warmUpPercent = 100 }) => warmUpPercent);
  }

  start(line: string) {
    const [output, interrupt] = [new Captured(), new AbortController()];
    const io = { ...testIo({ stdout: output, stderr: output, runtime: this.net.runtime() }) };
    const args = ['--server', this.cluster.addresses.join(), ...line.split(' ')];
    const end = runCli(args, { ...io, interrupted: () => interrupt.signal }).then((code) => ({
      code,
      text: output.text,
    }));
    return { end, says: (text: string) => this.net.until(() => output.text.includes(text), text), interrupt };
  }

  run(line: string) {
    return this.start(line).end;
  }

  async #call() {
    for (;;) {
      await this.net.elapse(5_000);
      const { endpoints = [] } = (await this.client.resolve('web').catch(() => undefined)) ?? {};
      const digests = endpoints.flatMap(({ id, priority, share, version }): CallDigest[] => {
        const {
          pauseMs,
          open: [openPart, openMs] = [0, 0],
          calls: own,
          errors: errorRate = 0,
          ms = 10,
          rejected = 0,
        } = this.versions[id] ?? this.versions[version] ?? {};
        const calls = priority === 0 ? (own ?? Math.round((this.calls * share) / 1e6)) : 0;
        const [errors, clientErrors] = [Math.round(calls * errorRate), Math.round(calls * rejected)];
        const tally = {
          calls,
          errors,
          clientErrors,
          latency: { first: bucketOf(ms * 1_000), counts: [calls - errors] },
        };
        const instances = [{ id, ...tally }];
        const pauses = pauseMs ? { first: bucketOf(pauseMs * 1_000), counts: [calls - errors] } : noLatency;
        const openBodies = latencyOf((bucket) => {
          const isSeen =
            bucket >= firstOpenBucket && bucket % bucketsPerDoubling === 0 && bucket <= bucketOf(openMs * 1_000);
          // Reports are 5 s apart, so they miss some young bodies.
          return isSeen ? Math.round(calls * openPart * Math.min(1, startUsOf(bucket) / 5e6)) : 0;
        });
        const digest = {
          target: 'default/web',
          version,
          totalUs: 0,
          slowestUs: 0,
          instances,
          pauses,
          openBodies,
          ...tally,
        };
        return calls === 0 ? [] : [digest];
      });
      const follower = [...this.cluster.services].find(([id]) => id !== this.cluster.leader)?.[1];
      const caller = { actor: this.reporter, origin: 'shop:1' };
      await follower?.traffic.reportCalls({ name: '', intervalMs: 5_000, digests }, caller);
    }
  }
}
