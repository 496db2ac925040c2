import * as z from 'zod';
import { answered, count, document, flag, list, part, text, watcher, written } from './json-parts.ts';

// What `rollcall route` and `rollcall secure` print with `--output json`.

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

export const policyDocuments = {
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
