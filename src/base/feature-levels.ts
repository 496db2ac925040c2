import { StorageError } from './errors.ts';

/*
 * Members of two versions write one log. Whatever a build writes that the builds before it cannot read has a feature
 * level: a number that stands in the replicated state, is raised by an entry of the log once every member has said that
 * it supports it, and never falls. Formats of the first release are level 1.
 *
 * A new command, field or entry: give it a line in `featureLevels` with the next level that was not released yet, raise
 * `supportedLevels.max` to it, and write it only where `levelAllows` says so. What is read is known by its own format
 * number, whatever the level is: entries from before the level was raised stay in the log.
 */

/** Levels that a build can work with, both included. */
export interface LevelRange {
  readonly min: number;
  readonly max: number;
}

/** The level from which on each may be written. */
export const featureLevels = {
  /** The entry of a membership says who has ordered it, from where and why; so does the order on its way there. */
  'membership-cause': 2,
  /** The stored result of a refused command has facts, and no text that is made from them. */
  'refusal-facts': 3,
  /** An update may ask for the revision of the last change. */
  'update-condition': 4,
  /** The status of an instance may be set by itself. */
  'set-status': 4,
  /** Ids of leases begin at a number drawn at random, so that those of another cluster mean nothing here. */
  'lease-ids-drawn': 4,
  /** A registration says what was asked beside what a member has chosen. */
  'register-chosen': 4,
  /** There are rules, roles and tokens, and a command may name the revision of the rules that allowed it. */
  'access-rules': 5,
  /** A lease names the identity that it belongs to. */
  'lease-owner': 5,
  /** The history says who has made a change, when, from where and why. */
  'change-cause': 5,
  /** A leader lets a member that has lost its directory take its former place, and looks whether that is silent. */
  rejoin: 5,
  /** Instances have a condition: what checks and operators say of them. */
  callable: 6,
  /** There are keys with values, locks, and rules about both. */
  configuration: 7,
  /** A name may have several tokens, so that a renewed one is the same identity. */
  'token-renewal': 8,
  /** One revision moves a limited number of bytes when a lease ends or a drain is marked; the rest goes in the next. */
  'revision-bytes': 8,
  /** A drain without an end that is ordered again keeps its time, so that no instance changes. */
  'drain-repeated': 8,
  /** The state says at which revision it was restored. */
  restored: 8,
  /** Instances may have several checks, and checks may say method, headers, body and port. */
  'several-checks': 8,
  /** A member whose disk is nearly full tells the leader. */
  'disk-report': 8,
  /** Sessions may hold keys, and a change of keys may read and compare in order. */
  'key-sessions': 8,
  /** The name of a service may have "_". */
  'service-underscore': 8,
  /** The first endpoint of an instance may have the port 0, which nobody may call. */
  'no-port': 8,
  /** There are policies and other clusters, instances have the mark of a route, and watchers say if they obey it. */
  policies: 8,
  /** A write through Consul's API is one command with a request id, and a transaction stops at its first excess. */
  'atomic-consul-writes': 9,
  /** A change of settings may set any 64-bit flags, and keys with large flags keep their former versions. */
  'exact-flags': 9,
} as const satisfies Record<string, number>;

export type Feature = keyof typeof featureLevels;

/** From this level on there may be tables beside the instances, and revisions that change no instance. */
export const tablesLevel = 5;

/** Of a cluster whose log says nothing of it. */
export const firstLevel = 1;

/** Of this build. */
export const supportedLevels: LevelRange = { min: firstLevel, max: 9 };

/** The one gate through which everything goes that an older build could not read. @param level Of the cluster. */
export function levelAllows(level: number, feature: Feature): boolean {
  return level >= featureLevels[feature];
}

/** The highest level that all of these support; undefined where there is none. */
export function commonLevel(ranges: readonly LevelRange[]): number | undefined {
  const level = Math.min(...ranges.map(({ max }) => max));
  return ranges.every(({ min }) => min <= level) ? level : undefined;
}

/** What is wrong with a build of this range in a cluster of this level, and what to do; undefined: nothing. */
export function levelProblem(level: number, { min, max }: LevelRange, build = 'this version'): string | undefined {
  if (level >= min && level <= max) return undefined;
  const supported = min === max ? `level ${max} alone` : `levels ${min} to ${max}`;
  const what = `the cluster writes feature level ${level}, ${build} supports ${supported}`;
  if (level > max) return `${what}: start a newer version, that of the other members`;
  return `${what}: start a version in between first, on every member`;
}

/**
 * Refuses what this build cannot read, before anything of it is.
 *
 * @param file Where the level was found.
 * @throws StorageError 'refused' naming both levels and what to do.
 */
export function checkLevel(file: string, level: number, levels: LevelRange): void {
  const problem = levelProblem(level, levels);
  if (problem !== undefined) throw new StorageError('refused', file, problem);
}
