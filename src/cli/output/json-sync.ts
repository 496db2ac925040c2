import * as z from 'zod';
import { directions, holdReasons } from '../../domain/sync-status.ts';
import { count, document, flag, list, part, text } from './json-parts.ts';

// The output of `rollcall sync`, `import` and `export` with `--output json`.

const name = text('registry name, used to label the copies');
const direction = z.enum(directions).describe('into Rollcall, or out of it');
const dryRun = flag('nothing was changed');
const warnings = list(z.string(), 'what needs attention, such as a scope without services');
const copyKey = { service: text('as the target names it'), id: text('id of the copy') };
const copy = part('copy', copyKey);
const leftOut = part('left-out', { ...copyKey, id: text('id of the original'), reason: text('why there is no copy') });

const waiting = part('waiting-removal', {
  reason: z
    .enum(holdReasons)
    .describe('copies whose removal is delayed: the last of a service, many at once, or after a source failure'),
  copies: count('how many'),
  untilMs: count('when the last one is removed, Unix milliseconds'),
});

const directionStatus = part('sync-direction', {
  direction,
  copies: count('number of copies in the target'),
  services: count('number of services with copies'),
  serviceNames: list(z.string(), 'the first 200'),
  currentMs: count('when both sides were last known to be in sync, Unix milliseconds; 0: never'),
  problem: text('why nothing is copied now; empty: all is well'),
  warnings,
  notes: list(z.string(), 'risks that raise no problem, such as containers of two services with one port'),
  waiting: list(waiting, 'copies that stay for now, although their originals are missing'),
  leftOut: count('instances without a copy'),
  leftOutInstances: list(leftOut, 'the first 50'),
});

const sync = part('sync', {
  name,
  kind: text('such as `consul`'),
  url: text('URL of the registry'),
  namespace: text('namespace of the services in Rollcall'),
  runsAt: z.string().nullable().describe('host and process that run it; null: not running'),
  standby: count('number of standby processes'),
  directions: list(directionStatus, 'as of the last change, and at most a minute old while it runs'),
});

export const syncDocuments = {
  'rollcall.sync-status.v1': document('rollcall.sync-status.v1', { syncs: list(sync, 'by name') }),
  'rollcall.sync-remove.v1': document('rollcall.sync-remove.v1', {
    name,
    dryRun,
    imported: list(copy, 'removed from Rollcall'),
    exported: list(copy, 'removed from the other registry'),
  }),
  'rollcall.copy.v1': document('rollcall.copy.v1', {
    name,
    direction,
    dryRun,
    written: list(copy, 'created or changed'),
    unchanged: count('copies that were already up to date'),
    leftOut: list(leftOut, 'instances without a copy'),
    warnings,
    orphans: list(copy, 'earlier copies whose originals are gone'),
    pruned: flag('`--prune` has removed the orphans'),
    replaced: list(copy, 'earlier copies that were removed, since their originals have other copies now'),
  }),
} as const;
