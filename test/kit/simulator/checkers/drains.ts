import type { Action, KeyText, Observer, Operation, Outcome, RunView, SimEvent } from '../types.ts';
import { isConditionChange } from './commands.ts';
import type { SeenRevisions } from './seen-revisions.ts';
import { type Change, type DrainChange, type Ledger, servicePath } from './ledger.ts';
import { callLine } from './call-text.ts';
import { type LedgerInstance, shown } from './views.ts';
import type { MissingChecker } from './missing.ts';

type Ok = Extract<Outcome, { kind: 'ok' }>;
type Asked = Extract<Action, { kind: 'drain' | 'undrain' | 'resolve' }>;

/** The period in which a drain is active: from its first request until it is cancelled or expires. */
interface Force {
  readonly from: number;
  /** Infinity: still active. */
  to: number;
  /** The earliest expiry, by a perfect clock. Infinity: never. */
  endsAtMs: number;
}

/** How late a drain may expire once there are no more faults. */
const lateMsMax = 10_000;

/**
 * Checks drains and Resolve. An instance that a drain covers is marked as drained at its next change, and at the latest
 * when the drain is acknowledged. A drain ends only when it is cancelled or expires. Resolve matches the state at its
 * revision. A status change leaves the rest of an instance unchanged.
 */
export class DrainChecker implements Observer {
  readonly name = 'callable';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #horizon: SeenRevisions;
  readonly #missing: MissingChecker;
  /** By service and id. */
  readonly #drains = new Map<string, Force[]>();
  #drainsTo = 0;
  #changesTo = 0;
  #waiting: { readonly operation: Operation; readonly outcome: Ok; readonly known: number }[] = [];

  constructor(view: RunView, ledger: Ledger, horizon: SeenRevisions, missing: MissingChecker) {
    this.#missing = missing;
    this.#view = view;
    this.#ledger = ledger;
    this.#horizon = horizon;
  }

  see(event: SimEvent): void {
    if (event.kind === 'returned') this.#returned(event.operation);
    else if (event.kind === 'applied') {
      this.#follow();
      if (this.#waiting.length > 0) this.#lookAgain();
    }
  }

  atEnd(): void {
    const { revision } = this.#ledger;
    for (const { operation, outcome } of this.#waiting) {
      this.#violation(operation, `answered revision ${outcome.revision}, the log ends at ${revision}`);
    }
    for (const [name, forces] of this.#drains) {
      const { to = 0, endsAtMs = 0 } = forces.at(-1) ?? {};
      const isLate = to === Number.POSITIVE_INFINITY && endsAtMs + lateMsMax < this.#view.nowMs;
      if (isLate) this.#view.breach(this.name, `the drain of ${name} should have ended by ${endsAtMs}`);
      for (const [key, { drained }] of this.#instances(name.slice(0, name.lastIndexOf('/')), revision)) {
        if (drained === this.#isDrained(key, revision)) continue;
        this.#view.breach(
          this.name,
          `at the end ${key} is ${drained ? '' : 'not '}drained, its service says otherwise`,
        );
      }
    }
  }

  /** Processes new drain and instance changes in revision order. */
  #follow(): void {
    const { changes, drains } = this.#ledger;
    for (let change = changes[this.#changesTo]; change !== undefined; change = changes[++this.#changesTo]) {
      for (let drain = drains[this.#drainsTo]; drain !== undefined; drain = drains[++this.#drainsTo]) {
        if (drain.revision > change.revision) break;
        this.#ordered(drain);
      }
      this.#changed(change);
    }
    for (let drain = drains[this.#drainsTo]; drain !== undefined; drain = drains[++this.#drainsTo])
      this.#ordered(drain);
  }

  #ordered({ kind, path, id, ttlMs, revision, atMs }: DrainChange): void {
    const name = `${path}/${id}`;
    const forces = this.#drains.get(name) ?? [];
    this.#drains.set(name, forces);
    const last = forces.at(-1);
    const inForce = last?.to === Number.POSITIVE_INFINITY ? last : undefined;
    if (kind === 'put') {
      const endsAtMs = ttlMs === 0 ? Number.POSITIVE_INFINITY : atMs + ttlMs / this.#view.clockRateMax;
      if (inForce === undefined) forces.push({ from: revision, to: Number.POSITIVE_INFINITY, endsAtMs });
      else inForce.endsAtMs = endsAtMs;
      return;
    }
    if (inForce === undefined) return;
    inForce.to = revision;
    if (kind === 'remove' || atMs >= inForce.endsAtMs) return;
    this.#view.breach(
      this.name,
      `revision ${revision} ends the drain of ${name} at ${atMs}, before ${inForce.endsAtMs}`,
    );
  }

  #changed({ key, revision, before, after, command }: Change): void {
    if (after === undefined) return;
    const where = `revision ${revision} puts ${key}`;
    if (after.drained !== this.#isDrained(key, revision)) {
      this.#view.breach(this.name, `${where} ${after.drained ? '' : 'not '}drained, its service says otherwise`);
    }
    if (!isConditionChange(command)) return;
    const same = before !== undefined && before.value === after.value && before.incarnation === after.incarnation;
    if (!same) this.#view.breach(this.name, `${where} ${shown(after)} by ${command.kind}, it was ${shown(before)}`);
  }

  #returned(operation: Operation): void {
    const { action, outcome } = operation;
    const isMeant = action.kind === 'drain' || action.kind === 'undrain' || action.kind === 'resolve';
    if (!isMeant || outcome?.kind !== 'ok') return;
    const known = this.#horizon.askedAt(operation).revision;
    const isStale = action.kind === 'resolve' && action.consistency === 'stale';
    if (outcome.revision < known && !isStale) {
      this.#violation(operation, `answered revision ${outcome.revision}, ${known} was known when it was asked`);
    }
    this.#waiting.push({ operation, outcome, known });
    this.#lookAgain();
  }

