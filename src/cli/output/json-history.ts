import * as z from 'zod';
import { cause, count, document, flag, instance, key, list, part, text } from './json-parts.ts';

// The output of `rollcall history` and `rollcall undo` with `--output json`.

const removedInstance = instance.nullable().describe('the instance before its removal, or null');

const change = part('change', {
  revision: count('revision of the change'),
  kind: z.enum(['registered', 'updated', 'removed', 'unrecognised']).describe('what happened'),
  key,
  incarnation: count('incarnation of the instance'),
  instance: instance.nullable().describe('the instance after the change; null: it was removed'),
  removedInstance,
  cause,
  reason: text('as the caller gave it'),
  timeMs: count('Unix milliseconds; 0: from before the cluster recorded it'),
  identity: text('who made the change; `system`: the cluster itself'),
  origin: text('address of the caller, or id of a member'),
  aspect: text('`route` or `drain`, if the members have updated the instance for that').optional(),
});

const serviceChange = part('service-change', {
  revision: count('revision of the change'),
  namespace: text('of the service'),
  service: text('`*`: the default of the namespace; of a setting, the first part of its key, if it has several'),
  kind: text('`setting`, `route`, `fallback`, `fail-open`, `warm-up`, `zones`, `tls` or `callers`'),
  key: text('of a setting'),
  removed: flag('the policy or setting was removed'),
  detail: text('the new policy, for people; never the value of a setting'),
  reason: text('as the caller gave it'),
  timeMs: count('Unix milliseconds'),
  identity: text('who made the change'),
  origin: text('of a setting: the address of the caller'),
});

const removal = part('removal', {
  key,
  outcome: z
    .enum(['restored', 'registered', 'occupied', 'leased', 'managed', 'denied', 'unknown', 'unrecognised'])
    .describe('see [RestoreOutcome](api.md#restoreoutcome)'),
  holder: key.nullable().describe('`occupied`: the instance at the address, if you may read it'),
  revision: count('revision of the removal'),
  timeMs: count('its time, Unix milliseconds'),
  identity: text('who removed the instance'),
  removedInstance,
});

const historyEnd = {
  truncated: flag('requested changes may be missing, because the history ends'),
  compactedRevision: count('changes up to this revision are not retained'),
  oldestTimeMs: count('Unix milliseconds of the oldest retained change of any service; 0: not known'),
};

export const historyDocuments = {
  'rollcall.history.v1': document('rollcall.history.v1', {
    namespace: text('as requested'),
    service: text('as requested; empty: all'),
    revision: count('revision of the response'),
    changes: list(change, 'of instances, the latest first'),
    serviceChanges: list(serviceChange, 'with `--timeline`: of policies and settings, the latest first').optional(),
    nextBeforeRevision: count('for `--before`, to see earlier changes; 0: there are none, or none in the period'),
    ...historyEnd,
  }),
  'rollcall.undo.v1': document('rollcall.undo.v1', {
    namespace: text('as requested'),
    dryRun: flag('this is a preview: nothing was changed'),
    restored: count('instances that were restored, or would be'),
    instances: list(removal, 'the latest removal first'),
    ...historyEnd,
  }),
} as const;
