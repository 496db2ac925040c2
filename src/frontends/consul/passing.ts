import { type CallableSet, filteredSet } from '../../domain/routing/callable-set.ts';
import { consulWeightUnit } from '../../domain/instances/registration-source.ts';
import { priorities, routingAnswer } from '../../domain/routing/routing.ts';
import type { Candidate } from '../../registry/routing/candidate.ts';
import type { ServiceEntry } from './shapes.ts';

/** The largest scaled weight. HAProxy, which templates feed with these weights, accepts no more. */
const scaledWeightMax = 256;

/**
 * Encodes the routing answer for `?passing`: the weight of each instance that gets calls, by id. Registered weights
 * stay unchanged if they express the shares.
 *
 * @param matching The ids of the instances that match the request's tags and filters.
 */
function passingWeights(whole: CallableSet<Candidate>, matching: ReadonlySet<string>): Map<string, number> {
  const set = filteredSet(
    whole,
    [...whole.registered, ...whole.instances.filter(({ missing }) => missing)].filter(({ id }) => matching.has(id)),
  );
  const called = routingAnswer(set).filter(({ priority }) => priority === priorities.called);
  const isExact = called.every(
    ({ group, instance: { warmUpPercent, weight } }) =>
      group === called[0]?.group && weight % consulWeightUnit === 0 && warmUpPercent === undefined,
  );
  const largest = called.reduce((max, { share }) => Math.max(max, share), 0);
  return new Map(
    called.map(({ instance: { id, weight }, share }) => [
      id,
      Math.max(1, Math.round(isExact ? weight / consulWeightUnit : (scaledWeightMax * share) / largest)),
    ]),
  );
}

/** An instance that a response may list, with its id in routing answers. */
export interface ListedInstance {
  readonly id: string;
  readonly entry: ServiceEntry;
}

/**
 * The entries of a `?passing` response. Yields undefined where the reader may pause.
 *
 * @param list Lists the instances of `whole`. With a filter it runs twice, since shares depend on all that match.
 * @param matches Undefined: the request has no tag or filter.
 */
export function* passingEntries(
  whole: CallableSet<Candidate>,
  list: () => Iterable<ListedInstance>,
  matches: ((entry: ServiceEntry) => boolean) | undefined,
): Generator<ServiceEntry | undefined, void, undefined> {
  const matching = new Set(matches === undefined ? whole.instances.map(({ id }) => id) : []);
  for (const listed of matches === undefined ? [] : list()) {
    if (matches?.(listed.entry) === true) matching.add(listed.id);
    yield undefined;
  }
  const weights = passingWeights(whole, matching);
  for (const listed of list()) {
    const weight = weights.get(listed.id);
    yield weight === undefined ? undefined : withWeight(listed.entry, weight);
  }
}

function withWeight(entry: ServiceEntry, weight: number): ServiceEntry {
  const { Service: service } = entry;
  if (service.Weights.Passing === weight) return entry;
  return { ...entry, Service: { ...service, Weights: { ...service.Weights, Passing: weight } } };
}
