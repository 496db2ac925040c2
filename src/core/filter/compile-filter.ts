import { assert } from '../../base/assert.ts';
import type { CompiledFilter } from './filter-matcher.ts';
import { FilterMatcher } from './filter-matcher.ts';
import { Needles } from './needles.ts';
import type { InstanceFilter, InstanceStatus, MetadataCondition, ViewMatcher } from './types.ts';
import type { VersionRange } from './version-range.ts';
import { parseVersionRange } from './version-range.ts';

/** Matches every instance. */
export const matchAll: ViewMatcher = { key: '', matches: () => true };

/** Enum values of rollcall.v1.InstanceStatus. */
const statusNumbers = { STARTING: 1, UP: 2, DRAINING: 3, DOWN: 4 } as const satisfies Record<InstanceStatus, number>;
const statusCount = Object.keys(statusNumbers).length;

/**
 * Compiles a filter. Its lists may be unsorted and contain duplicates. An empty filter compiles to `matchAll`.
 *
 * @param filter Must be within its limits and have a valid version range; anything else violates an invariant.
 */
export function compileFilter(filter: InstanceFilter): ViewMatcher {
  const tags = sorted(filter.tags);
  const metadata = withoutRepeats(filter.metadata);
  const zones = sorted(filter.zones);
  const regions = sorted(filter.regions);
  const named = sorted(filter.statuses);
  // Listing every status excludes nothing.
  const statuses = named.length === statusCount ? [] : named;
  const range = rangeOf(filter.versionRange);
  const ids = sorted(filter.ids);
  const addresses = sorted(filter.addresses);
  const ports = [...new Set(filter.ports)].sort((a, b) => a - b);
  const protocols = sorted(filter.protocols);
  const parts = [tags, metadata.map(writtenOf), zones, regions, statuses];
  const { callable } = filter;
  const newerParts = [ids, addresses, ports, protocols];
  const needsNewer = newerParts.some((part) => part.length > 0);
  const isFiltered = callable || range !== undefined || needsNewer || parts.some((part) => part.length > 0);
  // The key appears in page tokens, and members of the previous version compute it from the older parts only.
  const newest = callable ? [...newerParts, callable] : newerParts;
  const key = JSON.stringify([...parts, range?.canonical ?? '', ...(needsNewer || callable ? newest : [])]);
  const matcher = !isFiltered
    ? matchAll
    : new FilterMatcher({
        key,
        tags: new Needles(tags),
        metadata: metadata.map((condition) =>
          condition.values === undefined ? undefined : new Needles(condition.values),
        ),
        ...keysOf(metadata),
        range,
        zones: new Needles(zones),
        regions: new Needles(regions),
        statuses: statuses.map((status) => statusNumbers[status]),
        ids: new Needles(ids),
        addresses: new Needles(addresses),
        ports,
        protocols: new Needles(protocols),
        callable,
      });
  return filter.except.length === 0 ? matcher : matcherExcept(matcher, filter.except.map(compileFilter));
}

function matcherExcept(matcher: ViewMatcher, exceptions: readonly ViewMatcher[]): ViewMatcher {
  const keys = sorted(exceptions.map(({ key }) => key));
  return {
    key: JSON.stringify([matcher.key, ...keys]),
    mayNameRole: [matcher, ...exceptions].some(({ mayNameRole }) => mayNameRole === true),
    matches: (view) => matcher.matches(view) && !exceptions.some((exception) => exception.matches(view)),
  };
}

function rangeOf(text: string): VersionRange | undefined {
  if (text === '') return undefined;
  const outcome = parseVersionRange(text);
  assert(outcome.kind === 'range', 'filter has an invalid version range');
  return outcome.range;
}

interface Condition {
  readonly key: string;
  /** Undefined matches any value. */
  readonly values: readonly string[] | undefined;
}

/** Removes duplicates and sorts the conditions into a canonical order. */
function withoutRepeats(conditions: readonly MetadataCondition[]): readonly Condition[] {
  const byText = new Map<string, Condition>();
  for (const condition of conditions) {
    // `equals` is `in` with a single value.
    const values = condition.operator === 'exists' ? undefined : sorted(condition.values);
    const plain = { key: condition.key, values };
    byText.set(JSON.stringify(writtenOf(plain)), plain);
  }
  return [...byText].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, condition]) => condition);
}

function writtenOf({ key, values }: Condition): readonly (string | readonly string[])[] {
  return values === undefined ? [key] : [key, values];
}

/** Returns the metadata keys and, for each key index, its conditions. */
function keysOf(metadata: readonly Condition[]): Pick<CompiledFilter, 'keys' | 'conditionsOfKey'> {
  const keys = new Needles(sorted(metadata.map(({ key }) => key)));
  const conditionsOfKey: number[][] = Array.from({ length: keys.size }, () => []);
  for (const [i, { key }] of metadata.entries()) conditionsOfKey[keys.placeOfText(key)]?.push(i);
  return { keys, conditionsOfKey };
}

function sorted<Text extends string>(texts: readonly Text[]): readonly Text[] {
  return [...new Set(texts)].sort();
}
