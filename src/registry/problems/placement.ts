import { groupBy } from '../../base/group-by.ts';
import { hostOf, stringIn } from '../../core/state-machine/codecs/host-of.ts';
import { specOf, versionAndZoneOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { walkViews } from '../../core/state-machine/walk-state.ts';
import { namesOf } from '../../domain/service-target.ts';
import { type Finding } from './finding.ts';

export type Place = Pick<Finding, 'host' | 'instance' | 'version' | 'zone'>;

const idField = 3;
const dimensions = ['host', 'version', 'zone'] as const;
export const pageMax = 250;

export function placeOf(view: Uint8Array): Place {
  const spec = specOf(view);
  return { instance: stringIn(spec, idField), host: hostOf(spec), ...versionAndZoneOf(spec) };
}

/** Visits the instances of a service, as steps for `inTurns`. */
export function* visit(state: () => Registry, target: string, see: (view: Uint8Array) => void): Generator<void, void> {
  for (const views of walkViews(state, namesOf(target), pageMax)) {
    for (const view of views) see(view);
    // A page is valid only until the next change, so its steps are counted afterwards.
    for (const _ of views) yield;
  }
}

/**
 * Marks the likely causes of findings about one service's instances. A zone or version is suspect if most of its
 * instances are affected, and most others are not. A host is suspect only if the service also runs elsewhere, or the
 * instance is gone. Only this service counts, since a reader may not see the others.
 */
export function* withSuspects(
  state: () => Registry,
  target: string,
  findings: readonly Finding[],
): Generator<void, Finding[]> {
  if (findings.length === 0) return [];
  const keysOf = (place: Place): string[] => dimensions.map((each) => `${each} ${place[each]}`);
  const sizes = new Map(findings.flatMap(keysOf).map((key) => [key, 0]));
  let total = 0;
  const count = (place: Place): void => {
    total += 1;
    for (const key of keysOf(place)) if (sizes.has(key)) sizes.set(key, (sizes.get(key) ?? 0) + 1);
  };
  yield* visit(state, target, (view) => count(placeOf(view)));
  findings.filter(({ lost }) => lost).forEach(count);
  return [...groupBy(findings, ({ kind }) => kind).values()].flatMap((own) => {
    const affected = groupBy(own.flatMap(keysOf), (key) => key);
    const suspects = (place: Finding, dimension: (typeof dimensions)[number]): boolean => {
      const key = `${dimension} ${place[dimension]}`;
      const [inside, size] = [affected.get(key)?.length ?? 0, sizes.get(key) ?? 0];
      return (
        place[dimension] !== '' &&
        2 * inside > size &&
        (dimension === 'host' ? size < total || place.lost : 2 * (own.length - inside) < total - size)
      );
    };
    return own.map((each) => ({
      ...each,
      suspectsHost: each.suspectsHost || suspects(each, 'host'),
      suspectsVersion: suspects(each, 'version'),
      suspectsZone: suspects(each, 'zone'),
    }));
  });
}
