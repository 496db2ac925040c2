import { assert } from '../../../base/assert.ts';
import { Column } from '../collections/column.ts';

/** Lease owners by slot. A few identities own many leases, so names are interned. */
export class LeaseOwners {
  /** Name index by slot. 0 means unowned. */
  readonly #numbers = new Column((length) => new Uint32Array(length));
  readonly #byName = new Map<string, number>();
  readonly #names: string[] = [''];
  readonly #leases: number[] = [0];
  readonly #free: number[] = [];

  get(slot: number): string {
    return this.#names[this.#numbers.get(slot)] ?? '';
  }

  /** Unowned leases are not counted. */
  countOf(owner: string): number {
    return this.#leases[this.#byName.get(owner) ?? 0] ?? 0;
  }

  /** @param owner '' for an unowned lease. */
  set(slot: number, owner: string): void {
    const before = this.#numbers.get(slot);
    if (before !== 0) this.#release(before);
    this.#numbers.set(slot, owner === '' ? 0 : this.#take(owner));
  }

  #take(owner: string): number {
    const number = this.#byName.get(owner) ?? this.#free.pop() ?? this.#names.length;
    this.#byName.set(owner, number);
    this.#names[number] = owner;
    this.#leases[number] = (this.#leases[number] ?? 0) + 1;
    return number;
  }

  #release(number: number): void {
    const left = (this.#leases[number] ?? 0) - 1;
    assert(left >= 0, 'more leases ended than an owner had');
    this.#leases[number] = left;
    if (left > 0) return;
    this.#byName.delete(this.#names[number] ?? '');
    this.#names[number] = '';
    this.#free.push(number);
  }
}
