import { isDeepStrictEqual } from 'node:util';
import { shownBody } from '../http/answer-body.ts';
import type { Answer, Failure, InstanceAnswer } from '../dispatcher.ts';

export const aggregateBounds = {
  /** Further ones are only counted. */
  conflictsMax: 1_000,
  /** Of a value that names an object: each of its conflicts repeats it. */
  keyUnitsMax: 256,
} as const;

type Item = Readonly<Record<string, unknown>>;

/** Another value for a field than that of an earlier instance, which counts. */
interface Conflict {
  readonly key: unknown;
  readonly field: string;
  /** Of the instance whose value was left out. */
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

/** Merges the objects in all answers: those with the same value of the field `key` become one. */
export function aggregate(answers: readonly InstanceAnswer[], key: string): Aggregate {
  const merged = new Map<unknown, Map<string, unknown>>();
  const failures: Failure[] = [];
  const conflicts: Conflict[] = [];
  let conflictsFound = 0;
  for (const answer of answers) {
    if ('error' in answer) {
      failures.push(answer);
      continue;
    }
    const { id } = answer;
    const items = itemsOf(answer, key);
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
          if (conflictsFound <= aggregateBounds.conflictsMax) conflicts.push({ key: name, field, id, value });
        }
      }
    }
  }
  const items = [...merged.values()].map((fields): Item => Object.fromEntries(fields));
  return { items, conflicts, furtherConflicts: conflictsFound - conflicts.length, failures };
}

/** The objects of one answer, or why it has none that can be merged. */
function itemsOf({ body: bytes, status, type }: Answer, key: string): readonly Item[] | string {
  if (status < 200 || status > 299) return `its answer has the status ${status}`;
  const { body } = shownBody(bytes, type);
  const items: readonly unknown[] = Array.isArray(body) ? body : [body];
  const isObject = (item: unknown): item is Item => typeof item === 'object' && item !== null && !Array.isArray(item);
  if (!items.every(isObject)) return 'its answer is neither a JSON object nor a list of them';
  const isNamed = (item: Item): boolean => {
    const name = Object.hasOwn(item, key) ? item[key] : undefined;
    return typeof name === 'number' || (typeof name === 'string' && name.length <= aggregateBounds.keyUnitsMax);
  };
  const unnamed = items.findIndex((item) => !isNamed(item));
  if (unnamed === -1) return items;
  const wanted = `a number or a text of up to ${aggregateBounds.keyUnitsMax} characters`;
  return `object ${unnamed + 1} of its answer has no field ${JSON.stringify(key)} with ${wanted}`;
}
