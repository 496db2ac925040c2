import * as z from 'zod';
import { failOpenModes } from '../../domain/routing/callable-set.ts';
import {
  recentCaller,
  responseFields,
  count,
  document,
  fallbackReport,
  flag,
  list,
  part,
  text,
  watcher,
  written,
} from './json-parts.ts';

// The output of `rollcall route`, `secure`, `fail-open`, `fallback` and `remote` with `--output json`.

const share = part('version-share', {
  version: text('as registered'),
  percent: count('percent of all calls, 0 to 100'),
});

const policy = part('policy', {
  namespace: text('namespace of the service'),
  service: text('name of the service'),
  route: part('route', {
    shares: list(share, 'all other versions share the rest; empty in a history: it was removed'),
    reviewAfterMs: count('after this many milliseconds it is reported as overdue'),
  })
    .describe('present if it is a route')
    .optional(),
  tls: part('service-tls', {
    trust: text('the secret with the CA certificate of the service; empty in a history: it was removed'),
    certificate: text('the secret with the certificate of the caller; empty: none'),
    names: list(z.string(), 'the certificate of an instance must have one of them; empty: any name'),
  })
    .describe('present if it names secrets')
    .optional(),
  fallback: part('fallback', {
    clusters: list(z.string(), 'the preferred one first; empty in a history: it was removed'),
    atLeast: count('calls fail over below this many callable instances'),
  })
    .describe('present if it is a fallback')
    .optional(),
  failOpen: z
    .enum(failOpenModes)
    .nullable()
    .describe('present if it is a fail-open policy; null in a history: it was removed')
    .optional(),
  identity: text('who set it'),
  reason: text('as the operator gave it; may be empty'),
  timeMs: count('when, Unix milliseconds'),
  revision: count('revision of the change'),
});

const version = part('version-calls', {
  version: text('as registered; may be empty'),
  percent: z.int().nullable().describe('its share in the route; null: the route does not name it'),
  share: z.number().describe('its current share of calls, 0 to 1'),
  callable: count('its instances that can be called'),
  registered: count('all its instances'),
});

export const clusterPlace = part('place', {
  cluster: text('as requested'),
  stale: flag('it does not respond: `ageMs` says how old the instances are'),
  gateway: text('gateway that all calls must use; empty: it is called directly'),
});

const remote = part('remote', {
  name: text('local name of the remote cluster'),
  servers: list(z.string(), 'host:port of its members'),
  gateway: text('host:port; empty: its instances are called directly'),
  clusterId: text('empty: it has sent no instances yet'),
  problem: text('human-readable text; empty: there is none'),
  identity: text('identity of the member in the remote cluster; empty: no response yet'),
  tokenExpiresMs: count('Unix milliseconds; 0: never'),
  caExpiresMs: count('when its last CA expires, Unix milliseconds; 0: no TLS'),
  services: list(z.string(), 'the first 100 that the member watches there, as `NAMESPACE/SERVICE`'),
});

export const policyDocuments = {
  'rollcall.remotes.v1': document('rollcall.remotes.v1', {
    clusterName: text('name of this cluster'),
    remotes: list(remote, 'by name, as the member that responds sees them'),
    active: list(fallbackReport, 'fallbacks that currently send calls to other clusters'),
    ...responseFields,
  }),
  'rollcall.remote-set.v1': document('rollcall.remote-set.v1', {
    name: text('as requested'),
    existed: flag('there was a cluster of this name before'),
    ...written,
  }),
  'rollcall.policies.v1': document('rollcall.policies.v1', {
    policies: list(policy, 'by service; with `--history`, the latest first'),
    ...responseFields,
  }),
  'rollcall.route.v1': document('rollcall.route.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    policy: policy.nullable().describe('its route; null: it has none'),
    versions: list(version, 'those that the route names, and those with an instance'),
    measured: list(
      part('measured-calls', {
        version: text('of the instances that were called; may be empty'),
        calls: count('each attempt counts'),
        errors: count('failed attempts'),
        totalUs: count('their total duration, in microseconds'),
        slowestUs: count('the longest one'),
      }),
      'the calls that callers have reported in the last 15 minutes, or in `--window`',
    ),
    measuredComplete: flag('false: a member did not respond, is too old, or has reached a limit'),
    disobeying: list(watcher, 'watchers that do not report that they apply routes; empty without a route'),
    recentCallers: list(recentCaller, "callers of DNS and Consul's API in the last 15 minutes; empty without a route"),
    recentCallersComplete: flag('false: there may be more'),
    ...responseFields,
  }),
  'rollcall.policy-set.v1': document('rollcall.policy-set.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    existed: flag('the service had such a policy before'),
    ...written,
  }),
} as const;
