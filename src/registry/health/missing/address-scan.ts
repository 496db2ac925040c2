import { isCallable, metaOf, specOf, specRevisionOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { findMissing, missingAtAddressOf, missingTableName } from '../../../core/state-machine/tables/missing-table.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { walkServices, walkViews } from '../../../core/state-machine/walk-state.ts';

const pageSize = 100;
/** Services, instances and matches in one step: a few milliseconds. */
const stepCostMax = 1_000;

/**
 * Finds missing instances whose address and port belong to a newer, callable instance of any service. The state machine
 * sees only those that register after the expiry, but a port is often reused before it.
 */
export class AddressScan {
  readonly #state: () => Registry;
  readonly #onReused: (missing: InstanceName, leaseId: number) => void;
  #scan: Iterator<number> | undefined;
  #isRequested = false;

  /** @param onReused Gets the lease of the newer instance, or 0. */
  constructor(state: () => Registry, onReused: (missing: InstanceName, leaseId: number) => void) {
    this.#state = state;
    this.#onReused = onReused;
  }

  /** A whole scan follows the current one, if any. */
  request(): void {
    this.#isRequested = true;
  }

  step(): void {
    if (this.#scan === undefined && this.#isRequested) [this.#scan, this.#isRequested] = [this.#costs(), false];
    for (let cost = 0; this.#scan !== undefined && cost < stepCostMax;) {
      const next = this.#scan.next();
      if (next.done === true) this.#scan = undefined;
      else cost += next.value;
    }
  }

  *#costs(): Generator<number, void, undefined> {
    for (const service of walkServices(this.#state, pageSize)) {
      for (const views of walkViews(this.#state, service, pageSize)) {
        for (const view of views.filter(isCallable)) yield this.#match(view);
        yield 1 + views.length;
      }
    }
  }

  #match(view: Uint8Array): number {
    const table = this.#state().table(missingTableName);
    let matches = 0;
    for (const name of missingAtAddressOf(table, specOf(view))) {
      if (++matches > stepCostMax) break;
      const meta = metaOf(view);
      if ((findMissing(table, name)?.incarnation ?? Infinity) < specRevisionOf(meta))
        this.#onReused(name, meta.leaseId);
    }
    return matches;
  }
}
