import { Quotas, type SharedQuota } from '../../../src/domain/limits/shared-quota.ts';

/** Gives every quota the same limit. */
export class SmallQuotas extends Quotas {
  readonly #limit: number;

  constructor(limit: number) {
    super();
    this.#limit = limit;
  }

  override create(name: string): SharedQuota {
    return super.create(name, this.#limit);
  }
}
