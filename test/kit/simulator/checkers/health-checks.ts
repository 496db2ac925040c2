import type { KeyText, Observer, RunView, SimEvent } from '../types.ts';
import type { Change, Ledger } from './ledger.ts';

type Probed = Extract<SimEvent, { kind: 'probed' }>;

/** One member's latest check result for an instance. */
interface Found {
  /** When the result last changed. */
  sinceMs: number;
  atMs: number;
  fails: boolean;
  /** It failed now or before. */
  readonly failedOnce: boolean;
}

/** After this long without faults, a leader knows who checks, and has an aggregate status from two checks. */
export const quietMs = 10_000;

/**
 * Checks the logged health status against the members' results. An instance fails only if a member saw it fail. Without
 * faults, two such members are necessary and sufficient. At the end, when all targets are healthy, none is failing.
 */
export class HealthChecks implements Observer {
  readonly name = 'verdicts';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #found = new Map<KeyText, Map<string, Found>>();
  /** Infinity while there may be faults. */
  #disturbedMs = Number.POSITIVE_INFINITY;
  #changesTo = 0;

  constructor(view: RunView, ledger: Ledger) {
    this.#view = view;
    this.#ledger = ledger;
  }

  see(event: SimEvent): void {
    if (event.kind === 'probed') this.#probed(event);
    else if (event.kind === 'applied') this.#follow();
    else if (event.kind === 'phase' && event.phase === 'liveness') this.#disturbedMs = this.#view.nowMs;
    else if (event.kind === 'down' || event.kind === 'started' || event.kind === 'role') {
      this.#disturbedMs = Math.max(this.#disturbedMs, this.#view.nowMs);
    }
  }

  atEnd(): void {
    for (const [key, found] of this.#found) {
      const instance = this.#ledger.at(key, this.#ledger.revision);
      if (instance?.failing !== true) continue;
      const text = [...found].map(([member, { atMs, fails }]) => `${member} at ${atMs}: ${fails ? 'fails' : 'works'}`);
      this.#view.breach(this.name, `${key} works, and is failing at the end (${text.join(', ')})`);
    }
  }

  get #isQuiet(): boolean {
    return this.#view.nowMs - this.#disturbedMs > quietMs;
  }

  #probed({ member, key, failure }: Probed): void {
    const { nowMs } = this.#view;
    let ofKey = this.#found.get(key);
    if (ofKey === undefined) this.#found.set(key, (ofKey = new Map()));
    const fails = failure > 0;
    const known = ofKey.get(member);
    if (known?.fails === fails) known.atMs = nowMs;
    else ofKey.set(member, { sinceMs: nowMs, atMs: nowMs, fails, failedOnce: fails || known?.failedOnce === true });
    if (fails && this.#isQuiet) this.#checkFound(key, [...ofKey.values()]);
  }

  /** Detects two members that have seen a failure for longer than the leader needs to log it. */
  #checkFound(key: KeyText, found: readonly Found[]): void {
    const sinceMs = this.#view.nowMs - quietMs;
    const recent = found.filter(({ atMs }) => atMs >= sinceMs);
    if (recent.length < 2 || recent.some(({ fails, sinceMs: from }) => !fails || from > sinceMs)) return;
    const instance = this.#ledger.at(key, this.#ledger.revision);
    if (instance === undefined || instance.failing) return;
    const changedMs = this.#ledger.changeAt(key, instance.modifyRevision)?.atMs ?? Number.POSITIVE_INFINITY;
    if (changedMs > sinceMs) return;
    this.#view.breach(
      this.name,
      `${recent.length} members find ${key} failing since before ${sinceMs}, the log does not`,
    );
  }

  #follow(): void {
    const { changes } = this.#ledger;
    for (let change = changes[this.#changesTo]; change !== undefined; change = changes[++this.#changesTo]) {
      if (change.command.kind === 'judge-instances') this.#judged(change);
    }
  }

  #judged({ key, revision, after }: Change): void {
    // It may work again because its check is gone, or all members that could check it.
    if (after?.failing !== true) return;
    const found = [...(this.#found.get(key)?.values() ?? [])];
    const where = `revision ${revision} says that ${key} fails`;
    if (!found.some(({ failedOnce }) => failedOnce)) {
      this.#view.breach(this.name, `${where}, and no member has found that`);
    }
    if (!this.#isQuiet) return;
    const recentMs = this.#view.nowMs - quietMs;
    const proofs = found.filter((one) => one.fails && one.atMs >= recentMs);
    if (proofs.length >= 2) return;
    this.#view.breach(this.name, `${where}, only ${proofs.length} members found that since ${recentMs}`);
  }
}
