import * as z from 'zod';
import { count, document, flag, list, part, text } from './json-parts.ts';

const severity = z.enum(['critical', 'warning', 'notice']);

const subject = part('problem-subject', {
  member: text("a member's id"),
  namespace: text('of the service'),
  service: text('its name'),
  version: text('of the instances'),
  instance: text("an instance's id"),
  host: text('of the instances'),
  zone: text('of the instances'),
  name: text('any other subject, such as an identity or `namespace/key`'),
});

const silence = part('silence', {
  key: text('of its setting in the namespace `rollcall-silences`'),
  untilMs: count('Unix milliseconds'),
  reason: text('as its author gave it'),
  identity: text('who has set it'),
});

const problemChanges = list(
  part('problem-change', { timeMs: count('Unix milliseconds'), text: text('for people') }),
  'up to 8 changes of its services just before it began or spread, the latest first',
);

export const listedProblem = part('listed-problem', {
  id: text('unique in the list; it stays the same while the kind and the cause do'),
  key: text('opaque; unlike `id`, it survives a new kind or cause; empty from older members'),
  kind: text('a stable name from the [reference](problems.md)'),
  severity: severity.describe('`critical`: callers are affected, or data is at risk; `notice`: it may be intended'),
  subject: subject.describe('what all its parts have in common; the other fields are empty'),
  title: text('for people'),
  evidence: text('for people; may be empty'),
  next: text('what to do about it'),
  sinceMs: count('Unix milliseconds'),
  endedMs: count('Unix milliseconds; 0: it is open'),
  recurrences: count('how often it has ended and come back'),
  services: list(z.string(), 'at most 10 of the affected services, as `namespace/service`'),
  instances: count('affected instances, for the kinds `instances-*`'),
  parts: list(subject, 'at most 100 of the affected instances or members, if there are several'),
  affected: list(
    part('problem-service', {
      service: text('as `namespace/service`'),
      severity: severity.describe('of its part'),
      silenced: flag('a silence covers its part'),
    }),
    'all affected services; empty from older members',
  ).optional(),
  silence: silence.nullable().optional().describe('set while silences cover the whole problem'),
  changes: problemChanges.optional(),
  agedOut: flag('it has ended only by its age: the lost instances have not returned').optional(),
});

export const gaps = list(z.string(), 'what the list of problems may lack');

const serviceHealth = {
  health: z
    .enum(['healthy', 'unknown', ...severity.options])
    .describe('the severity of its worst problem; `unknown`: the list of problems has gaps'),
  problems: list(z.string(), 'the kinds of its open problems'),
};

export const serviceLists = {
  services: list(
    part('service', {
      namespace: text('its namespace'),
      service: text('its name'),
      instances: count('how many are registered'),
      modifyRevision: count('revision of the last change in it'),
      ...serviceHealth,
    }),
    'by name',
  ),
  lost: list(
    part('lost-service', { namespace: text('its namespace'), service: text('its name'), ...serviceHealth }),
    'services without an instance that have a critical problem',
  ),
};

const notifiedProblem = part('notified-problem', {
  state: z
    .enum(['new', 'open', 'unconfirmed', 'resolved', 'lowered', 'unlisted'])
    .describe(
      '`unconfirmed`: not listed just now; `lowered`: below `--severity`; `unlisted`: it is gone, but no member has seen it end',
    ),
  severity: z.enum(['critical', 'warning']).describe('the worst among `services`'),
  services: list(z.string(), 'those that the filter covers, as `namespace/service`'),
  id: text('as in the list'),
  kind: text('as in the list, or `unreadable`, `incomplete` or `test`'),
  title: text('for people'),
  evidence: text('for people; may be empty'),
  next: text('what to do about it'),
  sinceMs: count('Unix milliseconds'),
  recurrences: count('how often it has ended and come back'),
  changes: list(z.string(), 'what has changed just before'),
});

export const problemDocuments = {
  'rollcall.notification.v1': document('rollcall.notification.v1', {
    cluster: text('from `--name`'),
    title: text('one line, for people'),
    text: text('the first problems, for people'),
    problems: list(notifiedProblem, 'all open ones, and those that have ended since the last message'),
  }),
  'rollcall.silences.v1': document('rollcall.silences.v1', {
    silences: list(silence, 'those that have not ended, by key'),
  }),
  'rollcall.problems.v1': document('rollcall.problems.v1', {
    problems: list(listedProblem, 'at most 500: the open ones by severity, then those that have ended in the last day'),
    gaps,
    computedMs: count('Unix milliseconds; 0: not yet'),
  }),
};
