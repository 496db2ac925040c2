import type { Clock } from '../../base/clock.ts';
import { ClientError } from '../client-error.ts';
import type { ConfigFound } from './config-types.ts';
import { clientLimits } from '../limits.ts';
import { type NewValue, readSchema, schemaFaults } from './schema-check.ts';
import type { ReadOptions } from '../types.ts';

type ReadKey = (key: string, options: ReadOptions) => Promise<ConfigFound>;
type Reading = Pick<ReadOptions, 'namespace' | 'signal'>;

interface Kept {
  readonly sinceMs: number;
  /** Undefined if there is no schema. */
  readonly schema: Uint8Array | undefined;
}

/**
 * Validates values before they are written; members do not. The key `web/.schema` holds a JSON Schema for an object
 * whose properties are the keys under `web/`, without that prefix.
 * @internal
 */
export class ConfigSchemas {
  readonly #read: ReadKey;
  readonly #clock: Clock;
  readonly #kept = new Map<string, Kept>();

  constructor(read: ReadKey, clock: Clock) {
    this.#read = read;
    this.#clock = clock;
  }

  /** @throws ClientError INVALID_FIELD with each value that a schema rejects. */
  async check(values: readonly NewValue[], options: Reading): Promise<void> {
    const faults = await schemaFaults(values, (key) => this.#schemaAt(key, options));
    if (faults !== undefined) throw ClientError.invalidField('value', faults);
  }

  async #schemaAt(key: string, options: Reading): Promise<Uint8Array | undefined> {
    const id = `${options.namespace}/${key}`;
    const nowMs = this.#clock.monotonicMs();
    const kept = this.#kept.get(id);
    if (kept !== undefined && nowMs - kept.sinceMs < clientLimits.schemaKeptMs) return kept.schema;
    const schema = await readSchema(async () => (await this.#read(key, options)).entry?.value);
    if (this.#kept.size >= clientLimits.schemasKeptMax) this.#kept.clear();
    this.#kept.set(id, { sinceMs: nowMs, schema });
    return schema;
  }
}
