import { expect, onTestFinished } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { detailedDigests } from '../../../src/client/tracing/call-digests.ts';
import { CallMeter } from '../../../src/client/tracing/call-meter.ts';
import type { CallReason } from '../../../src/domain/call-reasons.ts';
import { type ListProblemsResponse, writeListProblemsResponse } from '../../../src/gen/responses.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import type { OwnFacts } from '../../../src/registry/problems/monitor.ts';
import { ProblemList } from '../../../src/registry/problems/problem-list.ts';
import { parseReportCalls } from '../../../src/registry/api/map/parse-map.ts';
import { problemMonitor } from '../../../src/server/member-problems.ts';
import { ConsulCluster, type ConsulClusterOptions } from '../../kit/doubles/consul-cluster.ts';

const { v1 } = rollcall;
const origin = '127.0.0.1:1';

/** The calls to one instance in five seconds. */
export interface Load {
  readonly calls?: number;
  readonly errors?: number;
  /** Client errors. */
  readonly rejected?: number;
  /** Of its errors and client errors. */
  readonly reason?: CallReason;
  readonly ms?: number;
  readonly version?: string;
}

async function startMonitors(options: ConsulClusterOptions) {
  const cluster = await ConsulCluster.started(options);
  const facts = new Map<string, Partial<OwnFacts>>();
  const lists = new Map<string, ProblemList>();
  const errors: unknown[] = [];
  const servicesOf = (id: string) => must(cluster.services.get(id), 'services');
  for (const { clock, id } of cluster.members) {
    const monitor = problemMonitor({
      replica: cluster.replica(id),
      clock: must(clock, 'a clock'),
      version: 'test',
      stateBytesMax: 2 ** 30,
      services: servicesOf(id),
      omitted: { byService: () => [] },
      processFacts: () => ({ findings: [], settings: [], lastBackupMs: 0, backupEveryMs: 0, ...facts.get(id) }),
      onError: (error) => errors.push(error),
    });
    monitor.start();
    lists.set(id, new ProblemList(monitor, servicesOf(id).access.rules, () => cluster.replica(id).state));
  }
  onTestFinished(async () => {
    await cluster.stop();
    expect(errors).toEqual([]);
  });
  return { cluster, facts, lists, servicesOf };
}

/** Three members on virtual time, each with its list of problems. An id such as `web-3` runs on the host 10.0.0.3. */
export async function monitoredCluster(options: ConsulClusterOptions = {}) {
  const { cluster, facts, lists, servicesOf } = await startMonitors(options);
  /** Calls a method through a follower. */
  const call = (name: string, request: object): Promise<unknown> => {
    const method = allMethods.find((each) => each.name === name);
    if (method === undefined || !('handle' in method)) throw new Error(`no method ${name}`);
    const services = servicesOf(cluster.follower);
    const problems = must(lists.get(cluster.follower), 'a list');
    const apis = { ...services, access: services.access.admin, problems, countUnknownFields: () => undefined };
    return cluster.outcome(
      method.handle(apis, v1[method.request].encode(request as never).finish(), { actor: 'root', origin }),
    );
  };
  const list = ({ actor = 'root', at = cluster.follower, target = '' } = {}): ListProblemsResponse => {
    const response = must(lists.get(at), 'a list').list(target, { actor, origin });
    encode(writeListProblemsResponse, response);
    return response;
  };
  return {
    cluster,
    facts,
    call,
    list,
    /** The open problems, as `KIND: TITLE`. */
    open: (reader?: Parameters<typeof list>[0]): string[] =>
      list(reader).problems.flatMap(({ endedMs, kind, title }) => (endedMs === 0 ? `${kind}: ${title}` : [])),
    /** @param ttlMs Nobody renews the lease. Default: persistent. */
    register: async (ids: string, fields: rollcall.v1.InstanceSpec.$Properties = {}, ttlMs?: number): Promise<void> => {
      for (const id of ids.split(' ')) {
        const [service, host] = id.split('-');
        const endpoints = [{ name: 'main', protocol: 'http', address: `10.0.0.${host}`, port: 80 }];
        await call('Register', {
          instance: { service, id, endpoints, version: 'v1', ...fields },
          ...(ttlMs ? { ttlMs } : { persistent: true }),
        });
      }
    },
    /** Lets time pass, while a caller reports these calls to the instances of `web`. */
    pass: async (seconds: number, loads: Readonly<Record<string, Load>> = {}): Promise<void> => {
      for (let passed = 0; passed < seconds; passed += 5) {
        const meter = new CallMeter();
        for (const [id, load] of Object.entries(loads)) {
          const { calls = 20, errors: failed = 0, ms = 10, rejected = 0, version = 'v1' } = load;
          for (let i = 0; i < calls; i++) meter.add(ms, i < failed, version, id);
          for (let i = 0; i < rejected; i++) meter.rejected(version, id);
          for (let i = 0; i < failed + rejected && load.reason; i++) meter.note(load.reason, version, id);
        }
        const digests = detailedDigests([{ name: { namespace: 'default', service: 'web' }, versions: meter.take() }]);
        const report = parseReportCalls(v1.ReportCallsRequest.encode({ intervalMs: 5_000, ...digests }).finish());
        servicesOf(cluster.follower).callers.window.add(report.digests, 'caller', 'default/checkout');
        servicesOf(cluster.follower).callers.onReport?.(report.digests, 'token:shop');
        await cluster.run(5_000);
      }
    },
    /** The caller of `pass` follows `web` with this query. */
    follow: (query: rollcall.v1.ResolveRequest.$Properties = {}): void => {
      const sink = { send: () => true, fail: () => undefined };
      const open = { query: { service: 'web', ...query } };
      const stream = servicesOf(cluster.follower).traffic.follows.open(sink, { actor: 'root', origin });
      stream.receive(v1.FollowRequest.encode({ followId: 1, open }).finish());
    },
    /** Moves only the wall clock. */
    skipHours: (hours: number): void => cluster.clock.setWallMs(cluster.clock.wallMs() + hours * 3_600_000),
  };
}
