import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { nodeService } from '../../domain/instances/placed-id.ts';
import { nodeLimits, type SyncRequest } from '../../frontends/consul/agent-protocol.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';
import type { CheckResult } from '../checks/check-result.ts';
import { RunningCheck } from '../checks/running-check.ts';
import { agentLimits } from '../limits.ts';
import type { TokenPermissions } from '../members/known-permissions.ts';
import {
  type CheckDefinition,
  type Definitions,
  type Identified,
  keyOf,
  type LocalCheck,
  type LocalService,
  type Maintenance,
  planFor,
  type ServiceDefinition,
} from './definitions.ts';
import { type PendingChange, PendingChanges } from './pending-changes.ts';

/** Cluster properties reported by the last sync. */
export interface ClusterFacts {
  readonly datacenter: string;
  /** Whether the members scope ids by service. */
  readonly isScoped: boolean;
}

export interface SavedState {
  readonly cluster?: ClusterFacts | undefined;
  readonly permissions?: readonly TokenPermissions[] | undefined;
  readonly services: readonly LocalService[];
  readonly checks: readonly LocalCheck[];
  readonly maintenance: readonly Maintenance[];
  readonly pending?: readonly PendingChange[] | undefined;
}

/** Updates of TTL checks are saved only with each sync, so a crash may lose those of this period. */
const unsavedMsMax = 10_000;
const formerUsersMax = 16;
const undone: CheckResult = { status: 'critical', output: 'The members have rejected the last update of this check' };

export const nodeItself: Identified = { service: nodeService, id: '' };

/** The registrations of the node, and their running checks. All maps use `keyOf`. */
export class LocalState {
  readonly services = new Map<string, LocalService>();
  readonly checks = new Map<string, LocalCheck>();
  readonly maintenance = new Map<string, Maintenance>();
  readonly pending: PendingChanges;
  cluster: ClusterFacts;
  readonly #running = new Map<string, RunningCheck>();
  readonly #clock: Clock;
  readonly #onChange: (id: string, result: CheckResult) => void;
  #isRunning = false;

  constructor(saved: SavedState | undefined, clock: Clock, onChange: (id: string, result: CheckResult) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
    this.pending = new PendingChanges(saved?.pending ?? []);
    this.cluster = saved?.cluster ?? { datacenter: '', isScoped: false };
    for (const each of saved?.services ?? []) this.services.set(keyOf(each), each);
    for (const each of saved?.checks ?? []) this.checks.set(keyOf(each), each);
    for (const each of saved?.maintenance ?? []) this.maintenance.set(keyOf(each), each);
  }

  /** Starts the checks. Those that the members have accepted keep their stored status until they have a result. */
  resume(): void {
    this.#isRunning = true;
    for (const check of this.checks.values())
      this.#run(check, check.isAccepted === true ? undefined : this.resultFor(check));
  }

