import { hash } from 'node:crypto';
import type { ConfigEntry } from './config-types.ts';
import { releasedKeyOf } from './next-key.ts';

// Gradual releases are implemented in the client only. The key `web/timeout/.next` holds the next value of
// `web/timeout`, and its `flags` hold the percentage of instances that get it.

/**
 * Whether a release at this percentage includes the instance. Instances stay included as the percentage grows. The key
 * is not hashed, so related keys reach the same instances.
 * @internal
 */
export function isReached(instance: string, percent: number): boolean {
  return Number.parseInt(hash('sha256', instance).slice(0, 8), 16) * 100 < percent * 2 ** 32;
}

/**
 * The values that an instance gets, by their keys.
 *
 * @param instance Its id; undefined: no release reaches it.
 * @internal
 */
export function valuesFor(entries: Iterable<ConfigEntry>, instance: string | undefined): Map<string, ConfigEntry> {
  const values = new Map<string, ConfigEntry>();
  const next: [string, ConfigEntry][] = [];
  for (const entry of entries) {
    const released = releasedKeyOf(entry.key);
    if (released === undefined) values.set(entry.key, entry);
    else if (instance !== undefined && isReached(instance, entry.flags)) next.push([released, entry]);
  }
  for (const [key, entry] of next) values.set(key, entry);
  return values;
}
