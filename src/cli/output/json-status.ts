import * as z from 'zod';
import { type ProblemKind, problemKinds } from '../../domain/problems/kinds.ts';
import { count, document, known, list, part, text } from './json-parts.ts';

// The output of `rollcall status` with `--output json`.

const problem = part('problem', {
  kind: z
    .enum([
      'no-answer',
      'no-leader',
      'several-clusters',
      'even-voters',
      'versions-differ',
      'silent',
      'unheard',
      'not-ready',
      'fenced',
      'behind',
      'disk-nearly-full',
      'writes-limited',
      'memory-nearly-full',
      'memory-limited',
      'certificate-expires',
      'not-joined',
      'backup-failed',
    ])
    .describe('what is wrong'),
  memberId: z.string().nullable().describe('member with the problem; null: the cluster, or not known'),
  message: text('human-readable text'),
  next: text('what to do about it'),
});

const note = part('note', {
  kind: z
    .enum(['gap', 'replica-behind', ...(Object.keys(problemKinds) as ProblemKind[])])
    .describe('a [kind of problem](problems.md); `gap`: the members could not examine something'),
  message: text('human-readable text'),
  next: text('what to do about it'),
});

export const statusDocuments = {
  'rollcall.status.v1': document('rollcall.status.v1', {
    verdict: z
      .enum(['well', 'impaired', 'down'])
      .describe('`impaired`: it serves and has a problem; `down`: no leader with a majority responds'),
    leader: z.string().nullable().describe('id of the leader; null: no leader is in contact with a majority'),
    term: z.int().nullable().describe('term of the leader, or null'),
    members: count('members of the cluster, as far as known'),
    answering: count('members that responded'),
    readReplicas: list(z.string(), 'ids of the members that are read replicas'),
    services: known('services with an instance, in all namespaces'),
    instances: known('registered instances, in all namespaces'),
    problems: list(problem, 'empty if the cluster is healthy'),
    notes: list(note, 'warnings; they change neither verdict nor exit code'),
  }),
} as const;
