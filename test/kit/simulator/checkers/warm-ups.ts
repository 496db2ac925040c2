import type { KeyText, Observer, RunView, SimEvent } from '../types.ts';
import type { Change, Ledger } from './ledger.ts';
import type { LedgerInstance } from './views.ts';

const firstPercent = 10;
/** How late a warm-up may end once there are no more faults. */
const lateMsMax = 10_000;

/**
 * Checks the warm-up marks. A new instance begins with a tenth, but not one that its session restores. The mark of a
 * running, callable instance keeps its start, never falls, and ends. These runs never change a policy or a version.
 */
export class WarmUpChecker implements Observer {
  readonly name = 'warm-ups';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  /** When each warm-up in progress must have ended. */
  readonly #dueMs = new Map<KeyText, number>();
  #changesTo = 0;

  constructor(view: RunView, ledger: Ledger) {
    this.#view = view;
    this.#ledger = ledger;
  }

  see(event: SimEvent): void {
    if (event.kind !== 'applied') return;
    const { changes } = this.#ledger;
    for (let change = changes[this.#changesTo]; change !== undefined; change = changes[++this.#changesTo]) {
      this.#changed(change);
    }
  }

  atEnd(): void {
    for (const [key, dueMs] of this.#dueMs) {
      if (dueMs + lateMsMax < this.#view.nowMs) this.#view.breach(this.name, `${key} still warms up after ${dueMs}`);
    }
  }

  #changed(change: Change): void {
    const { after, atMs, before, key, revision } = change;
    const durationMs = this.#durationMs(key, revision);
    if (after?.warmUp === undefined || !isCallable(after)) this.#dueMs.delete(key);
    else if (!this.#dueMs.has(key) || after.warmUp.startMs !== before?.warmUp?.startMs)
      this.#dueMs.set(key, atMs + durationMs / this.#view.clockRateMin);
    const problem = after === undefined ? '' : problemOf(change, after, durationMs > 0);
    if (problem === '') return;
    this.#view.breach(this.name, `revision ${revision} gives ${key} ${percentOf(after)} %, although ${problem}`);
  }

  #durationMs(key: KeyText, revision: number): number {
    const policy = this.#ledger.policies.find(({ kind, path }) => kind === 'warm-up' && key.startsWith(`${path}/`));
    return policy?.kind === 'warm-up' && policy.revision < revision ? policy.durationMs : 0;
  }
}

function problemOf({ before, command, key }: Change, after: LedgerInstance, hasPolicy: boolean): string {
  if (!hasPolicy) return after.warmUp === undefined ? '' : 'its service has no policy';
  const registrations = command.operations.filter((each) => each.kind === 'register' && each.key === key);
  const restores = registrations.filter(({ restore }) => restore).length;
  // The log does not say which of them has made this change.
  if (restores > 0 && restores < registrations.length) return '';
  if (before === undefined) {
    if (restores > 0) return after.warmUp === undefined ? '' : 'its session has only restored it';
    return percentOf(after) === firstPercent ? '' : 'it is new';
  }
  const isRunning = restores > 0 || before.incarnation === after.incarnation;
  if (!isRunning || after.warmUp === undefined) return '';
  if (before.warmUp === undefined) return 'it has had its full share';
  if (!isCallable(before) || !isCallable(after)) return '';
  if (percentOf(after) < percentOf(before)) return `it had ${percentOf(before)} %`;
  return after.warmUp.startMs === before.warmUp.startMs ? '' : `its warm-up had begun at ${before.warmUp.startMs}`;
}

function percentOf(instance: LedgerInstance | undefined): number {
  return instance?.warmUp?.percent ?? 100;
}

function isCallable({ drained, failing }: LedgerInstance): boolean {
  return !drained && !failing;
}
