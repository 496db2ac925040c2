import { StorageError } from './errors.ts';

/*
 * During an upgrade, two versions share one log. Any format that older builds cannot read has a feature level. The
 * cluster's level is part of the replicated state, is raised by a log entry once every member has reported support, and
 * never decreases. The formats of the first release are level 1.
 *
 * For a new command, field or entry: add it to `featureLevels` with the next unreleased level, raise
 * `supportedLevels.max` to match, and write it only if `levelAllows` returns true. Readers use a record's own format
 * number, not the level, because entries from lower levels stay in the log.
 */

/** The inclusive range of levels that a build supports. */
export interface LevelRange {
  readonly min: number;
  readonly max: number;
}

/** The lowest level at which each feature may be written. */
export const featureLevels = {
  /** Membership entries and forwarded admin operations record who requested the change, from where and why. */
  'membership-cause': 2,
  /** The stored result of a rejected command has structured facts instead of a formatted message. */
  'refusal-facts': 3,
  /** An update may be conditional on the modify revision. */
  'update-condition': 4,
  /** There is a command that sets only the status of an instance. */
  'set-status': 4,
  /** Lease ids start at a random number, so that ids from another cluster are not valid here. */
  'lease-ids-drawn': 4,
  /** A registration records both the requested values and those that the member chose. */
  'register-chosen': 4,
  /** There are rules, roles and tokens, and a command may name the revision of the rules that allowed it. */
  'access-rules': 5,
  /** A lease names the identity that it belongs to. */
  'lease-owner': 5,
  /** The history says who has made a change, when, from where and why. */
  'change-cause': 5,
  /** A member that lost its data directory may replace its former id, once the leader no longer hears that id. */
  rejoin: 5,
  /** Instances have a condition: their check failure and drain. */
  callable: 6,
  /** There are keys with values, locks, and rules about both. */
  configuration: 7,
  /** A name may have several tokens, so that a renewed one is the same identity. */
  'token-renewal': 8,
  /** Ending a lease or marking a drain changes a limited number of bytes per revision. */
  'revision-bytes': 8,
  /** Repeating a drain that has no expiry keeps its timestamp, so that no instance changes. */
  'drain-repeated': 8,
  /** The state says at which revision it was restored. */
  restored: 8,
  /** Instances may have several checks, and checks may specify method, headers, body and port. */
  'several-checks': 8,
  /** A member whose disk is nearly full notifies the leader. */
  'disk-report': 8,
  /** Sessions may hold keys, and a change of keys may read and compare in order. */
  'key-sessions': 8,
  /** The name of a service may have "_". */
  'service-underscore': 8,
  /** The first endpoint of an instance may have the port 0, which nobody may call. */
  'no-port': 8,
  /** Adds policies, remote clusters and route marks on instances; watchers report whether they obey routes. */
  policies: 8,
  /** Adds the fail-open policy. */
  'fail-open': 9,
  /** Under `fail-open full`, an expiry copies instances into a table, and members check them for the leader. */
  'missing-instances': 9,
  /** A Consul API write is one command with a request id, and a transaction stops at the first exceeded limit. */
  'atomic-consul-writes': 9,
  /** A member without a leader may query its peers for whether they have one. */
  'freshness-query': 9,
  /** A member that has used up its memory budget notifies the leader. */
  'memory-report': 9,
  /** Members exchange the callers that have read a service without a watch. */
  'recent-callers': 9,
  /** Members exchange the service map's statistics per version. */
  'version-map': 9,
  /** Members exchange the calls of the last 15 minutes. */
  'call-history': 9,
  /** Members exchange the status code that failed an HTTP check. */
  'check-status': 9,
  /** A drain may select a host. */
  'host-drain': 9,
  /** A change of settings may set any 64-bit flags, and keys with large flags keep their former versions. */
  'exact-flags': 9,
  /** A key may have spaces, non-ASCII characters and more than 512 bytes. */
  'unicode-keys': 9,
  /** Each check of a Consul registration has its own state, and node checks count for services and sessions. */
  'separate-checks': 9,
  /** A session that registers its instance again replaces an older incarnation from a restored backup. */
  'restore-over-backup': 10,
  /** Namespaces with few missing instances have a reserve beyond the cluster's limits. */
  'missing-reserve': 10,
  /** A drain of a host may cover all services of all namespaces. */
  'whole-host-drain': 10,
  /** Services of one agent's node may have the same service and check ids. */
  'scoped-agent-ids': 10,
  /** A write or rollback may keep a key secret. */
  'kept-secrets': 10,
  /** Followers report their capacity. The leader limits the histories while a voter is short of memory. */
  'history-limit': 10,
  /** Members exchange the edges of the map as protobuf. */
  'map-edges': 10,
  /** Members exchange the calls and latency buckets of each version and instance. */
  'recent-calls': 10,
  /** The leader collects each member's facts, and sends them the list of problems. */
  problems: 10,
  /** Adds the policies for warm-up and zones, and warm-up marks on instances. */
  'balancing-policies': 10,
  /** There are records of what each source of `rollcall apply` has applied. */
  'applied-records': 10,
  /** A route may have a guard, and may be set conditionally. */
  'route-guard': 10,
  /** Adds the permission `identify`, roots, rules for callers, and the callers that relays have seen. */
  identities: 10,
  /** Client certificates and company logins can be revoked. */
  revocations: 10,
  /** A registration keeps the failure of the instance that it replaces, if both are checked alike. */
  'kept-failures': 11,
  /** A service may be exempt from the drain of a whole host. */
  'drain-exemptions': 11,
  /** A drain of a zone may cover all services of all namespaces, and a service may be exempt from it. */
  'whole-zone-drain': 11,
  /** There are records of the programs with an identity, and of the changes that they must confirm. */
  'run-records': 11,
  /** A guard records the versions and calls of its service at its start. */
  'guard-baseline': 11,
  /** A gradual release of a secret key is secret, unless its writer says otherwise. */
  'secret-releases': 11,
  /** Every member marks the problems that a silence covers. */
  silences: 11,
  /** A guard records that each step of its rollout needs the user's check. */
  'guard-check': 12,
  /** A new instance that members probe is not callable before its first check. */
  'pending-checks': 12,
  /** The gradual release of a key becomes secret together with that key. */
  'hidden-releases': 12,
} as const satisfies Record<string, number>;

