import { hash } from 'node:crypto';
import { isSchemaKey, releasedKeyOf } from './special-keys.ts';

interface StoredKey {
  readonly key: string;
  /** For a `.next` key: the percentage of instances that get its value. */
  readonly flags: number | bigint;
}

/**
 * Whether a release at this percentage includes the instance. Instances stay included as the percentage grows. The key
 * is not hashed, so related keys reach the same instances.
 */
export function isReached(instance: string, percent: number): boolean {
  return Number.parseInt(hash('sha256', instance).slice(0, 8), 16) * 100 < percent * 2 ** 32;
}

/**
 * The values that an instance gets, by key.
 *
 * @param instance Its id. If undefined, gradual releases are ignored.
 */
export function valuesFor<Entry extends StoredKey>(
  entries: Iterable<Entry>,
  instance: string | undefined,
): Map<string, Entry> {
  const values = new Map<string, Entry>();
  const next: [string, Entry][] = [];
  for (const entry of entries) {
    const released = releasedKeyOf(entry.key);
    if (released === undefined) values.set(entry.key, entry);
    else if (instance !== undefined && isReached(instance, Number(entry.flags))) next.push([released, entry]);
  }
  for (const [key, entry] of next) values.set(key, entry);
  return values;
}

/** Whether a program that follows the prefix sees this key of `valuesFor`. */
export function isSettingKey(key: string, prefix: string): boolean {
  return key.startsWith(prefix) && !isSchemaKey(key) && releasedKeyOf(key) === undefined;
}
