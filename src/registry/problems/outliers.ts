// Finds the part of a service's calls that best explains a symptom.
import { groupBy } from '../../base/group-by.ts';
import { bucketOf } from '../../domain/latency.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { addFigures, type Figures, type Measure, noFigures, sumOf } from '../call-stats/figures.ts';
import type { InstanceTally } from '../call-stats/tallies.ts';
import {
  addSamples,
  isWorse,
  looksWorse,
  minus,
  noSample,
  rateOf,
  type Sample,
  type Sensitivity,
  surpriseOf,
} from '../call-stats/outlier-test.ts';
import { type CalledService, getsCalls, peerGroups } from './called-service.ts';
import { placeOf } from './placement.ts';

export type Dimension = 'version' | 'instance' | 'zone' | 'caller';

export interface Search {
  readonly measure: Measure;
  readonly excessMin: number;
  readonly dimensions: readonly Dimension[];
  /** Different callers may send different requests, so only a difference for the same callers counts. */
  readonly needsSameCallers: boolean;
  /** Whether these instances count. */
  readonly includes: (id: string) => boolean;
  /** Whether the list already blames it. */
  readonly isBlamed: (dimension: Dimension, name: string) => boolean;
}

/** The calls of one version, instance, zone or caller. */
interface Part {
  readonly name: string;
  readonly figures: Figures;
  readonly instances: readonly InstanceTally[];
}

export interface Outliers {
  readonly dimension: Dimension;
  readonly measure: Measure;
  /** The worst first. */
  readonly parts: readonly [Part, ...Part[]];
  readonly own: Sample;
  readonly others: Sample;
  readonly score: number;
}

/** Each further part, and a wider dimension, must explain this much more. A listed explanation keeps a lead. */
const scores = { part: -3, blamed: 5, version: 1, instance: 0, zone: -1, caller: -2 } as const;

export function bestOutliers(service: CalledService, searches: readonly Search[]): Outliers | undefined {
  return searches
    .filter(({ measure }) => measure.of(service.tally).bad > 0)
    .flatMap((search) => search.dimensions.flatMap((dimension) => outliersIn(service, dimension, search) ?? []))
    .sort((a, b) => b.score - a.score)[0];
}

function outliersIn(service: CalledService, dimension: Dimension, search: Search): Outliers | undefined {
  const { excessMin, isBlamed, measure, needsSameCallers } = search;
  const all = partsOf(service, dimension, search);
  const sampleOf = ({ figures }: Part): Sample => measure.of(figures);
  const total = (parts: readonly Part[]): Sample => parts.map(sampleOf).reduce(addSamples, noSample);
  const sensitivityFor = ({ name }: Part): Sensitivity => ({
    excessMin,
    rateMin: measure.rateMin,
    isKnown: isBlamed(dimension, name),
  });
  // Members send only some callers.
  const whole = dimension === 'caller' ? measure.of(service.tally) : total(all);
  const suspects = new Set(
    all.filter((part) => looksWorse(sampleOf(part), minus(whole, sampleOf(part)), sensitivityFor(part))),
  );
  if (suspects.size === 0) return undefined;
  // A peer must work now. Callers may avoid it since a shared fault began, so that its figures are those from before.
  const works = ({ id, lastFailedPercent = 0, lastQuickest = 0 }: InstanceTally): boolean =>
    lastFailedPercent < thresholds.criticalPercent &&
    lastQuickest <= bucketOf(measure.limitUs ?? Infinity) &&
    getsCalls(service, id);
  const isPeer = (part: Part): boolean =>
    !suspects.has(part) && (part.instances.length === 0 || part.instances.some(works));
  const found = (dimension === 'instance' ? peerGroups(service, all, ({ name }) => name) : [all]).flatMap((group) => {
    const peers = group.filter(isPeer);
    const others = dimension === 'caller' ? minus(whole, total([...suspects])) : total(peers);
    const foreign = needsSameCallers && dimension === 'instance' ? ~callersOf(peers) : 0;
    return group.filter(
      (part) =>
        suspects.has(part) &&
        (callersOf([part]) & foreign) === 0 &&
        isWorse(sampleOf(part), others, sensitivityFor(part)),
    );
  });
  const [worst, ...rest] = found.sort((a, b) => rateOf(measure.of(b.figures)) - rateOf(measure.of(a.figures)));
  if (worst === undefined) return undefined;
  const own = total(found);
  const others = minus(whole, own);
  const lead = found.some(({ name }) => isBlamed(dimension, name)) ? scores.blamed : 0;
  const score = surpriseOf(own, others, measure.rateMin) + found.length * scores.part + scores[dimension] + lead;
  return { dimension, measure, parts: [worst, ...rest], own, others, score };
}

function partsOf({ tally, viewOf }: CalledService, dimension: Dimension, { includes }: Search): Part[] {
  if (dimension === 'caller') {
    const callers = groupBy(
      tally.versions.flatMap(({ troubled }) => troubled),
      ({ caller }) => caller,
    );
    return Array.from(callers, ([name, own]) => ({ name, figures: sumOf(own), instances: [] }));
  }
  if (dimension === 'version') {
    // Without a version, only an id shows that a call has reached an instance.
    return tally.versions
      .filter(({ instances, version }) =>
        instances.length === 0 ? version !== '' : instances.some(({ id }) => includes(id)),
      )
      .map((each) => ({
        name: each.version,
        figures: each.version ? each : sumOf(each.instances),
        instances: each.instances,
      }));
  }
  const nameOf = ({ id }: InstanceTally): string => {
    const view = dimension === 'zone' ? viewOf(id) : undefined;
    return dimension === 'instance' ? id : view === undefined ? '' : placeOf(view).zone;
  };
  const called = tally.versions.flatMap(({ instances }) => instances).filter(({ id }) => includes(id));
  return Array.from(groupBy(called, nameOf), ([name, instances]) => {
    const figures = instances.length === 1 ? instances[0] : instances.reduce(addFigures, noFigures);
    return { name, figures, instances };
  }).filter(({ name }) => name !== '');
}

function callersOf(parts: readonly Part[]): number {
  return parts.flatMap(({ instances }) => instances).reduce((bits, { callers = 0 }) => bits | callers, 0);
}
