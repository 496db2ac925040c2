import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { GrpcCalls } from '../../../test/kit/processes/grpc-calls.ts';
import type { LoadStore } from '../../../test/kit/load/load-store.ts';
import type { MemberPlan } from '../../../test/kit/cluster/member-plan.ts';
import { until } from '../../../test/kit/fixtures/waiting.ts';
import { killOnExit } from '../../../test/kit/processes/launcher.ts';
import { fetchEtcdStatus, etcdCommand } from './etcd-member.ts';
import { EtcdStore } from './etcd-store.ts';
import type { Leader, MeasuredCluster } from './measured-cluster.ts';

/** Three etcd members with the settings that they have by default. */
export class EtcdCluster implements MeasuredCluster {
  readonly name = 'etcd';
  readonly addresses: ReadonlyMap<string, string>;
  readonly #plans: readonly MemberPlan[];
  readonly #directory: string;
  readonly #processes = new Map<string, ChildProcess>();
  readonly #calls = new GrpcCalls();

  constructor(directory: string, plans: readonly MemberPlan[]) {
    this.#directory = directory;
    this.#plans = plans;
    this.addresses = new Map(plans.map(({ id, client }) => [id, `127.0.0.1:${client}`]));
    mkdirSync(directory, { recursive: true });
  }

  startAll(): void {
    for (const { id } of this.#plans) this.start(id);
  }

  start(id: string): void {
    const plan = this.#plans.find((one) => one.id === id);
    if (plan === undefined) throw new Error(`no member ${id}`);
    const log = openSync(join(this.#directory, `${id}.log`), 'a');
    const at = (port: number): string => `127.0.0.1:${port}`;
    const own = { id, client: at(plan.client), peer: at(plan.peer), dataDirectory: join(this.#directory, id) };
    const [command = '', ...flags] = etcdCommand(
      own,
      this.#plans.map(({ id: name, peer }) => ({ id: name, peer: at(peer) })),
    );
    const process = spawn(command, flags, { stdio: ['ignore', log, log] });
    closeSync(log);
    killOnExit(process);
    this.#processes.set(id, process);
    process.once('exit', () => {
      if (this.#processes.get(id) === process) this.#processes.delete(id);
    });
  }

  pidOf(id: string): number | undefined {
    return this.#processes.get(id)?.pid;
  }

  async kill(id: string, signal: NodeJS.Signals): Promise<void> {
    const process = this.#processes.get(id);
    if (process === undefined) return;
    const gone = once(process, 'exit');
    process.kill(signal);
    await gone;
  }

  signal(id: string, signal: NodeJS.Signals): void {
    this.#processes.get(id)?.kill(signal);
  }

  whole(timeoutMs: number): Promise<Leader> {
    let applied: number | undefined;
    return until(
      async () => {
        const statuses = await Promise.all(
          [...this.addresses.values()].map((address) => fetchEtcdStatus(this.#calls, address)),
        );
        const at = statuses.findIndex((status) => status !== undefined && status.member === status.leader);
        const leader = statuses[at];
        if (leader === undefined || statuses.some((status) => status?.leader !== leader.member)) return undefined;
        applied ??= leader.applied;
        const reached = Math.min(...statuses.map((status) => status?.applied ?? 0));
        return reached >= applied ? { id: this.#plans[at]?.id ?? '', term: leader.term } : undefined;
      },
      'all members of etcd to be caught up',
      timeoutMs,
    );
  }

  async settled(timeoutMs: number): Promise<void> {
    await this.whole(timeoutMs);
  }

  store(): LoadStore {
    return new EtcdStore();
  }

  async stop(): Promise<void> {
    this.#calls.close();
    await Promise.all(
      [...this.#processes].map(async ([id, process]) => {
        process.kill('SIGCONT');
        const timer = setTimeout(() => process.kill('SIGKILL'), 5_000);
        await this.kill(id, 'SIGTERM');
        clearTimeout(timer);
      }),
    );
  }
}
