import * as z from 'zod';
import { failOpenModes } from '../../domain/routing/callable-set.ts';
import { guardStates } from '../../domain/routing/guarded-route.ts';
import { zoneModes } from '../../domain/routing/zone-loads.ts';
import { rolloutOutcomes } from '../rollout/run-rollout.ts';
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

// The output of `rollcall policy`, `route`, `rollout`, `secure`, `fail-open`, `fallback` and `remote` with `--output json`.

const share = part('version-share', {
  version: text('as registered'),
  percent: count('percent of all calls, 0 to 100'),
});

const guard = part('guard', {
  version: text('the version that it compares with the others'),
  reporters: list(z.string(), 'the identities whose reports count; empty: all'),
  steps: list(z.int(), 'the percentages of its rollout; empty: it is only a guard'),
  stepTimeMs: count('the time with comparable calls that a step needs'),
  minCalls: count('the calls to the version that a step needs'),
  needsCheck: flag('the rollout continues only with a check'),
  state: z.enum(guardStates).describe('only `watching` can roll back'),
  former: list(share, 'the route that a rollback returns to'),
  startTimeMs: count('Unix milliseconds'),
  evidence: text('why the version was rolled back; otherwise empty'),
});

const compared = part('compared-calls', {
  calls: count('each attempt counts'),
  errors: count('failed attempts'),
  clientErrors: count('rejected calls, such as with 404'),
  timedCalls: count('successful calls with a known duration, outside a warm-up'),
  slowCalls: count('those of them that were slow'),
  abandoned: count('calls whose caller gave up before the response had ended'),
});

const progress = part('rollout-progress', {
  verdict: z.enum(['undecided', 'passed', 'suspect', 'rejecting', 'failing']).describe('about the present step'),
  detail: text('human-readable reason'),
  stepMs: count('the time that counts for the step'),
  stepCalls: count('the calls that count for the step'),
  canary: compared.describe('the calls to the version, in all steps'),
  others: compared.describe('the calls to the other versions'),
  slowUs: count('a longer call is slow, in microseconds; 0: unknown'),
  revealedErrorRate: z.number().describe('the lowest one that would probably have stopped it, up to 1; 0: none'),
  reporters: list(z.string(), 'the first 8 identities that have reported calls to the version'),
  newerVersions: list(
    z.string(),
    'up to 8 that get calls but are not compared, since they have appeared after the guard',
  ),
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
  guard: guard.describe('present if it is a route with a guard').optional(),
  warmUpMs: count('present if it is a warm-up; 0 in a history: it was removed').optional(),
  zones: z.enum(zoneModes).describe('present if it is a zone policy').optional(),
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
  'rollcall.rollout.v1': document('rollcall.rollout.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    outcome: z.enum(rolloutOutcomes).nullable().describe('in the last line of a rollout; otherwise null'),
    policy: policy.nullable().describe('the route; null: there is none'),
    progress: progress.nullable().describe('the last findings of its guard; null: there are none'),
    notes: list(z.string(), 'for people: a failed `--check`, and callers or versions that the verdict leaves out'),
  }),
  'rollcall.policy-set.v1': document('rollcall.policy-set.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    existed: flag('the service had such a policy before'),
    endedGuard: text('the version whose guard this change has ended; absent: none').optional(),
    ...written,
  }),
} as const;
