import * as z from 'zod';
import { answered, count, document, fallbackReport, flag, list, part, text, watcher, written } from './json-parts.ts';

// What `rollcall route`, `secure`, `fallback` and `remote` print with `--output json`.

const share = part('version-share', { version: text('as registered'), percent: count('of all calls, 0 to 100') });

const policy = part('policy', {
  namespace: text('of the service'),
  service: text('whose calls it is about'),
  route: part('route', {
    shares: list(share, 'all other versions share the rest; empty in a history: it was removed'),
    reviewAfterMs: count('after so many milliseconds it is reported as overdue'),
  })
    .describe('present if it is a route')
    .optional(),
  tls: part('service-tls', {
    trust: text('the secret with the authority of the service; empty in a history: it was removed'),
    certificate: text('the secret with the certificate of the caller; empty: none'),
    names: list(z.string(), 'the certificate of an instance must have one of them; empty: any name'),
  })
    .describe('present if it names secrets')
    .optional(),
  fallback: part('fallback', {
    clusters: list(z.string(), 'the preferred one first; empty in a history: it was removed'),
    atLeast: count('below so many instances, calls leave'),
  })
    .describe('present if it is a fallback')
    .optional(),
  identity: text('who ordered it'),
  reason: text('as the operator gave it; may be empty'),
  timeMs: count('when, Unix milliseconds'),
  revision: count('of the order'),
});

const version = part('version-calls', {
  version: text('as registered; may be empty'),
  percent: z.int().nullable().describe('what the route gives it; null: the route does not name it'),
  share: z.number().describe('the part of all calls that it gets now, 0 to 1'),
  callable: count('its instances that can be called'),
  registered: count('all its instances'),
});

export const clusterPlace = part('place', {
  cluster: text('as asked for'),
  stale: flag('it does not answer: `ageMs` says how old the instances are'),
  gateway: text('through which alone it is called; empty: it is called directly'),
});

const remote = part('remote', {
  name: text('by which this cluster knows it'),
  servers: list(z.string(), 'host:port of its members'),
  gateway: text('host:port; empty: its instances are called directly'),
  clusterId: text('empty: it has sent no instances yet'),
  problem: text('for people; empty: there is none'),
  identity: text('who the member is there; empty: it has not answered yet'),
  tokenExpiresMs: count('Unix milliseconds; 0: never'),
  caExpiresMs: count('of the last of its authorities, Unix milliseconds; 0: no TLS'),
  services: list(z.string(), 'the first 100 that the member follows there, as `NAMESPACE/SERVICE`'),
});

export const policyDocuments = {
  'rollcall.remotes.v1': document('rollcall.remotes.v1', {
    clusterName: text('of this cluster'),
    remotes: list(remote, 'by name, as the member that answers sees them'),
    active: list(fallbackReport, 'the fallbacks by which calls leave now'),
    ...answered,
  }),
  'rollcall.remote-set.v1': document('rollcall.remote-set.v1', {
    name: text('as asked for'),
    existed: flag('there was a cluster of this name before'),
    ...written,
  }),
  'rollcall.policies.v1': document('rollcall.policies.v1', {
    policies: list(policy, 'by service; with `--history`, the latest first'),
    ...answered,
  }),
  'rollcall.route.v1': document('rollcall.route.v1', {
    namespace: text('as asked for'),
    service: text('as asked for'),
    policy: policy.nullable().describe('its route; null: it has none'),
    versions: list(version, 'those that the route names, and those with an instance'),
    disobeying: list(watcher, 'watchers that have not said that they obey routes; empty without a route'),
    ...answered,
  }),
  'rollcall.policy-set.v1': document('rollcall.policy-set.v1', {
    namespace: text('as asked for'),
    service: text('as asked for'),
    existed: flag('the service had such a policy before'),
    ...written,
  }),
} as const;
