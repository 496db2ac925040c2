import { SeededRandom } from '../../../../src/base/random.ts';
import { rollcall } from '../../../../src/gen/rollcall.js';
import { MemberHealth } from '../../../../src/registry/health/member-health.ts';
import type { ProbeResult, ProbeTarget } from '../../../../src/registry/health/probe.ts';
import type { InstanceCondition } from '../../../../src/core/state-machine/codecs/condition-codec.ts';
import { conditionOf } from '../../../../src/core/state-machine/codecs/view-codec.ts';
import { MemoryCluster, type MemoryClusterOptions } from '../../doubles/memory-cluster.ts';

const { v1 } = rollcall;

/** The result of a member's probe; undefined: it hangs. */
export type Answer = (member: string, target: ProbeTarget) => ProbeResult | undefined;

type HealthCheck = rollcall.v1.HealthCheck.$Properties;

/** An in-memory cluster with scripted probe results. Each instance has its own port. */
export class CheckedCluster extends MemoryCluster {
  readonly health = new Map<string, MemberHealth>();
  /** Who has checked which port, in order. */
  readonly probes: { readonly member: string; readonly port: number; readonly atMs: number }[] = [];
  /** Members that check nothing. */
  readonly idle = new Set<string>();
  answer: Answer = () => ({ failure: 0 });

  constructor(options: Omit<MemoryClusterOptions, 'leaderTasks'> = {}) {
    super({
      ...options,
      leaderTasks: (parts, id) => {
        const health = this.#healthOf(id);
        this.health.set(id, health);
        return health.leaderTasks(parts);
      },
    });
  }

  #healthOf(id: string): MemberHealth {
    const clock = this.member(id).clock ?? this.clock;
    const probe = (target: ProbeTarget): Promise<ProbeResult> => {
      this.probes.push({ member: id, port: target.port, atMs: this.clock.monotonicMs() });
      const result = this.answer(id, target);
      if (result !== undefined) return Promise.resolve(result);
      return new Promise((resolve) => {
        clock.setTimer(target.timeoutMs, () => resolve({ failure: v1.CheckFailure.CHECK_FAILURE_TIMEOUT }));
      });
    };
    return new MemberHealth({
      replica: this.replica(id),
      clock,
      random: new SeededRandom(id.charCodeAt(0)),
      probe: this.idle.has(id) ? undefined : probe,
      listeners: () => [{ host: id, port: 2 }],
    });
  }

  /** Registers an instance that lives until it is removed. */
  async add(
    id: string,
    port: number,
    check: HealthCheck | readonly HealthCheck[] | undefined,
    service: string = 'web',
  ): Promise<void> {
    const name = { namespace: 'default', service, id };
    const spec = specOf(service, id, port, check);
    const lifetime = { kind: 'persistent' } as const;
    const body = { kind: 'register', name, spec, lifetime, ifAbsent: false, ifIncarnation: 0 } as const;
    await this.outcome(this.execute(this.running, body));
  }

  /** Sets the status of a `web` instance, as its owner would. */
  async setStatus(id: string, status: rollcall.v1.InstanceStatus): Promise<void> {
    const name = { namespace: 'default', service: 'web', id };
    await this.outcome(this.execute(this.running, { kind: 'set-status', name, incarnation: 0, status }));
  }

  /** Changes an instance of the service `web` without registering it anew. */
  async update(id: string, port: number, check: HealthCheck | undefined): Promise<void> {
    const name = { namespace: 'default', service: 'web', id };
    const incarnation = this.replica(this.running).state.incarnationOf('default', 'web', id) ?? 0;
    const spec = specOf('web', id, port, check);
    await this.outcome(this.execute(this.running, { kind: 'update', name, spec, incarnation }));
  }

  /** Registers `web-0` and so on, at most 1,000 at a time. */
  async addMany(count: number, check: HealthCheck): Promise<void> {
    for (let from = 0; from < count; from += 1_000) {
      const items = Array.from({ length: Math.min(1_000, count - from) }, (_, i) => {
        const id = `web-${from + i}`;
        const name = { namespace: 'default', service: 'web', id };
        const conditions = { ifAbsent: false, ifIncarnation: 0, keepEqual: false };
        return { name, spec: specOf('web', id, 10_000 + from + i, check), ...conditions };
      });
      await this.outcome(
        this.execute(this.running, { kind: 'batch-register', lifetime: { kind: 'persistent' }, items }),
      );
    }
  }

  /** Any running member. */
  get running(): string {
    return this.members.find(({ replica }) => replica?.phase === 'serving')?.id ?? '';
  }

  /** The instance's condition on a member; undefined: neither failing nor drained. */
  condition(id: string, member: string = this.running): InstanceCondition | undefined {
    const view = this.replica(member).state.view('default', 'web', id);
    if (view === undefined) throw new Error(`${id} is not registered`);
    return conditionOf(view);
  }

  failure(id: string): number {
    return this.condition(id)?.failure ?? 0;
  }
}

export function specOf(
  service: string,
  id: string,
  port: number,
  check: HealthCheck | readonly HealthCheck[] | undefined,
): Uint8Array {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }];
  const [first, ...moreChecks] = [check ?? []].flat();
  const checks = first === undefined ? {} : { check: first, moreChecks };
  const spec = v1.InstanceSpec.encode({ service, id, endpoints, ...checks });
  return new Uint8Array(spec.finish());
}
