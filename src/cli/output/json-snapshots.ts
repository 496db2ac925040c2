import * as z from 'zod';
import { count, document, flag, list, part, text } from './json-parts.ts';

// The output of the backup commands with `--output json`.

const counts = part('snapshot-counts', {
  instances: count('registered instances'),
  persistentInstances: count('those of them that stay until they are deregistered'),
  services: count('services with instances'),
  leases: count('leases, those of sessions too'),
  sessions: count('sessions'),
  keys: count('settings'),
  locks: count('held locks'),
  roles: count('roles'),
  tokens: count('tokens'),
});

const change = part('restored-record', {
  kind: z.enum(['key', 'instance']).describe('what the record is'),
  namespace: text('its namespace'),
  name: text('the key, or `SERVICE/ID`'),
  outcome: z
    .enum(['added', 'changed', 'kept', 'skipped', 'refused'])
    .describe('`kept`: a running process has registered the instance, and keeps it; `skipped`: a lock in use'),
  problem: text('why it was skipped or rejected, otherwise empty'),
});

const leased = part('leased-service', {
  namespace: text('its namespace'),
  service: text('its name'),
  instances: count('leased instances in the backup, which only their programs can register again'),
});

const place = {
  file: text('as named on the command line'),
  clusterId: text('cluster that was backed up'),
  revision: count('cluster revision when the backup was made'),
};

export const snapshotDocuments = {
  'rollcall.snapshot.v1': document('rollcall.snapshot.v1', {
    ...place,
    memberId: text('member that made it'),
    timeMs: count('when it began, Unix milliseconds by the clock of that member'),
    version: text('Rollcall version of that member'),
    featureLevel: count('feature level of the cluster'),
    appliedIndex: count('log index of the last entry in it'),
    bytes: count('size of the file'),
    counts: counts.describe('how many records of each kind it has'),
  }),
  'rollcall.snapshot-restore.v1': document('rollcall.snapshot-restore.v1', {
    ...place,
    dryRun: flag('nothing was written'),
    added: count('records that the cluster did not have'),
    changed: count('records that were different'),
    unchanged: count('records that were the same'),
    kept: count('instances that were left to running processes'),
    skipped: count('keys that were left out, since they are or were in use as locks'),
    leased: list(leased, 'services whose leased instances were left out'),
    refused: count('records that the cluster rejected'),
    changes: list(change, 'all but the unchanged ones'),
  }),
} as const;
