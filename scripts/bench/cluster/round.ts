import { must } from '../../../src/base/assert.ts';
import { sleep } from '../../../test/kit/fixtures/waiting.ts';
import type { MeasuredCluster } from '../failover/measured-cluster.ts';
import { memoryMibOf, type Usage, usageOf } from './member-figures.ts';
import { type Job, runJob } from './load-client.ts';
import { figure, type Sample } from './table.ts';

export interface RoundOptions {
  /** The path of the load generator. */
  readonly program: string;
  readonly measuredMs: number;
  /** How long members rest before their memory is read. */
  readonly restMs: number;
  readonly onSample: (sample: Omit<Sample, 'store'>) => void;
}

export interface RateRow {
  /** The name used in `--rows`. */
  readonly group: string;
  readonly title: string;
  readonly kind: Job['kind'];
  readonly connections: number;
  readonly lanes: number;
  readonly at: 'the leader' | 'all members';
}

function fewAndMany(group: string, title: string, kind: Job['kind']): RateRow[] {
  return [
    { group, title, kind, connections: 10, lanes: 10, at: 'the leader' },
    { group, title, kind, connections: 100, lanes: 1, at: 'all members' },
  ];
}

const watchers = { group: 'watch', title: 'changes to 1,000 watchers', kind: 'watch', at: 'all members' } as const;

/** Registrations come last: the faster store would otherwise hold more instances during the other rows. */
export const rateRows: readonly RateRow[] = [
  ...fewAndMany('stale', 'stale reads', 'stale'),
  ...fewAndMany('linearizable', 'linearizable reads', 'linearizable'),
  { ...watchers, connections: 10, lanes: 100 },
  { ...watchers, connections: 1_000, lanes: 1 },
  ...fewAndMany('keep-alive', 'renewals of 6,000 leases', 'keep-alive'),
  ...fewAndMany('register', 'registrations with a TTL', 'register'),
  ...fewAndMany('sessions', 'registrations in sessions', 'session'),
];

const catchUpMs = 120_000;
const usualServices = 1_000;

/** Measures one new cluster. The caller must stop the cluster. */
export class BenchRound {
  readonly #cluster: MeasuredCluster;
  readonly #options: RoundOptions;
  readonly #ids: readonly string[];
  #instances = 0;
  #content = '0 instances';
  /** Registrations a second in sessions at the leader. */
  #writeRateMax = 0;
  /** Members that have answered calls. */
  readonly #warm = new Set<string>();

  constructor(cluster: MeasuredCluster, options: RoundOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#ids = [...cluster.addresses.keys()];
  }

  async start(isMeasured: boolean): Promise<void> {
    const figures = await this.#timeStart(this.#ids);
    if (isMeasured) this.#report('start of a new cluster', figures);
  }

