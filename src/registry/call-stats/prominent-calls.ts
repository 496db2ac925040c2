import { percentileUs } from '../../domain/latency.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import type { RecentCallsRequest } from '../../gen/peer-queries.ts';
import { type Figures, measures } from './figures.ts';
import type { InstanceTally, VersionTallies, VersionTally } from './tallies.ts';

// Chooses the figures to keep when not all of them fit.

/** Overhead per row: numbers, tags and length prefixes. */
const rowHeadBytesMax = 60;
/** For the further number of a version. */
const versionBytesMax = 10;
const contextBytesMax = 32;
const reasonsBytesMax = 96;

/**
 * How much an instance stands out. It is 1 at 5 % failed calls, at 90 % rejections, or at twice the usual latency.
 *
 * @param usualUs The median of its version.
 */
export function prominence(figures: Figures, usualUs: number | undefined): number {
  const { calls, clientErrors, latency } = figures;
  const slowness = usualUs === undefined ? 0 : (percentileUs(latency, 50) ?? 0) / usualUs;
  return Math.max((20 * measures.failed.of(figures).bad) / calls, clientErrors / calls / 0.9, slowness / 2);
}

/** Truncates to one response. Instances get only the space that versions leave, and still count in their version. */
export function fitting(all: VersionTallies, limits: Omit<RecentCallsRequest, 'name'>): VersionTallies {
  let bytes = 0;
  const fits = (size: number): boolean => (bytes += size) <= apiLimits.pageBytesMax;
  const versions = all.versions
    .toSorted((a, b) => b.errors - a.errors || b.calls - a.calls)
    .filter((each, i) => i < limits.versionsMax && fits(versionBytesOf(each)));
  const instances = versions.flatMap((each) => each.instances);
  const wholeBytes = instances.reduce((sum, each) => sum + bytesOf(each.id, each), bytes);
  if (instances.length <= limits.instancesMax && wholeBytes <= apiLimits.pageBytesMax) {
    return { versions, truncated: all.truncated || versions.length < all.versions.length };
  }
  const kept = new Set(ranked(versions).filter((each, i) => i < limits.instancesMax && fits(bytesOf(each.id, each))));
  return {
    versions: versions.map((each) => ({ ...each, instances: each.instances.filter((one) => kept.has(one)) })),
    truncated: true,
  };
}

/** Ties go by id, so that members keep the same instances. */
function ranked(versions: readonly VersionTally[]): InstanceTally[] {
  return versions
    .flatMap(({ instances, latency }) => {
      const usualUs = percentileUs(latency, 50);
      return instances.map((instance) => ({ instance, score: prominence(instance, usualUs) }));
    })
    .sort((a, b) => b.score - a.score || (a.instance.id < b.instance.id ? -1 : 1))
    .map(({ instance }) => instance);
}

function versionBytesOf(of: VersionTally): number {
  const own = versionBytesMax + contextBytesMax + bytesOf(of.target + of.version + of.unmatchedFilter, of);
  return of.troubled.reduce((sum, each) => sum + bytesOf(each.caller, each), own);
}

/** An upper limit: each bucket has a tag, and a varint that does not exceed the calls. */
function bytesOf(name: string, { calls, latency, reasons }: Figures): number {
  return (
    rowHeadBytesMax +
    (reasons ? reasonsBytesMax : 0) +
    Buffer.byteLength(name) +
    latency.counts.length * (2 + Math.floor(Math.log2(calls + 1) / 7))
  );
}
