import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { type CheckReport, nodeLimits } from '../../frontends/consul/agent-protocol.ts';
import { Fields } from '../../frontends/consul/body.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';
import { planOf } from '../checks/check-plan.ts';
import type { CheckResult } from '../checks/check-result.ts';
import { RunningCheck } from '../checks/running-check.ts';
import type { CheckDefinition, Definitions, ServiceDefinition } from './definitions.ts';

export interface LocalService extends ServiceDefinition {
  /** The members' digest. Undefined until they have accepted this definition, then empty until the next sync. */
  digest?: string;
}

export interface LocalCheck extends CheckDefinition {
  isAccepted?: boolean;
  /** The last update of a TTL check, with its expiry in wall-clock time. */
  update?: (CheckResult & { readonly expiresMs: number }) | undefined;
}

/** The last maintenance request for a service, or for the node if the id is empty. */
export interface Maintenance {
  readonly id: string;
  readonly isEnabled: boolean;
  readonly reason: string;
  readonly token: string | undefined;
}

export interface SavedState {
  readonly services: readonly LocalService[];
  readonly checks: readonly LocalCheck[];
  readonly maintenance: readonly Maintenance[];
}

/** Updates of TTL checks are saved only with each sync, so a crash may lose those of this period. */
const unsavedMsMax = 10_000;

/** The registrations of the node, and their running checks. */
export class LocalState {
  readonly services = new Map<string, LocalService>();
  readonly checks = new Map<string, LocalCheck>();
  readonly maintenance = new Map<string, Maintenance>();
  readonly #running = new Map<string, RunningCheck>();
  readonly #clock: Clock;
  readonly #onChange: (id: string, result: CheckResult) => void;

  constructor(saved: SavedState | undefined, clock: Clock, onChange: (id: string, result: CheckResult) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
    for (const each of saved?.services ?? []) this.services.set(each.id, each);
    for (const each of saved?.checks ?? []) this.checks.set(each.id, each);
    for (const each of saved?.maintenance ?? []) this.maintenance.set(each.id, each);
  }

  /** Starts the checks that the members had accepted before a restart. */
  resume(): void {
    for (const check of this.checks.values()) if (check.isAccepted === true) this.#run(check, undefined);
  }

  stop(): void {
    for (const running of this.#running.values()) running.stop();
  }

  saved(): SavedState {
    const { checks, maintenance, services } = this;
    return { services: [...services.values()], checks: [...checks.values()], maintenance: [...maintenance.values()] };
  }

  reports(): readonly CheckReport[] {
    return [...this.checks.keys()].map((ID) => {
      const result = this.running(ID)?.result;
      return result === undefined ? { ID } : { ID, Status: result.status, Output: result.output };
    });
  }

  running(checkId: string): RunningCheck | undefined {
    return this.#running.get(checkId);
  }

  checksOf(serviceId: string): readonly LocalCheck[] {
    return [...this.checks.values()].filter((check) => check.serviceId === serviceId);
  }

  /** @throws BadRequest if the node cannot hold these too. */
  checkLimits(added: Definitions): void {
    for (const kind of ['services', 'checks'] as const) {
      const max = nodeLimits[`${kind}Max`];
      if (this[kind].size + added[kind].filter(({ id }) => !this[kind].has(id)).length <= max) continue;
      throw new BadRequest(`A node can have at most ${max} ${kind}; deregister some first`);
    }
  }

  /** Replaces the definitions that come from files. The next sync registers those that have changed. */
  setFiles(files: Definitions): void {
    this.checkLimits(files);
    const isRemoved = ({ id, isFromFile }: ServiceDefinition, kept: readonly ServiceDefinition[]): boolean =>
      isFromFile && !kept.some((each) => each.id === id);
    for (const each of this.services.values()) if (isRemoved(each, files.services)) this.removeService(each.id);
    for (const each of this.checks.values()) if (isRemoved(each, files.checks)) this.removeCheck(each.id);
    for (const each of files.services)
      if (!isSame(each, this.services.get(each.id))) this.services.set(each.id, { ...each });
    for (const each of files.checks) if (!isSame(each, this.checks.get(each.id))) this.checks.set(each.id, { ...each });
  }

  /** The status to register a check with: a program that registers again must not become critical. */
  resultFor(check: LocalCheck): CheckResult | undefined {
    const running = this.running(check.id);
    if (running !== undefined) return running.result;
    const { update } = check;
    return update !== undefined && update.expiresMs > this.#clock.wallMs() ? update : planFor(check).initial;
  }

  /** Records that the members have accepted a check, and runs it. */
  acceptCheck(check: LocalCheck, result: CheckResult | undefined): void {
    const former = this.checks.get(check.id);
    const running = this.running(check.id);
    const isUnchanged = former?.isAccepted === true && isSame(check, former) && running?.result === result;
    if (isUnchanged && running?.plan.probing !== undefined) return;
    const { ttlMs } = planFor(check);
    const update =
      ttlMs > 0 && result !== undefined ? { expiresMs: this.#clock.wallMs() + ttlMs, ...result } : undefined;
    const accepted = { ...check, isAccepted: true, update };
    this.checks.set(check.id, accepted);
    this.#run(accepted, result);
  }

  /** Sets the result of a TTL check, and restarts its TTL. */
  update(id: string, result: CheckResult): void {
    const [check, running] = [this.checks.get(id), this.running(id)];
    if (check === undefined || running === undefined || running.plan.ttlMs === 0) return;
    check.update = { expiresMs: this.#clock.wallMs() + running.plan.ttlMs, ...result };
    running.start(result);
  }

  removeService(id: string): void {
    this.services.delete(id);
    this.maintenance.delete(id);
    for (const check of this.checksOf(id)) this.removeCheck(check.id);
  }

  removeCheck(id: string): void {
    this.running(id)?.stop();
    this.#running.delete(id);
    this.checks.delete(id);
  }

  #run(check: LocalCheck, result: CheckResult | undefined): void {
    const { id, update } = check;
    const running = new RunningCheck(planFor(check), this.#clock, (changed) => this.#onChange(id, changed));
    this.running(id)?.stop();
    this.#running.set(id, running);
    const leftMs = (update?.expiresMs ?? 0) - this.#clock.wallMs();
    running.start(leftMs > 0 ? update : result, Math.min(running.plan.ttlMs, Math.max(leftMs, unsavedMsMax)));
  }
}

function planFor({ body }: CheckDefinition): RunningCheck['plan'] {
  return planOf(new Fields(body, ''));
}

function isSame(one: ServiceDefinition, other: ServiceDefinition | undefined): boolean {
  return one.isFromFile === other?.isFromFile && one.token === other.token && isDeepStrictEqual(one.body, other.body);
}