  async rate({ title, kind, connections, lanes, at }: RateRow): Promise<void> {
    const { program, measuredMs } = this.#options;
    const ids = (await this.#leaderFirst()).slice(0, at === 'the leader' ? 1 : undefined);
    // The first row of a member also waits while Node compiles the code that all calls share.
    const warmMs = ids.every((id) => this.#warm.has(id)) ? measuredMs : 3 * measuredMs;
    for (const id of ids) this.#warm.add(id);
    const job = { ...this.#target(ids), kind, connections, lanes, warmMs, measuredMs };
    const result = await runJob(program, job, () => this.#total(this.#ids, 'cpuMs'));
    if (kind === 'session' && at === 'the leader') this.#writeRateMax = result.operations / result.seconds;
    this.#report(`${title}, ${figure(connections)}x${lanes} at ${at}`, {
      unit: '/s',
      value: result.operations / result.seconds,
      serversUs: (result.serversCpuMs * 1_000) / result.operations,
      clientUs: (result.clientCpuMs * 1_000) / result.operations,
    });
  }

  /** Call it after the rows with sessions, whose rate it halves. */
  async latency(): Promise<void> {
    const { program, measuredMs } = this.#options;
    const target = this.#target((await this.#leaderFirst()).slice(0, 1));
    const load = { connections: 10, lanes: 10, rate: Math.ceil(this.#writeRateMax / 2), warmMs: 1_000, measuredMs };
    const { latenciesMs } = await runJob(program, { ...target, ...load, kind: 'paced' }, () => 0);
    for (const [i, name] of ['median', '99th percentile'].entries()) {
      this.#report(`latency of a write at half the rate of 10x10, ${name}`, { unit: 'ms', value: latenciesMs[i] ?? 0 });
    }
  }

  /** @param services As many as instances, or by default 1,000. */
  async fill(instances: number, services?: number): Promise<void> {
    const target = this.#target((await this.#leaderFirst()).slice(0, 1));
    const job = {
      ...target,
      kind: 'fill',
      connections: 1,
      lanes: 8,
      instances,
      services: services ?? usualServices,
    } as const;
    const { seconds, serversCpuMs } = await runJob(this.#options.program, job, () => this.#total(this.#ids, 'cpuMs'));
    const figures = { unit: 'ms', value: seconds * 1_000, serversUs: serversCpuMs * 1_000 } as const;
    this.#content = `${figure(instances)} ${services === undefined ? 'instances' : 'services of one instance'}`;
    this.#report(`load of ${this.#content} in batches`, figures);
    this.#instances = instances;
    await this.#cluster.settled(catchUpMs);
  }

  async memory(): Promise<void> {
    await sleep(this.#options.restMs);
    const value = this.#total(this.#ids, 'rssMib') / this.#ids.length;
    this.#report(`memory of a member, ${this.#content}`, { unit: 'MiB', value });
    if (this.#instances === 0) return;
    const peaks = this.#ids.map((id) => memoryMibOf(must(this.#cluster.pidOf(id), 'a process'), 'VmHWM'));
    this.#report(`peak memory of a member, ${this.#content}`, { unit: 'MiB', value: Math.max(...peaks) });
  }

  /** Call it after `memory`, whose rest lets the members finish their start. */
  async idle(): Promise<void> {
    const [startMs, cpuMs] = [performance.now(), this.#total(this.#ids, 'cpuMs')];
    await sleep(this.#options.restMs);
    const share = (this.#total(this.#ids, 'cpuMs') - cpuMs) / (performance.now() - startMs) / this.#ids.length;
    this.#report('processor time of an idle member', { unit: '% of a core', value: 100 * share });
  }

  /** Restarts a follower, so that the measured time includes no election. The time includes the stop. */
  async restart(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const follower = must((await this.#leaderFirst())[1], 'a follower');
    const signalMs = performance.now();
    await this.#cluster.kill(follower, signal);
    const stopMs = performance.now() - signalMs;
    const start = await this.#timeStart([follower]);
    this.#report(`restart after ${signal}, ${this.#content}`, {
      ...start,
      value: stopMs + start.value,
    });
  }

  async #timeStart(ids: readonly string[]): Promise<Omit<Sample, 'row' | 'store'>> {
    const job = { ...this.#target(ids), kind: 'await', instances: this.#instances } as const;
    const start = (): void => {
      for (const id of ids) this.#cluster.start(id);
    };
    const result = await runJob(this.#options.program, job, () => this.#total(ids, 'cpuMs'), start);
    return { unit: 'ms', value: result.seconds * 1_000, serversUs: result.serversCpuMs * 1_000 };
  }

  async #leaderFirst(): Promise<string[]> {
    const leader = await this.#cluster.whole(catchUpMs);
    return [leader.id, ...this.#ids.filter((id) => id !== leader.id)];
  }

  #target(ids: readonly string[]): Pick<Job, 'store' | 'addresses'> {
    const addresses = ids.map((id) => must(this.#cluster.addresses.get(id), 'an address'));
    return { store: this.#cluster.name, addresses };
  }

  #total(ids: readonly string[], what: keyof Usage): number {
    const pids = ids.flatMap((id) => this.#cluster.pidOf(id) ?? []);
    return pids.reduce((sum, pid) => sum + usageOf(pid)[what], 0);
  }

  #report(row: string, figures: Omit<Sample, 'row' | 'store'>): void {
    this.#options.onSample({ row, ...figures });
  }
}