export type Feature = keyof typeof featureLevels;

/** From this level on there may be tables beside the instances, and revisions that change no instance. */
export const tablesLevel = 5;

/** The level of a cluster whose log records none. */
export const firstLevel = 1;

/** The levels that this build supports. */
export const supportedLevels: LevelRange = { min: firstLevel, max: 12 };

/** The single gate for writing anything that an older build could not read. @param level The cluster's level. */
export function levelAllows(level: number, feature: Feature): boolean {
  return level >= featureLevels[feature];
}

/** The highest level that all of these support; undefined where there is none. */
export function commonLevel(ranges: readonly LevelRange[]): number | undefined {
  const level = Math.min(...ranges.map(({ max }) => max));
  return ranges.every(({ min }) => min <= level) ? level : undefined;
}

/** Explains why a build cannot run at the cluster's level, and what to do; undefined if it can. */
export function levelProblem(level: number, { min, max }: LevelRange, build = 'this version'): string | undefined {
  if (level >= min && level <= max) return undefined;
  const supported = min === max ? `level ${max} alone` : `levels ${min} to ${max}`;
  const what = `the cluster writes feature level ${level}, ${build} supports ${supported}`;
  if (level > max) return `${what}: start a newer version, that of the other members`;
  return `${what}: start a version in between first, on every member`;
}

/**
 * Rejects data of an unsupported level before any of it is read.
 *
 * @param file Where the level was found.
 * @throws StorageError 'refused' naming both levels and what to do.
 */
export function checkLevel(file: string, level: number, levels: LevelRange): void {
  const problem = levelProblem(level, levels);
  if (problem !== undefined) throw new StorageError('refused', file, problem);
}
