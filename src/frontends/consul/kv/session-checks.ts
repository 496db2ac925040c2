import { levelAllows } from '../../../domain/feature-levels.ts';
import type { LeaderTask, LeaderTaskContext } from '../../../core/replica/leader-task.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { configTableName } from '../../../core/state-machine/tables/config-table.ts';
import {
  type KeySession,
  keySessionIn,
  keySessionsIn,
  keySessionsScope,
} from '../../../core/state-machine/tables/key-sessions.ts';
import type { ApplyOutcome, InstanceName } from '../../../core/state-machine/types.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { instanceKey } from '../../../registry/health/checked-instances.ts';
import { checkStatus, withCheckStates } from '../registrations/check-state.ts';
import { consulFieldsOf } from '../registrations/consul-fields.ts';

/** A check whose failure ends a session. */
export interface BoundCheck {
  readonly name: InstanceName;
  /** Empty: the session only needs the instance, which is the record of its node. */
  readonly id: string;
}

/** Sessions that a new leader reads in one tick. */
const scannedMax = 200;
const inFlightMax = 64;

/** The ids of an instance's checks that exist and are not critical, and '' if the instance exists. */
export function healthyCheckIds(
  state: Pick<Registry, 'view'>,
  { id, namespace, service }: InstanceName,
): ReadonlySet<string> {
  const view = state.view(namespace, service, id);
  const instance = view && rollcall.v1.InstanceView.decode(view);
  const fields = instance && consulFieldsOf(instance);
  if (instance === undefined || fields === undefined) return new Set();
  const { checks } = withCheckStates(instance, fields);
  return new Set(['', ...checks.flatMap((check) => (checkStatus(check) === 'critical' ? [] : check.id))]);
}

/** Ends each session once one of its checks is critical or gone, however briefly. */
export class SessionInvalidator implements LeaderTask {
  readonly #context: LeaderTaskContext;
  /** By lease id. */
  readonly #sessions = new Map<number, readonly BoundCheck[]>();
  /** The check ids of each session, by instance key and lease id. */
  readonly #byInstance = new Map<string, Map<number, readonly string[]>>();
  readonly #invalid = new Set<number>();
  readonly #inFlight = new Set<number>();
  #isLeader = false;
  /** The lease id after which the scan of existing sessions continues. Undefined once it is complete. */
  #cursor: number | undefined;
  /** The revision up to which new sessions are known. */
  #readTo = 0;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  lead(): void {
    this.#isLeader = true;
    this.#cursor = 0;
    this.#readTo = this.#context.state().position.revision;
  }

  follow(): void {
    this.#isLeader = false;
    for (const each of [this.#sessions, this.#byInstance, this.#invalid]) each.clear();
  }

  applied({ events, leases }: ApplyOutcome): void {
    if (!this.#isActive) return;
    this.#readNewSessions();
    if (this.#sessions.size === 0) return;
    for (const { kind, leaseId } of leases) if (kind === 'ended') this.#forget(leaseId);
    for (const { name } of events) {
      const sessions = this.#byInstance.get(instanceKey(name));
      if (sessions === undefined) continue;
      const healthy = healthyCheckIds(this.#context.state(), name);
      for (const [leaseId, ids] of sessions) if (!ids.every((id) => healthy.has(id))) this.#invalid.add(leaseId);
    }
    this.#revoke();
  }

  tick(): void {
    if (!this.#isActive) return;
    if (this.#cursor !== undefined) this.#cursor = this.#scan(this.#cursor);
    this.#revoke();
  }

  get #isActive(): boolean {
    return this.#isLeader && levelAllows(this.#context.state().featureLevel, 'key-sessions');
  }

  #scan(after: number): number | undefined {
    let count = 0;
    for (const session of keySessionsIn(this.#context.state().table(configTableName), after)) {
      this.#track(session);
      if (++count === scannedMax) return session.leaseId;
    }
    return undefined;
  }

  #readNewSessions(): void {
    const state = this.#context.state();
    const table = state.table(configTableName);
    const from = this.#readTo;
    this.#readTo = state.position.revision;
    if (table.lastChangedAt <= from) return;
    if (from < table.floor) this.#cursor = 0;
    else if (table.changedAt(keySessionsScope) > from) {
      for (const { id } of table.changes(keySessionsScope, from, this.#readTo)) {
        const session = keySessionIn(table, Number(id));
        if (session !== undefined) this.#track(session);
      }
    }
  }

  #track({ about, leaseId }: KeySession): void {
    const state = this.#context.state();
    // Sessions of older versions have no bound checks.
    if (!about.includes('"bound":') || this.#sessions.has(leaseId) || state.lease(leaseId)?.ended !== false) return;
    const { bound = [] } = JSON.parse(about) as { readonly bound?: readonly BoundCheck[] };
    this.#sessions.set(leaseId, bound);
    for (const { id, name } of bound) {
      const sessions = this.#byInstance.get(instanceKey(name)) ?? new Map<number, readonly string[]>();
      this.#byInstance.set(instanceKey(name), sessions.set(leaseId, [...(sessions.get(leaseId) ?? []), id]));
      if (!healthyCheckIds(state, name).has(id)) this.#invalid.add(leaseId);
    }
  }

  #forget(leaseId: number): void {
    for (const { name } of this.#sessions.get(leaseId) ?? []) {
      const sessions = this.#byInstance.get(instanceKey(name));
      sessions?.delete(leaseId);
      if (sessions?.size === 0) this.#byInstance.delete(instanceKey(name));
    }
    this.#sessions.delete(leaseId);
    this.#invalid.delete(leaseId);
  }

  #revoke(): void {
    for (const leaseId of this.#invalid) {
      if (this.#inFlight.size >= inFlightMax) return;
      if (this.#inFlight.has(leaseId)) continue;
      this.#inFlight.add(leaseId);
      this.#context
        .propose({ kind: 'revoke-lease', leaseId }, 'a check of the session has failed')
        .catch(this.#context.onError)
        .finally(() => this.#inFlight.delete(leaseId));
    }
  }
}
