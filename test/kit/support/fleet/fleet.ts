// One real member on virtual time, with its list of problems and its guards. Callers use the real balancer and reports.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { must } from '../../../../src/base/assert.ts';
import { SeededRandom } from '../../../../src/base/random.ts';
import { fromFollowResponse, type RoutedEndpoint } from '../../../../src/client/follow/routing-answer.ts';
import { detailedDigests } from '../../../../src/client/tracing/call-digests.ts';
import { CallMeter } from '../../../../src/client/tracing/call-meter.ts';
import { RetryBudget, retryLimits } from '../../../../src/domain/balance/retries.ts';
import { RoutedBalancer } from '../../../../src/domain/balance/routed-balancer.ts';
import { type CallReason, errorReasons, rejectionReasons } from '../../../../src/domain/call-reasons.ts';
import { supportedLevels } from '../../../../src/domain/feature-levels.ts';
import type { GetRolloutResponse, Problem } from '../../../../src/gen/responses.ts';
import { rollcall } from '../../../../src/gen/rollcall.js';
import { allMethods } from '../../../../src/registry/api/methods/all.ts';
import { parseReportCalls } from '../../../../src/registry/api/map/parse-map.ts';
import { ProblemList } from '../../../../src/registry/problems/problem-list.ts';
import { problemMonitor } from '../../../../src/server/member-problems.ts';
import { composeServices, type MemberServices } from '../../../../src/server/member-services.ts';
import { MemoryCluster } from '../../doubles/memory-cluster.ts';

const { v1 } = rollcall;
const stepMs = 250;
const root = { actor: 'anonymous', origin: '127.0.0.1:1' };

export interface Instance {
  readonly service: string;
  readonly id: string;
  readonly version: string;
  readonly zone: string;
  readonly host: string;
}

/** How one attempt ends. */
export interface Ending {
  readonly ms: number;
  readonly reason?: CallReason | undefined;
  /** The instance was unreachable, or has responded with 503. */
  readonly isUnavailable?: boolean;
  /** A fault has caused it, not the service's usual work. */
  readonly isFault?: boolean;
}

export interface Caller {
  readonly name: string;
  readonly target: string;
  readonly zone: string;
  /** 0: it calls only for its own callers. */
  readonly perSecond: number;
  readonly isIdempotent: boolean;
}

