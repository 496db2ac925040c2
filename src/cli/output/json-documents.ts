import * as z from 'zod';
import { gaps, listedProblem, problemDocuments, serviceLists } from './json-problems.ts';
import { applyDocuments, declaringFile } from '../apply/json-apply.ts';
import { callDocuments, recentStats } from './json-calls.ts';
import { configDocuments } from './json-config.ts';
import { historyDocuments } from './json-history.ts';
import { identityDocuments } from './json-identity.ts';
import { listDocuments } from './json-lists.ts';
import { lockDocuments } from './json-locks.ts';
import { clusterPlace, policyDocuments } from './json-policies.ts';
import { revocationDocuments } from './json-revocations.ts';
import { snapshotDocuments } from './json-snapshots.ts';
import { statusDocuments } from './json-status.ts';
import { syncDocuments } from './json-sync.ts';
import {
  text,
  count,
  flag,
  list,
  part,
  document,
  instance,
  input,
  key,
  event,
  recentCaller,
  responseFields,
  drain,
  instanceReport,
  known,
  selector,
  fallbackReport,
  freshness,
  watcher,
  written,
} from './json-parts.ts';
import { expiryReport, serviceOutage } from './json-outages.ts';

// Schemas of the `--output json` documents. The compiler checks the commands against these types, and tests check real
// output and docs/reference/json.md. Commands import only the types, so zod is not loaded.

const enforcement = z.enum(['off', 'trial', 'on', 'unrecognised']).describe('whether permissions are enforced');

const rule = part('rule', {
  verbs: list(z.enum(['read', 'register', 'configure', 'operate', 'admin', 'identify']), 'what it allows'),
  service: text('`NAMESPACE/SERVICE`, or a prefix followed by `*`; absent: the rule is for keys or locks').optional(),
  key: text('key pattern, in the same form').optional(),
  lock: text('lock pattern, in the same form').optional(),
});

const role = part('role', {
  name: text('name of the role'),
  rules: list(rule, 'what the role allows'),
  identities: list(z.string(), 'who has the role'),
});

const token = part('token', {
  name: text('its identity is `token:NAME`'),
  expiresMs: count('Unix milliseconds; 0: never'),
  createdMs: count('Unix milliseconds'),
  createdBy: text('identity that created it'),
  id: text('tells the tokens of a name apart; for `token revoke --id`'),
  lastUsedMs: count('Unix milliseconds; 0: no member remembers a use').optional(),
});

const memberRole = z.enum(['follower', 'candidate', 'leader', 'forming', 'starting', 'unrecognised']);
const kind = z
  .enum(['voter', 'learner', 'outgoing', 'unknown'])
  .describe(
    '`learner`: receives the log, does not vote; `outgoing`: a voter that is being removed; `unknown`: not known',
  );

const clusterMember = part('cluster-member', {
  memberId: text('id of the member'),
  directoryId: text('id of its data directory'),
  peerAddress: text('where the other members reach it'),
  kind,
  autoPromote: flag('the learner becomes a voter as soon as it has caught up'),
});

const peer = part('peer', {
  memberId: text('id of the member'),
  peerAddress: text('where the other members reach it'),
  clientAddress: text('where clients reach it'),
  reachable: flag('the reporting member is in contact with it'),
  matchIndex: count('last log index known to be durable there'),
  replicationState: text('replication state at the leader'),
  lastContactMs: count('time since the reporting member heard it, ms'),
  kind,
  readReplica: flag('a learner that becomes a voter only if an operator promotes it'),
});

