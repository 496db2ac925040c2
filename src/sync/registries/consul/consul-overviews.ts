// Responses that cover all services, and so show which of them to read again.
import * as z from 'zod';
import { consulCheck, consulNode } from './consul-responses.ts';
import { maybeList } from '../fields.ts';

/** A part of an overview, and the service or node that a change of it affects. */
export interface Subject {
  /** In lower case, since Consul ignores the case of service names. */
  readonly service?: string;
  readonly node?: string;
}

/** Keyed by a fingerprint of the part's content. */
export type Parts = ReadonlyMap<string, Subject>;

export interface Overview {
  readonly path: string;
  readonly shape: z.ZodType<Parts>;
}

function partsOf<Item>(items: readonly Item[], subjectOf: (item: Item) => Subject): Parts {
  return new Map(items.map((item) => [JSON.stringify(item), subjectOf(item)]));
}

/** Its index rises with each change of any instance, but its content shows only names and tags. */
export const catalog: Overview = {
  path: '/v1/catalog/services',
  shape: z
    .record(
      z.string(),
      maybeList(z.string()).transform((tags) => tags.sort()),
    )
    .transform((all) => partsOf(Object.entries(all), ([name]) => ({ service: name.toLowerCase() }))),
};

const checks = maybeList(consulCheck).transform((all) =>
  partsOf(all, ({ Node: node, ServiceName: name }) => (name === '' ? { node } : { service: name.toLowerCase() })),
);

/** Each of these overviews is watched by one blocking query. */
export const watchedOverviews: readonly Overview[] = [
  catalog,
  { path: '/v1/health/state/critical', shape: checks },
  { path: '/v1/health/state/warning', shape: checks },
  {
    path: '/v1/catalog/nodes',
    shape: z.array(consulNode).transform((all) => partsOf(all, ({ Node: node }) => ({ node }))),
  },
];

/** The instance counts of Consul's web UI. This is not a stable API, so it only serves as a shortcut. */
export const summary: Overview = {
  path: '/v1/internal/ui/services',
  shape: z
    .array(z.object({ Name: z.string(), InstanceCount: z.number().optional(), Nodes: maybeList(z.string()) }))
    .transform((all) => partsOf(all, ({ Name: name }) => ({ service: name.toLowerCase() }))),
};

export function changedSubjects(before: Parts, now: Parts): readonly Subject[] {
  const onlyIn = (one: Parts, other: Parts): Subject[] =>
    [...one].flatMap(([text, each]) => (other.has(text) ? [] : each));
  return [...onlyIn(before, now), ...onlyIn(now, before)];
}
