/*
 * Entries of the log that the core or the member itself reads, and not the state machine. The first byte tells them
 * from a batch of commands, which begins with its format number: from systemTagMin on it is a tag of those below.
 *
 *   membership    = 240 1 lists | 240 2 lists cause       (2: from feature level 2 on)
 *   lists         = voters outgoing learners learnersNext removedIds
 *   voters, outgoing         = count {id directoryId peerAddress}
 *   learners, learnersNext   = count {id directoryId peerAddress autoPromote}
 *   removedIds    = count {id}
 *   cause         = actor origin reason
 *   feature level = 241 level
 *
 * Counts and numbers are varints; texts have their length before them; a directory id is its 16 bytes.
 */
import { assert } from '../../base/assert.ts';
import { checkLevel, firstLevel } from '../../domain/feature-levels.ts';
import { decodeStrictly, readFlag } from '../../base/encoding/strict-decode.ts';
import { WireError, type WireReader } from '../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { causeTextBytesMax, checkMembership, membersMax, membershipProblem, removedIdsMax } from './membership.ts';
import type { LearnerRecord, MemberRecord, Membership, MembershipCause } from './membership.ts';

/** No batch of commands begins with this byte or a greater one. */
const systemTagMin = 0xf0;
const membershipTag = 0xf0;
const featureLevelTag = 0xf1;

const membershipFormat = 1;
const membershipFormatOfCause = 2;
/** Far above any version to come. */
export const featureLevelMax = 1_000_000;

/** One encoding at a time: each ends with `finish`. */
const writer = new WireWriter();

/** Whether the data is a system entry, including kinds from later versions. */
export function isSystemData(data: Uint8Array): boolean {
  return (data[0] ?? 0) >= systemTagMin;
}

export function isMembershipData(data: Uint8Array): boolean {
  return data[0] === membershipTag;
}

export function isFeatureLevelData(data: Uint8Array): boolean {
  return data[0] === featureLevelTag;
}

export interface MembershipEntry {
  readonly membership: Membership;
  /** Undefined if the leader made the change automatically, or no cause was given. */
  readonly cause: MembershipCause | undefined;
}

/**
 * @param cause Pass it only if the feature level allows it: older versions cannot read it.
 * @throws InvariantError if the membership is invalid.
 */
export function encodeMembership(membership: Membership, cause?: MembershipCause): Uint8Array {
  checkMembership(membership);
  writer.reset();
  writer.byte(membershipTag).byte(cause === undefined ? membershipFormat : membershipFormatOfCause);
  writeMembers(membership.voters);
  writeMembers(membership.outgoing);
  writeLearners(membership.learners);
  writeLearners(membership.learnersNext);
  writer.varint(membership.removedIds.length);
  for (const id of membership.removedIds) writer.sizedString(id);
  if (cause !== undefined) writeCause(cause);
  return writer.finish();
}

/** Like `decodeMembershipEntry`, without the cause. */
export function decodeMembership(data: Uint8Array): Membership {
  return decodeMembershipEntry(data).membership;
}

/** @throws InvariantError for anything that `encodeMembership` does not write: skipping it would cause divergence. */
export function decodeMembershipEntry(data: Uint8Array): MembershipEntry {
  return decodeStrictly('membership entry', data, (reader) => {
    expectTag(reader, membershipTag);
    const format = reader.byte();
    if (format !== membershipFormat && format !== membershipFormatOfCause) {
      throw new WireError(`format ${format}, this version knows ${membershipFormatOfCause}`, reader.offset - 1);
    }
    const membership: Membership = {
      voters: readList(reader, membersMax, readMember),
      outgoing: readList(reader, membersMax, readMember),
      learners: readList(reader, membersMax, readLearner),
      learnersNext: readList(reader, membersMax, readLearner),
      removedIds: readList(reader, removedIdsMax, (each) => each.sizedString()),
    };
    const problem = membershipProblem(membership);
    if (problem !== undefined) throw new WireError(problem, reader.offset);
    if (membership.voters.length === 0) throw new WireError('no voter', reader.offset);
    return { membership, cause: format === membershipFormat ? undefined : readCause(reader) };
  });
}

/** Encodes the entry that raises the feature level, after which members may write that level's formats. */
export function encodeFeatureLevel(level: number): Uint8Array {
  assert(isFeatureLevel(level), () => `feature level is ${level}`);
  return writer.byte(featureLevelTag).varint(level).finish();
}

/** @throws InvariantError for anything that `encodeFeatureLevel` does not write. */
export function decodeFeatureLevel(data: Uint8Array): number {
  return decodeStrictly('feature level entry', data, (reader) => {
    expectTag(reader, featureLevelTag);
    const level = reader.varint();
    if (!isFeatureLevel(level)) throw new WireError(`feature level is ${level}`, reader.offset);
    return level;
  });
}

/**
 * Rejects an unsupported feature level, since the entries after it cannot be read.
 *
 * @param levelMax The highest level that this build supports.
 * @throws StorageError 'refused' naming both levels and what to do; InvariantError as `decodeFeatureLevel`.
 */
export function checkFeatureLevel(data: Uint8Array, levelMax: number): void {
  checkLevel('log', decodeFeatureLevel(data), { min: firstLevel, max: levelMax });
}

function isFeatureLevel(level: number): boolean {
  return Number.isSafeInteger(level) && level >= 1 && level <= featureLevelMax;
}

function writeCause({ actor, origin, reason }: MembershipCause): void {
  for (const text of [actor, origin, reason]) {
    const bytes = Buffer.byteLength(text);
    assert(bytes <= causeTextBytesMax, () => `cause of a membership: text of ${bytes} bytes`);
    writer.sizedString(text);
  }
}

function readCause(reader: WireReader): MembershipCause {
  const text = (): string => {
    const value = reader.sizedString();
    const bytes = Buffer.byteLength(value);
    if (bytes > causeTextBytesMax) throw new WireError(`text of ${bytes} bytes in a cause`, reader.offset);
    return value;
  };
  return { actor: text(), origin: text(), reason: text() };
}

function writeMembers(members: readonly MemberRecord[]): void {
  writer.varint(members.length);
  for (const member of members) writeMember(member);
}

function writeLearners(learners: readonly LearnerRecord[]): void {
  writer.varint(learners.length);
  for (const learner of learners) {
    writeMember(learner);
    writer.byte(learner.autoPromote ? 1 : 0);
  }
}

function writeMember({ id, directoryId, peerAddress }: MemberRecord): void {
  writer.sizedString(id).raw(Buffer.from(directoryId, 'hex')).sizedString(peerAddress);
}

function readList<T>(reader: WireReader, countMax: number, read: (reader: WireReader) => T): T[] {
  const count = reader.varint();
  if (count > countMax) throw new WireError(`${count} elements, at most ${countMax}`, reader.offset);
  const list: T[] = [];
  for (let at = 0; at < count; at++) list.push(read(reader));
  return list;
}

function readMember(reader: WireReader): MemberRecord {
  const id = reader.sizedString();
  const directory = Buffer.alloc(16);
  for (let at = 0; at < directory.length; at++) directory[at] = reader.byte();
  return { id, directoryId: directory.toString('hex'), peerAddress: reader.sizedString() };
}

function readLearner(reader: WireReader): LearnerRecord {
  const member = readMember(reader);
  return { ...member, autoPromote: readFlag(reader) };
}

function expectTag(reader: WireReader, expected: number): void {
  const found = reader.byte();
  if (found !== expected) throw new WireError(`tag ${found}, expected ${expected}`, reader.offset - 1);
}
