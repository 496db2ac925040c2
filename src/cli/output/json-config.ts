import * as z from 'zod';
import { responseFields, count, document, flag, list, part, text, written } from './json-parts.ts';

// The output of `rollcall config` with `--output json`.

const keyVersion = part('key-version', {
  namespace: text('only with `--all-namespaces`').optional(),
  key: text('its name'),
  value: z
    .string()
    .nullable()
    .describe('the value as text; null: it is binary, or it is secret and `--reveal` was not given'),
  base64: text('a binary value, in base64').optional(),
  secret: flag('the value is shown only with `--reveal`'),
  deleted: flag('the key was deleted by this version'),
  lock: flag('Consul clients use the key as a lock, not as a setting').optional(),
  flags: count('application-defined number, as in Consul'),
  consulFlags: text(
    'the exact flags in decimal, if a client of Consul has set them or they exceed 2^53 - 1',
  ).optional(),
  held: flag('only with `lock`: a session holds the key').optional(),
  version: count('rises by one with each change'),
  createRevision: count('revision that created the key; 0: not known any more'),
  modifyRevision: count('revision of this version'),
  timeMs: count('when, Unix milliseconds by the clock of the leader'),
  identity: text('who made the change'),
  origin: text('from where'),
  reason: text('why, as given; may be empty'),
});

const importedKey = part('imported-key', {
  key: text('its name'),
  outcome: z.enum(['created', 'changed', 'unchanged']).describe('what happened, or would happen'),
  version: count('the version now; 0: it was not written'),
});

const key = text('as requested');
const namespace = text('as requested');

export const configDocuments = {
  'rollcall.config-get.v1': document('rollcall.config-get.v1', { namespace, entry: keyVersion, ...responseFields }),
  'rollcall.config-list.v1': document('rollcall.config-list.v1', {
    namespace,
    prefix: text('as requested; empty: all keys'),
    entries: list(keyVersion, 'by name'),
    ...responseFields,
  }),
  'rollcall.config-history.v1': document('rollcall.config-history.v1', {
    namespace,
    key,
    entries: list(keyVersion, 'the last versions, the newest first'),
    ...responseFields,
  }),
  'rollcall.config-diff.v1': document('rollcall.config-diff.v1', {
    namespace,
    key,
    before: keyVersion.describe('the older version'),
    after: keyVersion.describe('the newer version'),
  }),
  'rollcall.config-watch.v1': document('rollcall.config-watch.v1', {
    revision: count('revision of this state'),
    clusterId: text('cluster that counts these revisions, 32 hex digits'),
    changed: list(keyVersion, 'at first all keys, then those that have changed'),
  }),
  'rollcall.config-set.v1': document('rollcall.config-set.v1', {
    namespace,
    key,
    version: count('the version now'),
    changed: flag('false: the key had this value already'),
    ...written,
  }),
  'rollcall.config-release.v1': document('rollcall.config-release.v1', {
    namespace,
    key,
    share: count('how many of the instances get the value, in percent'),
    version: count('version of the key that holds the next value: KEY/.next'),
    ...written,
  }),
  'rollcall.config-delete.v1': document('rollcall.config-delete.v1', { namespace, key, ...written }),
  'rollcall.config-import.v1': document('rollcall.config-import.v1', {
    namespace,
    dryRun: flag('nothing was written'),
    created: count('keys that were not there'),
    changed: count('keys that had another value'),
    unchanged: count('keys that had this value already'),
    keys: list(importedKey, 'in the order of the file'),
    deleted: list(z.string(), 'keys that a list for Spring no longer has'),
  }),
} as const;
