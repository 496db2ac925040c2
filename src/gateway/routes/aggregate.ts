import { isDeepStrictEqual } from 'node:util';
import { embeddedBody } from '../http/response-body.ts';
import type { BufferedResponse, Failure, DispatchResult } from '../dispatcher.ts';

const aggregateLimits = {
  /** Conflicts above this limit are counted but not listed. */
  conflictsMax: 1_000,
  /** The maximum length of a merge key, which each conflict repeats. */
  keyUnitsMax: 256,
} as const;

type Item = Readonly<Record<string, unknown>>;

/** A field value that differs from an earlier instance's. The earlier value wins. */
interface Conflict {
  readonly key: unknown;
  readonly field: string;
  /** The instance whose value was dropped. */
  readonly id: string;
  readonly value: unknown;
}

export interface Aggregate {
  readonly items: readonly Item[];
  readonly conflicts: readonly Conflict[];
  /** Conflicts that are not listed. */
  readonly furtherConflicts: number;
  readonly failures: readonly Failure[];
}

/** Merges the objects in all responses: those with the same value of the field `key` become one. */
export function aggregate(responses: readonly DispatchResult[], key: string): Aggregate {
  const merged = new Map<unknown, Map<string, unknown>>();
  const failures: Failure[] = [];
  const conflicts: Conflict[] = [];
  let conflictsFound = 0;
  for (const response of responses) {
    if ('error' in response) {
      failures.push(response);
      continue;
    }
    const { id } = response;
    const items = itemsOf(response, key);
    if (typeof items === 'string') {
      failures.push({ id, error: items });
      continue;
    }
    for (const item of items) {
      const name = item[key];
      const known = merged.get(name) ?? new Map<string, unknown>();
      merged.set(name, known);
      for (const [field, value] of Object.entries(item)) {
        if (!known.has(field)) known.set(field, value);
        else if (!isDeepStrictEqual(known.get(field), value)) {
          conflictsFound += 1;
          if (conflictsFound <= aggregateLimits.conflictsMax) conflicts.push({ key: name, field, id, value });
        }
      }
    }
  }
  const items = [...merged.values()].map((fields): Item => Object.fromEntries(fields));
  return { items, conflicts, furtherConflicts: conflictsFound - conflicts.length, failures };
}

/** Returns a response's objects, or the reason why they cannot be merged. */
function itemsOf({ body: bytes, status, type }: BufferedResponse, key: string): readonly Item[] | string {
  if (status < 200 || status > 299) return `its response has the status ${status}`;
  const { body } = embeddedBody(bytes, type);
  const items: readonly unknown[] = Array.isArray(body) ? body : [body];
  const isObject = (item: unknown): item is Item => typeof item === 'object' && item !== null && !Array.isArray(item);
  if (!items.every(isObject)) return 'its response is neither a JSON object nor a list of them';
  const isNamed = (item: Item): boolean => {
    const name = Object.hasOwn(item, key) ? item[key] : undefined;
    return typeof name === 'number' || (typeof name === 'string' && name.length <= aggregateLimits.keyUnitsMax);
  };
  const unnamed = items.findIndex((item) => !isNamed(item));
  if (unnamed === -1) return items;
  const wanted = `a number or a string of up to ${aggregateLimits.keyUnitsMax} characters`;
  return `object ${unnamed + 1} of its response has no field ${JSON.stringify(key)} with ${wanted}`;
}