  stop(): void {
    this.#isRunning = false;
    for (const running of this.#running.values()) running.stop();
  }

  saved(): SavedState {
    const { checks, cluster, maintenance, services } = this;
    return {
      cluster,
      services: [...services.values()],
      checks: [...checks.values()],
      maintenance: [...maintenance.values()],
      pending: this.pending.all(),
    };
  }

  /** @param delayed The report must not commit these changes with the agent's permissions. */
  report(delayed: readonly PendingChange[]): Pick<SyncRequest, 'Checks' | 'ScopedServices' | 'Services'> {
    const removed = (kind: PendingChange['kind'], present: ReadonlyMap<string, unknown>): readonly Identified[] =>
      delayed.filter((change) => change.kind === kind && !present.has(keyOf(change)));
    const updated = new Set(delayed.filter(({ kind }) => kind === 'result').map(keyOf));
    const defined = new Set(delayed.filter(({ kind }) => kind === 'check').map(keyOf));
    const all = [...this.checks.values()];
    // Without scoped ids, the last entry for an id wins. A check whose service is unknown could match another team's.
    const pending = all.filter(({ isAccepted, service }) => isAccepted !== true && service !== '');
    const Checks = [...pending, ...all.filter(({ isAccepted }) => isAccepted)].map((check) => {
      // An expired TTL is the agent's own finding.
      const isUpdated = updated.has(keyOf(check)) && (check.update?.expiresMs ?? 0) > this.#clock.wallMs();
      const result = isUpdated || defined.has(keyOf(check)) ? undefined : this.running(check)?.result;
      return { ID: check.id, Service: check.service, ...(result && { Status: result.status, Output: result.output }) };
    });
    const services = [...removed('service', this.services), ...this.services.values()];
    return {
      Services: services.map(({ id }) => id),
      ScopedServices: services.map(keyOf),
      Checks: [...removed('check', this.checks).map(({ id, service }) => ({ ID: id, Service: service })), ...Checks],
    };
  }

  running(check: Identified): RunningCheck | undefined {
    return this.#running.get(keyOf(check));
  }

  /**
   * Whether a check removes its service. Nothing undoes that, so a pending check or result must first be accepted,
   * unless the members have never had the service.
   */
  isOverdue(check: LocalCheck): boolean {
    if (this.running(check)?.isOverdue !== true) return false;
    const { pending } = this;
    if ((pending.get('check', check) ?? pending.get('result', check)) === undefined) return true;
    const service = { service: check.service, id: check.serviceId };
    return pending.get('service', service) !== undefined && !pending.existed('service', service);
  }

  servicesWithId(id: string): readonly LocalService[] {
    return [...this.services.values()].filter((each) => each.id === id);
  }

  checksWithId(id: string): readonly LocalCheck[] {
    return [...this.checks.values()].filter((each) => each.id === id);
  }

  checksOf({ id, service }: Identified): readonly LocalCheck[] {
    return [...this.checks.values()].filter((check) => check.serviceId === id && check.service === service);
  }

  /** The services that have a service or check id of these definitions. */
  usersOfIds(added: Definitions): readonly string[] {
    const users = (['services', 'checks'] as const).flatMap((kind) => {
      const ids = new Set(added[kind].map(({ id }) => id));
      return [...this[kind].values()].filter(({ id }) => ids.has(id)).map(({ service }) => service);
    });
    return [...new Set(users)].filter((service) => service !== '');
  }

  /** Whether a file gives one of these ids to another service. */
  isSharedWithFile(added: Definitions): boolean {
    return (['services', 'checks'] as const).some((kind) =>
      [...this[kind].values()].some(
        (other) =>
          other.isFromFile && added[kind].some(({ id, service }) => id === other.id && service !== other.service),
      ),
    );
  }

  /** Removes what the `replaced` services have under the ids of these definitions. */
  releaseIds(added: Definitions, replaced: readonly string[]): void {
    for (const service of replaced) {
      for (const each of added.services) if (each.service !== service) this.removeService({ service, id: each.id });
      for (const each of added.checks) if (each.service !== service) this.removeCheck({ service, id: each.id });
    }
  }

  /**
   * @param isOwn Set if the caller shares the node with other teams, for which some capacity stays reserved.
   * @throws BadRequest if the node cannot hold these too.
   */
  checkLimits(added: Definitions, isOwn?: (service: string) => boolean): void {
    const { reservedEntries } = agentLimits;
    for (const kind of ['services', 'checks'] as const) {
      const max = nodeLimits[`${kind}Max`];
      const count = added[kind].filter((each) => !this[kind].has(keyOf(each))).length;
      // A removal frees its place only once the members have accepted it, since it may be undone.
      const addedKeys = new Set(added[kind].map(keyOf));
      const removed = this.pending
        .all()
        .filter((each) => `${each.kind}s` === kind && !this[kind].has(keyOf(each)) && !addedKeys.has(keyOf(each)));
      const total = this[kind].size + count + removed.length;
      if (total > max) throw new BadRequest(`A node can have at most ${max} ${kind}; deregister some first`);
      if (isOwn === undefined || count === 0 || total <= max - reservedEntries) continue;
      if ([...this[kind].values()].filter(({ service }) => isOwn(service)).length + count <= reservedEntries) continue;
      throw new BadRequest(
        `The last ${reservedEntries} ${kind} of a node are reserved for callers that have fewer; deregister some first`,
      );
    }
  }

  /** Replaces the definitions that come from files. The next sync registers those that have changed. */
  setFiles(files: Definitions): void {
    const { checks, services } = this.cluster.isScoped ? files : this.#withoutReplaced(files);
    const former = [...this.checks.values()].filter(({ isFromFile }) => isFromFile);
    // If no file defines a check's service, keep the service that the members chose.
    const placed = checks.map((check) => {
      const service = check.service || former.find((each) => isSame(check, each))?.service;
      return { ...check, service: service ?? '' };
    });
    this.checkLimits({ services, checks: placed });
    const [serviceKeys, checkKeys] = [new Set(services.map(keyOf)), new Set(placed.map(keyOf))];
    for (const [key, each] of this.services) if (each.isFromFile && !serviceKeys.has(key)) this.removeService(each);
    for (const each of former) if (!checkKeys.has(keyOf(each))) this.removeCheck(each);
    for (const each of services) if (!isSame(each, this.services.get(keyOf(each)))) this.putService(each);
    for (const each of placed)
      if (!isSame(each, this.checks.get(keyOf(each)))) this.putCheck(each, this.resultFor(each), false);
    this.pending.forgetFiles();
  }

  /** The status to register a check with: a program that registers again must not become critical. */
  resultFor(check: LocalCheck): CheckResult | undefined {
    const { initial, invalid } = planFor(check);
    const running = this.running(check);
    if (running !== undefined && invalid === undefined) return running.result;
    const { update } = check;
    return update !== undefined && update.expiresMs > this.#clock.wallMs() ? update : initial;
  }

  /** @param isAccepted Whether the members have this definition. Otherwise the next sync registers it. */
  putService(service: ServiceDefinition, isAccepted: boolean = false): void {
    const { digest: _, ...definition }: LocalService = service;
    const former = this.services.get(keyOf(service));
    const { drain, formerUsers } = former ?? {};
    this.pending.note('service', service, former);
    this.services.set(keyOf(service), { ...definition, drain, formerUsers, ...(isAccepted && { digest: '' }) });
  }

  /** Records a check, and runs it. */
  putCheck(check: LocalCheck, result: CheckResult | undefined, isAccepted: boolean): void {
    const former = this.checks.get(keyOf(check));
    const running = this.running(check);
    this.pending.note('check', check, former);
    // A program that registers again restarts its TTL; a sync does not.
    const mayContinue = running?.plan.probing !== undefined || former === check;
    if (former !== undefined && mayContinue && isSame(check, former) && running?.result === result) {
      former.isAccepted ||= isAccepted;
      return;
    }
    const { ttlMs } = planFor(check);
    const update =
      ttlMs > 0 && result !== undefined ? { expiresMs: this.#clock.wallMs() + ttlMs, ...result } : undefined;
    const recorded = { ...check, isAccepted, update };
    this.checks.set(keyOf(check), recorded);
    this.#run(recorded, result);
  }

  /** Sets the result of a TTL check, and restarts its TTL. */
  update(identified: Identified, result: CheckResult): void {
    const [check, running] = [this.checks.get(keyOf(identified)), this.running(identified)];
    if (check === undefined || running === undefined || running.plan.ttlMs === 0) return;
    this.pending.note('result', check, check.update);
    check.update = { expiresMs: this.#clock.wallMs() + running.plan.ttlMs, ...result };
    if (this.#isRunning) running.start(result);
  }

  putMaintenance(maintenance: Maintenance): void {
    this.pending.note('maintenance', maintenance, this.maintenance.get(keyOf(maintenance)));
    this.maintenance.set(keyOf(maintenance), maintenance);
  }

  removeService(service: Identified): void {
    const key = keyOf(service);
    const [former, maintenance] = [this.services.get(key), this.maintenance.get(key)];
    const mayBeAtMembers =
      former?.digest !== undefined || former?.isFromFile || this.pending.existed('service', service);
    if (former !== undefined) {
      this.pending.noteRemoval('service', service, former);
      this.services.delete(key);
      for (const other of this.servicesWithId(service.id))
        other.formerUsers = [...new Set([...(other.formerUsers ?? []), service.service])].slice(-formerUsersMax);
    }
    if (!mayBeAtMembers) {
      this.maintenance.delete(key);
      this.pending.drop('maintenance', service);
    } else if (former !== undefined && maintenance !== undefined) {
      // The service may be registered again before the members have removed it.
      this.putMaintenance({ ...maintenance, isEnabled: false });
    }
    for (const check of this.checksOf(service)) this.removeCheck(check);
  }

  removeCheck(check: Identified): void {
    const former = this.checks.get(keyOf(check));
    if (former === undefined) return;
    this.pending.noteRemoval('check', check, former);
    this.running(check)?.stop();
    this.#running.delete(keyOf(check));
    this.checks.delete(keyOf(check));
  }

  /** Puts an entry back as it was before the last step of its pending change. */
  undo(change: PendingChange): void {
    const key = keyOf(change);
    this.pending.undo(change, () => {
      if (change.kind === 'service') {
        const before = change.steps.at(-1)?.before;
        if (before === undefined) this.removeService(change);
        else this.services.set(key, before);
      } else if (change.kind === 'maintenance') {
        const before = change.steps.at(-1)?.before;
        if (before === undefined) this.maintenance.delete(key);
        else this.maintenance.set(key, before);
      } else if (change.kind === 'check') {
        this.#restoreCheck(change, change.steps.at(-1)?.before);
      } else {
        const check = this.checks.get(key);
        this.#restoreCheck(change, check && { ...check, update: change.steps.at(-1)?.before });
      }
    });
  }

  #restoreCheck(identified: Identified, check: LocalCheck | undefined): void {
    if (check === undefined) return this.removeCheck(identified);
    this.checks.set(keyOf(check), check);
    // A probe keeps its stored status until it has run. A TTL check continues with its former update, if that is valid.
    this.#run(check, planFor(check).ttlMs > 0 ? undone : undefined);
  }

  /** Without scoped ids, a definition that has lost its id to a later one must not take it back at each reload. */
  #withoutReplaced({ checks, services }: Definitions): Definitions {
    const [lastService, lastCheck] = [services, checks].map(
      (all) => new Map(all.map((each) => [each.id, keyOf(each)])),
    );
    const replaced = services.filter((each) => {
      const last = this.services.get(lastService?.get(each.id) ?? '');
      return !this.services.has(keyOf(each)) && last?.digest !== undefined;
    });
    const isReplaced = (check: CheckDefinition): boolean =>
      replaced.some(({ id, service }) => id === check.serviceId && service === check.service) ||
      (!this.checks.has(keyOf(check)) && this.checks.get(lastCheck?.get(check.id) ?? '')?.isAccepted === true);
    return {
      services: services.filter((each) => !replaced.includes(each)),
      checks: checks.filter((each) => !isReplaced(each)),
    };
  }

  #run(check: LocalCheck, result: CheckResult | undefined): void {
    if (!this.#isRunning) return;
    const { id, update } = check;
    const running = new RunningCheck(planFor(check), this.#clock, (changed) => this.#onChange(id, changed));
    this.running(check)?.stop();
    this.#running.set(keyOf(check), running);
    const leftMs = (update?.expiresMs ?? 0) - this.#clock.wallMs();
    running.start(leftMs > 0 ? update : result, Math.min(running.plan.ttlMs, Math.max(leftMs, unsavedMsMax)));
  }
}

function isSame(one: ServiceDefinition, other: ServiceDefinition | undefined): boolean {
  if (one.id !== other?.id || one.isFromFile !== other.isFromFile) return false;
  return one.token === other.token && isDeepStrictEqual(one.body, other.body);
}