const member = part('member', {
  address: text('address that was queried; empty: the other members know no client address for it'),
  error: z.string().nullable().describe('why it did not respond; null: it responded, and the fields below are present'),
  memberId: text('id of the member; also present if only other members name it').optional(),
  kind,
  lag: z
    .int()
    .min(0)
    .nullable()
    .describe('committed entries missing in its state, or in its log if it does not respond; null: unknown'),
  clusterId: text('empty during bootstrap').optional(),
  directoryId: text('id of its data directory').optional(),
  boot: count('incremented at each start').optional(),
  role: memberRole.describe('as the member reports it').optional(),
  leaderId: text('leader that it follows; empty: none').optional(),
  term: count('its term').optional(),
  commitIndex: count('last log index known to be committed').optional(),
  appliedIndex: count('last log index applied to its state').optional(),
  lastIndex: count('last index of its log').optional(),
  lastTerm: count('term of the last entry of its log').optional(),
  durableIndex: count('last log index on its disk').optional(),
  flushedIndex: count('last log index in its state store').optional(),
  firstKeptIndex: count('first index of its log').optional(),
  revision: count('revision of its state').optional(),
  stateHash: text('members with equal `appliedIndex` have equal hashes, or one is wrong').optional(),
  fenced: flag('its state differs from that of the majority, and it serves nothing').optional(),
  members: list(peer, 'what it knows of the members').optional(),
  version: text('Rollcall version').optional(),
  featureLevel: count('feature level that the cluster writes; 0: during bootstrap').optional(),
  featureLevelMax: count('highest feature level that this member supports').optional(),
  uptimeMs: count('time since its start, ms').optional(),
  instances: count('registered instances').optional(),
  services: count('services with an instance').optional(),
  leases: count('live leases').optional(),
  sessions: count('live sessions').optional(),
  watches: count('open watches on this member').optional(),
  sessionStreams: count('open session streams on this member').optional(),
  configKeys: count('configuration keys').optional(),
  configBytes: count('bytes of these keys, with their former versions').optional(),
  diskFreeBytes: count('free bytes on the disk of its data').optional(),
  writesLimited: flag('this leader rejects writes that need space: too few members have free disk space').optional(),
  memoryUsedBytes: count('memory that counts against its budget').optional(),
  memoryBudgetBytes: count('its memory budget; 0: none').optional(),
  memoryLimited: flag('this leader rejects writes that add data: members have used up their memory').optional(),
  restoredRevision: count('at which the cluster was restored or recovered').optional(),
  awaitedMembers: list(z.string(), 'voters that have not joined since a restore on this member').optional(),
  splitMembers: list(z.string(), 'members that run a second cluster after a restore').optional(),
  serviceOutages: list(serviceOutage, 'at most 10 services with a mass expiry or fail-open').optional(),
  checkLimitations: z
    .array(z.string())
    .readonly()
    .describe('parts of Consul checks that members do not honour')
    .optional(),
  omittedInstances: z
    .array(z.string())
    .readonly()
    .describe('instances that DNS or xDS omit, with the reason')
    .optional(),
  backupError: text('why its last scheduled backup failed; empty: it did not').optional(),
  logBytes: count('bytes of its log').optional(),
  waitingFor: text('what it waits for before it serves: other members, or its repair').optional(),
  certificateExpiresMs: count('when its certificate expires, Unix time in ms; 0: it has none').optional(),
  certificateValidFromMs: count('when its certificate became valid, Unix time in ms; 0: unknown').optional(),
  unenforced: flag('it does not enforce permissions').optional(),
});

const perSecond = (what: string) => z.number().min(0).nullable().describe(what);

const topCaller = part('top-caller', {
  identity: text('name of the caller'),
  address: text('where it calls from'),
  via: text('`grpc`, `xds`, `http`, `consul` or `dns`'),
  requestsPerSecond: z.number().describe('on all members, in the last 10 to 20 s'),
});

const flappingService = part('flapping-service', {
  namespace: text('its namespace'),
  service: text('its name'),
  id: text('the instance with most changes'),
  instances: count('instances with at least four changes in the last 1 to 2 minutes'),
  changesPerMinute: z.number().describe('of these instances'),
});

const topMember = part('top-member', {
  address: text('address that was queried; empty: not known'),
  memberId: z.string().nullable().describe('id of the member; null: not known'),
  role: memberRole.nullable().describe('as the member reports it; null: no response'),
  kind,
  appliedIndex: known('last log index applied to its state'),
  appliedPerSecond: perSecond('entries applied in a second; null: it did not respond twice, or was restarted'),
  lag: known('committed entries that it has not applied'),
  watches: known('open watches'),
  sessionStreams: known('open session streams'),
  diskFreeBytes: known('free bytes on the disk of its data'),
  uptimeMs: known('time since its start, ms'),
});

