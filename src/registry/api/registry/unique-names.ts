import { quoted } from '../../../domain/limits/field-checks.ts';
import { invalidField } from '../../../domain/errors.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';

/** Rejects a request that names an instance twice, since the order of the two changes would be ambiguous. */
export class UniqueNames {
  readonly #seen = new Set<string>();

  /** @throws RollcallError INVALID_FIELD with `path` if the instance was named before. */
  add(path: string, { namespace, service, id }: InstanceName): void {
    // No part may hold a slash.
    const key = `${namespace}/${service}/${id}`;
    if (this.#seen.has(key)) throw invalidField(path, `names ${quoted(key)} again, instances must be unique`);
    this.#seen.add(key);
  }
}