  #lookAgain(): void {
    this.#waiting = this.#waiting.filter(({ operation, outcome, known }) => {
      if (outcome.revision > this.#ledger.revision) return true;
      const action = operation.action as Asked;
      if (action.kind === 'resolve') this.#checkChoice(operation, action.service, outcome);
      else this.#checkOrder(operation, action, outcome.revision, known);
      return false;
    });
  }

  /** The response proves nothing if another operator has changed the same drain concurrently. */
  #checkOrder(
    operation: Operation,
    action: Exclude<Asked, { kind: 'resolve' }>,
    revision: number,
    known: number,
  ): void {
    const path = servicePath(action.service);
    const forces = this.#drains.get(`${path}/${action.id}`) ?? [];
    const force = forces.find(({ from, to }) => from <= revision && revision < to);
    const isDisputed = forces.some(
      ({ from, to }) => (to > known && to <= revision) || (from > known && action.kind === 'undrain'),
    );
    if (isDisputed) return;
    if (action.kind === 'undrain') {
      if (force !== undefined)
        this.#violation(operation, `acknowledged at revision ${revision}, the drain is in force`);
      return;
    }
    if (force === undefined) this.#violation(operation, `acknowledged at revision ${revision}, there is no such drain`);
    for (const [key, { drained }] of this.#instances(path, revision)) {
      if (drained || (action.id !== '' && key !== `${path}/${action.id}`)) continue;
      this.#violation(operation, `acknowledged at revision ${revision}, where ${key} is not drained`);
    }
  }

  #checkChoice(operation: Operation, service: string, { revision, ids = [], degraded = false }: Ok): void {
    const instances = [...this.#instances(servicePath(service), revision).values()].filter(({ drained }) => !drained);
    const working = instances.filter(({ failing }) => !failing);
    const missing = this.#missing
      .at(servicePath(service), revision)
      .filter(({ key }) => !this.#isDrained(key, revision));
    const passing = missing.filter(({ state }) => state === 'passing');
    const unchecked = missing.filter(({ state }) => state === 'unchecked');
    let called: readonly { readonly key: KeyText }[] = missing;
    if (2 * working.length >= instances.length + missing.length) called = working;
    else if (working.length > 0) called = [...working, ...passing];
    else if (passing.length > 0) called = [...passing, ...unchecked];
    else if (instances.length > 0) called = [...instances, ...unchecked];
    const isDegraded = called.length > working.length;
    const text = (list: readonly string[]): string => list.toSorted().join(' ');
    const expected = text(called.map(({ key }) => key.slice(key.lastIndexOf('/') + 1)));
    if (text(ids) === expected && degraded === isDegraded) return;
    const [response, meant] = [degraded, isDegraded].map((one) => (one ? 'degraded ' : ''));
    this.#violation(
      operation,
      `answered ${response}"${text(ids)}" at revision ${revision}, meant is ${meant}"${expected}"`,
    );
  }

  #isDrained(key: KeyText, revision: number): boolean {
    const path = key.slice(0, key.lastIndexOf('/'));
    const covers = ({ from, to }: Force): boolean => from <= revision && revision < to;
    return [key, `${path}/`].some((name) => this.#drains.get(name)?.some(covers) === true);
  }

  #instances(path: string, revision: number): Map<KeyText, LedgerInstance> {
    return this.#ledger.scopeAt({ service: path, prefix: '', tag: '' }, revision);
  }

  #violation(operation: Operation, text: string): void {
    this.#view.breach(this.name, `${callLine(operation)}: ${text}`);
  }
}