const lifetime = z
  .union([
    part('lifetime-ttl', { ttlMs: count('gets its own lease with this time to live, ms') }),
    part('lifetime-lease', { leaseId: count('belongs to this lease') }),
    part('lifetime-persistent', { persistent: z.literal(true).describe('stays until it is deregistered') }),
  ])
  .meta({ id: 'lifetime' });

const fileProblem = part('file-problem', {
  line: z.int().min(1).nullable().describe('line of the file; null: the file as a whole'),
  field: z.string().nullable().describe('such as `initialMembers[1].peer`; null: no single field'),
  message: text('what is wrong, and what to write instead'),
});

/** Documents by name, which is also in their field `schema`. Removing a field or changing its meaning needs a `v2`. */
export const jsonDocuments = {
  'rollcall.register.v1': document('rollcall.register.v1', {
    ...key.shape,
    incarnation: count('can be a precondition of updates and deregistrations'),
    leaseId: count('lease to renew; 0: persistent'),
    ttlMs: count('time to live of the lease; 0: persistent'),
    replaced: flag('the id was registered before, and this instance took it over'),
    ...written,
  }),
  'rollcall.deregister.v1': document('rollcall.deregister.v1', {
    ...key.shape,
    existed: flag('false: it was not registered, and nothing changed'),
    ...written,
  }),
  'rollcall.register-request.v1': document('rollcall.register-request.v1', {
    dryRun: z.literal(true).describe('nothing was sent'),
    instance: input,
    lifetime,
    ifAbsent: flag('fails if the id is registered'),
  }),
  'rollcall.deregister-request.v1': document('rollcall.deregister-request.v1', {
    dryRun: z.literal(true).describe('nothing was sent'),
    ...key.shape,
    incarnation: count('only this incarnation; 0: any'),
    reason: text('reason for watchers'),
  }),
  ...applyDocuments,
  'rollcall.certificates.v1': document('rollcall.certificates.v1', {
    certificates: list(
      part('certificate', {
        name: text('name of the member or client'),
        kind: z.enum(['member', 'client']).describe('the owner'),
        folder: text('where it is'),
        expires: text('when it expires, as in `2027-01-31T12:00:00.000Z`'),
        authority: z.enum(['old', 'new']).optional().describe('which CA signed it; only during a CA rotation'),
      }),
      'those that were made, renewed or listed',
    ),
  }),
  'rollcall.check.v1': document('rollcall.check.v1', {
    ok: flag('false: a file has a problem; the command then exits with 2'),
    files: list(
      part('checked-file', {
        file: declaringFile,
        kind: z
          .enum(['member', 'instances', 'gateway', 'sync'])
          .nullable()
          .describe('`member`: for `serve`; `instances`: for `apply`; else that command; null: unknown'),
        problems: list(fileProblem, 'what that command would reject'),
        warnings: list(fileProblem, 'allowed, but probably a mistake'),
      }),
      'in the order given',
    ),
  }),
  'rollcall.services.v1': document('rollcall.services.v1', {
    namespace: text('as requested'),
    ...freshness,
    ...serviceLists,
  }),
  'rollcall.discover.v1': document('rollcall.discover.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    known: flag('false: the registry knows nothing of the service; the command exits with 3'),
    ...freshness,
    instances: list(instance, 'in byte order of their ids'),
  }),
  'rollcall.resolve.v1': document('rollcall.resolve.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    known: flag('false: the registry knows nothing of the service; the command exits with 3'),
    ...responseFields,
    endpoints: list(
      part('resolved-endpoint', {
        id: text('id of the instance'),
        cluster: text('absent: this one; otherwise `id` and `zone` begin with it').optional(),
        address: text('IP address without brackets, or host name'),
        port: count('1 to 65,535'),
        protocol: text('`grpc`, `http`, ...'),
        name: text('name of the endpoint'),
        weight: count('weight of the instance'),
        priority: count('0: it gets calls; higher: it is a standby'),
        share: count('millionths of the calls within its priority; 0 from an older member'),
        zone: text('empty if not given'),
        version: text('empty if not given'),
      }),
      'one for each instance, the best first; if empty, the command exits with 3',
    ),
    degraded: flag('no instance is callable: these are the ones excluded only by a failing check'),
    registered: count('instances that match the request'),
    callable: count('how many of them can be called'),
    place: clusterPlace.describe('with `--cluster`').optional(),
  }),
  'rollcall.explain.v1': document('rollcall.explain.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    known: flag('false: the registry knows nothing of the service; the command exits with 3'),
    ...responseFields,
    degraded: flag('callers get failing or missing instances'),
    expiry: expiryReport.describe('absent: no mass expiry and no missing instance').optional(),
    instances: list(instanceReport, 'in byte order of their ids'),
    drains: list(drain, 'all drains of the service, also those that cover no instance now'),
    fallback: fallbackReport.describe('where its calls go; absent: it has no fallback').optional(),
    recent: recentStats.nullable().describe('the calls of the last minute; null: the members are too old or too busy'),
  }),
  ...callDocuments,
  'rollcall.drain.v1': document('rollcall.drain.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    selector,
    instances: count('how many instances it covers now'),
    acknowledged: z.boolean().nullable().describe('every watcher has acknowledged it; null: without `--wait`'),
    watchers: count('watchers')
      .nullable()
      .describe('their number, up to 1,000 per member; null: unknown, or without `--wait`'),
    recentCallers: list(recentCaller, 'with `--wait`: callers of the last 15 minutes that cannot acknowledge'),
    recentCallersComplete: flag('false: there may be more'),
    behind: list(watcher, 'watchers that have not acknowledged it in time'),
    silentMembers: list(z.string(), 'members that did not respond: their watchers are unknown'),
    ...written,
  }),
  'rollcall.undrain.v1': document('rollcall.undrain.v1', {
    namespace: text('as requested'),
    service: text('as requested'),
    selector,
    existed: flag('false: there was no such drain, and nothing changed'),
    ...written,
  }),
  'rollcall.watch.v1': document('rollcall.watch.v1', {
    kind: z
      .enum(['snapshot', 'delta', 'reset'])
      .describe('`snapshot`, `reset`: all instances at revision `to`; `delta`: the changes after `from`, up to `to`'),
    from: count('0 for `snapshot` and `reset`; otherwise `to` of the previous batch'),
    to: count('revision after this batch'),
    coalesced: flag('the delta names each changed instance once, with its state at `to`'),
    member: freshness.member,
    clusterId: freshness.clusterId,
    consistency: freshness.consistency,
    ageMs: freshness.ageMs,
    events: list(event, 'only `put` in `snapshot` and `reset`'),
  }),
  'rollcall.present.v1': document('rollcall.present.v1', {
    namespace: text('as requested'),
    service: text('as requested; empty: all services of the namespace'),
    revision: count('revision of this state'),
    member: freshness.member,
    clusterId: freshness.clusterId,
    instances: list(instance, 'all matching instances, by service and id'),
  }),
  ...statusDocuments,
  ...problemDocuments,
  'rollcall.cluster-status.v1': document('rollcall.cluster-status.v1', {
    leader: z.string().nullable().describe('id of the leader; null: no leader is in contact with a majority'),
    term: z.int().nullable().describe('term of the leader, or null'),
    clusterIds: list(z.string(), 'more than one: the addresses belong to different clusters'),
    members: list(member, 'one for each member, and for each address that did not respond'),
  }),
  'rollcall.cluster-members.v1': document('rollcall.cluster-members.v1', {
    clusterId: text('32 hex digits'),
    index: count('log index of this membership; 0: from bootstrap, or from a snapshot'),
    joint: flag('a change is in progress: the old and the new voters decide together'),
    members: list(clusterMember, 'by id'),
    removedIds: list(z.string(), 'removed ids, which can never be used again'),
  }),
  'rollcall.cluster-transfer.v1': document('rollcall.cluster-transfer.v1', {
    leader: text('id of the new leader'),
  }),
  ...snapshotDocuments,
  'rollcall.roles.v1': document('rollcall.roles.v1', {
    enforcement,
    roles: list(role, 'by name'),
  }),
  'rollcall.token.v1': document('rollcall.token.v1', {
    name: text('its identity is `token:NAME`'),
    token: z.string().nullable().describe('the token, which cannot be shown again; null: imported with `--file`'),
    expiresMs: count('Unix milliseconds; 0: never'),
  }),
  'rollcall.tokens.v1': document('rollcall.tokens.v1', {
    tokens: list(token, 'by name'),
  }),
  'rollcall.restored.v1': document('rollcall.restored.v1', {
    clusterId: text('id of the new cluster'),
    revision: count('its initial revision'),
    instances: count('registered instances'),
    services: count('services with an instance'),
    formerFolder: text('where the former content of the data directory is now; empty: there was none'),
    joinAddress: text('for `serve --join` on the other members'),
    voters: list(z.string(), 'the other voters, which must join'),
    learners: list(z.string(), 'the former learners, which may join'),
    removedIds: list(z.string(), 'removed ids, which can never be used again'),
    tokens: list(token, 'all tokens that are valid in the new cluster'),
    roles: list(
      part('restored-role', {
        name: text('name of the role'),
        identities: list(z.string(), 'identities that have the role'),
      }),
      'all roles',
    ),
    drains: list(
      part('restored-drain', {
        namespace: text('namespace of the service'),
        service: text('name of the service'),
        what: text('`all`, or `id=`, `version=` or `zone=` and a value'),
        reason: text('as the operator gave it; may be empty'),
        identity: text('who did it'),
      }),
      'all drains',
    ),
  }),
  'rollcall.whoami.v1': document('rollcall.whoami.v1', {
    identity: text('who you are to the cluster'),
    groups: list(z.string(), 'your groups, each as `group:NAME`; absent: none').optional(),
    expiresMs: count('when your credential expires, Unix milliseconds; 0: never, or you have none'),
    enforcement,
    problem: text('why your token is invalid; empty: it is valid, or you sent none'),
    allowed: z
      .boolean()
      .nullable()
      .describe('whether the rules grant the permission in `--can`; null: without `--can`'),
  }),
  ...historyDocuments,
  'rollcall.top.v1': document('rollcall.top.v1', {
    leader: z.string().nullable().describe('id of the leader; null: no leader is in contact with a majority'),
    term: z.int().nullable().describe('term of the leader, or null'),
    intervalMs: count('duration of the measurement'),
    writesPerSecond: perSecond('revisions in a second; null: no member responds'),
    revision: known('highest revision of all members'),
    instances: known('registered instances'),
    services: known('services with an instance'),
    leases: known('live leases'),
    sessions: known('live sessions'),
    watches: count('open watches, on all members that respond'),
    sessionStreams: count('open session streams, on all members that respond'),
    callers: list(topCaller, 'the busiest first, up to 20 from each member'),
    flapping: list(flappingService, 'up to 20, the one with most changes first'),
    problems: list(listedProblem, 'the open ones, the worst first'),
    gaps,
    members: list(topMember, 'one for each member, and for each address that did not respond'),
  }),
  'rollcall.dev.v1': document('rollcall.dev.v1', {
    server: text('address for clients, for `--server`'),
    http: text('address of metrics and health'),
    web: z.string().nullable().describe('address of the web UI, under `/ui/`; null: its port is in use'),
    consul: z
      .string()
      .nullable()
      .describe('address of the Consul API; null: that port is in use, or `--port` is not the default'),
    dns: z.string().nullable().describe('host:port of DNS; null: its port is in use'),
    directory: text('its data'),
    temporary: flag('the member removes the directory when it exits'),
  }),
  ...configDocuments,
  ...identityDocuments,
  ...listDocuments,
  ...lockDocuments,
  ...policyDocuments,
  ...revocationDocuments,
  ...syncDocuments,
  'rollcall.error.v1': document('rollcall.error.v1', {
    reason: text('one of [errors.md](errors.md#reasons), or one [above](#reasons)'),
    code: text('name of a gRPC status code'),
    message: text('human-readable text'),
    field: z.string().nullable().describe('wrong field, option or argument; null: none'),
    hint: text('what to try next'),
    exitCode: count('exit code of the command'),
    mayHaveApplied: flag('the failed write may have been applied'),
    retryAfterMs: z.number().min(0).nullable().describe('retry delay that the member requests; null: none'),
  }),
} as const;

export type JsonDocumentName = keyof typeof jsonDocuments;

/** The fields of a document, without its name. */
export type JsonFields<N extends JsonDocumentName> = Omit<z.input<(typeof jsonDocuments)[N]>, 'schema'>;
