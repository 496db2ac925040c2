import { must } from '../../../base/assert.ts';
import { isSilence } from '../../../domain/instances/check-failures.ts';
import {
  isCallable,
  isOffered,
  metaOf,
  socketsOf,
  specOf,
  specRevisionOf,
  storedConditionOf,
} from '../codecs/view-codec.ts';
import {
  addMissing,
  countMissing,
  dropMissing,
  findMissing,
  missingAtAddressOf,
  missingViewsIn,
} from '../tables/missing-table.ts';
import { failOpenOf } from '../tables/policy-table.ts';
import type { TableReader } from '../tables/table.ts';
import type { StoredTable, TableEntry } from '../tables/table-store.ts';
import type { InstanceName, StateMachineLimits } from '../types.ts';

interface Parts {
  readonly limits: StateMachineLimits;
  readonly missing: StoredTable;
  readonly policies: TableReader;
}

/** Updates the missing instances for one entry. Each update shares the revision of the change that caused it. */
export class MissingChanges {
  readonly #parts: Parts;
  readonly #entry: TableEntry;
  /** Limits the work of one entry. The leader later drops any other missing instances whose address was reused. */
  #addressMatchesLeft: number;

  constructor(parts: Parts, entry: TableEntry) {
    this.#parts = parts;
    this.#entry = entry;
    this.#addressMatchesLeft = parts.limits.eventsPerRevisionMax;
  }

  /** Keeps an instance even if its check got no response: a partition can fail the check before the lease ends. */
  expired(name: InstanceName, view: Uint8Array): void {
    const { limits, missing, policies } = this.#parts;
    if (!this.#entry.allows('missing-instances') || failOpenOf(policies, name).mode !== 'full') return;
    if (countMissing(missing, name) >= limits.missingPerServiceMax) return;
    const fits =
      countMissing(missing) < limits.missingMax && missing.size.bytes + view.length <= limits.missingBytesMax;
    if (!fits && !this.#fitsReserve(name.namespace, view)) return;
    const failure = storedConditionOf(view)?.failure ?? 0;
    if (!isOffered(view) || (failure !== 0 && !isSilence(failure)) || socketsOf(specOf(view)).length === 0) return;
    missing.amend(this.#entry, (turn) => addMissing(turn, name, view, failure === 0 ? 'unchecked' : 'silent'));
  }

  /** Hot path: runs for every registration. */
  put(name: InstanceName, view: Uint8Array): void {
    const { missing } = this.#parts;
    if (countMissing(missing) === 0) return;
    if (findMissing(missing, name) !== undefined) this.#drop(name);
    if (!isCallable(view)) return;
    const older: InstanceName[] = [];
    for (const other of missingAtAddressOf(missing, specOf(view))) {
      if (this.#addressMatchesLeft === 0) break;
      this.#addressMatchesLeft -= 1;
      const { incarnation } = must(findMissing(missing, other), 'missing instance of an address');
      if (incarnation < specRevisionOf(metaOf(view))) older.push(other);
    }
    for (const other of older) this.#drop(other);
  }

  /** Handles the deregistration of an instance that is not registered. @param incarnation 0: any. */
  deregistered(name: InstanceName, incarnation: number): void {
    const found = findMissing(this.#parts.missing, name);
    if (found === undefined || (incarnation !== 0 && incarnation !== found.incarnation)) return;
    this.#entry.changeRecords(1);
    this.#drop(name);
  }

  /** A further tenth of both limits is for namespaces that use at most a hundredth of each. */
  #fitsReserve(namespace: string, view: Uint8Array): boolean {
    if (!this.#entry.allows('missing-reserve')) return false;
    const { limits, missing } = this.#parts;
    const { missingBytesMax, missingMax } = limits;
    const fits = (count: number, bytes: number, percent: number): boolean =>
      100 * (count + 1) <= percent * missingMax && 100 * (bytes + view.length) <= percent * missingBytesMax;
    let [count, bytes] = [0, 0];
    for (const other of missingViewsIn(missing, namespace)) {
      if (!fits(count, bytes, 1)) return false;
      count += 1;
      bytes += other.length;
    }
    return fits(count, bytes, 1) && fits(countMissing(missing), missing.size.bytes, 110);
  }

  #drop(name: InstanceName): void {
    this.#parts.missing.amend(this.#entry, (turn) => dropMissing(turn, name));
  }
}
