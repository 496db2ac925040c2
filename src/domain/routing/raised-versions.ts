import { listText } from '../../base/text/quantities.ts';
import type { VersionShare } from './guarded-route.ts';

/**
 * The running versions that the present route names, and that would get more calls because the next one omits them.
 * That is how a mistyped rollback, or the route of the next canary, brings a bad version back.
 *
 * @param next Empty: the route is removed, which is meant to level the versions that get calls.
 * @param running The version of each registered instance. A failing one may recover.
 */
export function raisedVersions(
  present: readonly VersionShare[],
  next: readonly VersionShare[],
  running: readonly string[],
): string[] {
  const counts = Map.groupBy(running, (version) => version);
  const [before, after] = [sharesOf(present, counts), sharesOf(next, counts)];
  const omitted = [...counts.keys()].filter((version) => !next.some((share) => share.version === version));
  return present.flatMap(({ percent, version }) => {
    const [was = 0, is = 0] = [before.get(version), after.get(version)];
    // The rest of a route is meant for the only version that can take it.
    const isMeant = percent > 0 ? next.length === 0 || omitted.length === 1 : omitted.length === 1 && is === 1;
    return omitted.includes(version) && is > was + 1e-9 && !isMeant ? version : [];
  });
}

export function raisedText(versions: readonly string[]): string {
  const [version] = versions;
  const next = `name each with its share, such as ${version}=0, or first stop its instances`;
  return `the change omits ${listText(versions)}, which would then get more calls; ${next}`;
}

/** From 0 to 1. The part of a version without instances goes to the others. */
function sharesOf(route: readonly VersionShare[], counts: Map<string, unknown[]>): Map<string, number> {
  const named = new Map(route.map(({ percent, version }) => [version, percent]));
  const all = [...counts].map(([version, { length }]) => ({ version, count: length }));
  const sum = (values: Iterable<number>): number => [...values].reduce((a, b) => a + b, 0);
  const unnamed = sum(all.map(({ count, version }) => (named.has(version) ? 0 : count)));
  const parts = all.map(({ count, version }) => named.get(version) ?? ((100 - sum(named.values())) * count) / unnamed);
  const weights = sum(parts) > 0 ? parts : all.map(({ count }) => count);
  const total = sum(weights);
  return new Map(all.map(({ version }, i) => [version, (weights[i] ?? 0) / total]));
}