export class Fleet {
  /** Those whose programs run. */
  readonly running = new Map<string, Instance>();
  readonly programs: Program[] = [];
  /** For each service and second since the start: what its callers really got, after their retries. */
  readonly truth = new Map<string, { calls: number; failed: number }[]>();
  serve: (instance: Instance, caller: Caller) => Ending = () => ({ ms: 10 });
  services!: MemberServices;
  readonly #cluster: MemoryCluster;
  readonly #random: SeededRandom;
  readonly #errors: unknown[] = [];
  #list!: ProblemList;
  #port = 1_000;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#cluster = new MemoryCluster({
      seed,
      ids: ['a'],
      leaderTasks: (parts) => this.#compose().health.leaderTasks(parts),
    });
  }

  get nowMs(): number {
    return this.#cluster.clock.monotonicMs();
  }

  readonly roll = (): number => (this.#random.below('fleet', 2 ** 32) + 0.5) / 2 ** 32;

  pick<const T>(...items: readonly T[]): T {
    return items[Math.floor(this.roll() * items.length)] as T;
  }

  async start(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.startAll();
    const replica = cluster.replica('a');
    await cluster.until('the last level', () => replica.status().featureLevel === supportedLevels.max || undefined);
    const monitor = problemMonitor({
      replica,
      clock: cluster.clock,
      version: 'test',
      stateBytesMax: 2 ** 30,
      services: this.services,
      omitted: { byService: () => [] },
      onError: (error) => this.#errors.push(error),
    });
    monitor.start();
    this.#list = new ProblemList(monitor, this.services.access.rules, () => replica.state);
  }

  /** Calls a method of the API. */
  send(name: string, request: object): Promise<unknown> {
    const method = allMethods.find((each) => each.name === name);
    if (method === undefined || !('handle' in method)) throw new Error(`no method ${name}`);
    const { services } = this;
    const apis = { ...services, access: services.access.admin, problems: this.#list, countUnknownFields: () => {} };
    return this.#cluster.outcome(method.handle(apis, v1[method.request].encode(request as never).finish(), root));
  }

  async add(instance: Instance): Promise<void> {
    const { host, id, service, version, zone } = instance;
    const endpoints = [{ name: 'main', protocol: 'http', address: host, port: ++this.#port }];
    this.running.set(id, instance);
    await this.send('Register', {
      instance: { service, id, version, endpoints, locality: { zone } },
      ttlMs: 3_600_000,
    });
  }

  /** Deregisters it as `rollcall run` does. */
  async stop({ id, service }: Instance, exitCode: number = 0): Promise<void> {
    if (exitCode !== 0) this.running.delete(id);
    await this.send('Deregister', { key: { service, id }, reason: `its command exited with ${exitCode}` });
    await this.#cluster.run(50);
    this.running.delete(id);
  }

  async addCaller(caller: Caller, versionRange: string = ''): Promise<Program> {
    const program = new Program(this, caller, versionRange);
    await this.#cluster.until('the first answer', () => program.isReady || undefined);
    this.programs.push(program);
    return program;
  }

  rollout(service: string): Promise<GetRolloutResponse> {
    return this.send('GetRollout', { service }) as Promise<GetRolloutResponse>;
  }

  open(): readonly Problem[] {
    return this.#list.list('', root).problems.filter(({ endedMs }) => endedMs === 0);
  }

  async run(seconds: number): Promise<void> {
    for (let ms = 0; ms < seconds * 1_000; ms += stepMs) {
      for (const program of this.programs) program.step();
      this.#cluster.clock.advance(stepMs);
      await nextTurn();
    }
    const [cause] = [...this.#errors, ...this.#cluster.member('a').fatal];
    if (cause !== undefined) throw new Error('the member has failed', { cause });
  }

  /** The calls to a service from so many seconds ago until so many. */
  calls(service: string, from: number, to: number = 0): { calls: number; failed: number } {
    const [all = [], now] = [this.truth.get(service), Math.floor(this.nowMs / 1_000)];
    return all
      .slice(Math.max(0, now - from), Math.max(0, now - to + 1))
      .reduce((a, b) => ({ calls: a.calls + b.calls, failed: a.failed + b.failed }), { calls: 0, failed: 0 });
  }

  #compose(): MemberServices {
    const cluster = this.#cluster;
    return (this.services = composeServices({
      version: 'test',
      replica: cluster.replica('a'),
      clock: cluster.clock,
      random: cluster.random,
      peerAddress: 'a:1',
      clientAddress: 'a:2',
      limits: { callsInFlightMax: 2_048, watchesPerConnectionMax: 10, watchBacklogBytesMax: 1 << 22 },
      administrators: ['anonymous'],
      onFatal: (error) => this.#errors.push(error),
    }));
  }
}

/** One process of a caller. */
export class Program {
  isReady = false;
  readonly #fleet: Fleet;
  readonly #caller: Caller;
  readonly #sender: typeof root;
  readonly #balancer: RoutedBalancer<RoutedEndpoint>;
  readonly #budget = new RetryBudget();
  readonly #meter = new CallMeter();
  #targets = 0;
  #reportMs: number;

  constructor(fleet: Fleet, caller: Caller, versionRange: string) {
    const { name, target: service, zone } = caller;
    this.#fleet = fleet;
    this.#caller = caller;
    this.#sender = { actor: 'anonymous', origin: `127.0.0.1:${2 + fleet.programs.length}` };
    this.#reportMs = fleet.nowMs + 5_000 * fleet.roll();
    const options = { policy: 'weighted-round-robin', zone, slowStartMs: 10_000, passOverSlow: true } as const;
    this.#balancer = new RoutedBalancer(options, fleet.roll);
    const request = (fields: object): void =>
      stream.receive(v1.FollowRequest.encode({ followId: 1, ...fields }).finish());
    const send = (bytes: Uint8Array): boolean => {
      const response = v1.FollowResponse.decode(bytes);
      if (response.followId === 0) return true;
      const { targets } = fromFollowResponse(response);
      this.#balancer.update(targets, fleet.nowMs);
      [this.#targets, this.isReady] = [targets.length, true];
      queueMicrotask(() => request({ ack: response.sequence }));
      return true;
    };
    const stream = fleet.services.traffic.follows.open({ send, fail: () => undefined }, this.#sender);
    request({
      open: { callerService: name, query: { service, zone, filter: versionRange ? { versionRange } : null } },
    });
  }

  step(): void {
    const { nowMs, roll, services } = this.#fleet;
    for (let due = (this.#caller.perSecond * stepMs) / 1_000 + roll(); due >= 1; due--) this.call();
    if (nowMs < this.#reportMs) return;
    this.#reportMs += 5_000;
    const name = { namespace: 'default', service: this.#caller.target };
    const digests = detailedDigests([{ name, versions: this.#meter.take() }]);
    const bytes = v1.ReportCallsRequest.encode({ service: this.#caller.name, intervalMs: 5_000, ...digests }).finish();
    services.callers.report(parseReportCalls(bytes), this.#sender);
  }

  /** Makes one call, with its retries. */
  call(): Ending {
    const ending = this.#attempts();
    const { nowMs, truth } = this.#fleet;
    const { target } = this.#caller;
    if (!truth.has(target)) truth.set(target, []);
    const second = (must(truth.get(target), 'its calls')[Math.floor(nowMs / 1_000)] ??= { calls: 0, failed: 0 });
    second.calls += 1;
    second.failed += Number(ending.isFault === true && ending.reason !== undefined);
    return ending;
  }

  #attempts(): Ending {
    const [{ nowMs, running }, balancer, except] = [this.#fleet, this.#balancer, new Set<string>()];
    this.#budget.called();
    for (;;) {
      const picked = balancer.pick(nowMs, { except });
      if (picked === undefined) return this.#counted({ ms: 0, reason: 'noInstance', isFault: true }, '', '');
      const { id, version } = picked;
      const instance = running.get(id);
      const refused = { ms: 1, reason: 'noConnection', isUnavailable: true, isFault: true } as const;
      const ending = this.#counted(instance ? this.#fleet.serve(instance, this.#caller) : refused, version, id);
      const { isUnavailable: failed = false, ms, reason } = ending;
      const given = reason === 'noInstance' ? undefined : reason;
      const outcome = { failed, reason: given, erred: reason === 'serverError', abandoned: reason === 'abandoned' };
      balancer.started(id);
      balancer.timed(id, nowMs - ms)?.(nowMs, reason !== undefined);
      balancer.ended(id, nowMs, outcome);
      const isSafe = this.#caller.isIdempotent || reason === 'noConnection' || reason === 'tls';
      const isLeft = except.add(id).size < Math.min(this.#targets, retryLimits.attemptsMax);
      if (!failed || reason === 'timeout' || !isSafe || !isLeft || !this.#budget.take()) return ending;
      this.#meter.note('retried', version, id);
    }
  }

  #counted(ending: Ending, version: string, id: string): Ending {
    const { ms, reason } = ending;
    const isIn = (reasons: readonly CallReason[]): boolean => reason !== undefined && reasons.includes(reason);
    this.#meter.add(ms, isIn(errorReasons), version, id);
    if (isIn(rejectionReasons)) this.#meter.rejected(version, id);
    if (reason !== undefined) this.#meter.note(reason, version, id);
    return ending;
  }
}
