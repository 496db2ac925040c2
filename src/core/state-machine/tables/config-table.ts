import { assert, must } from '../../../base/assert.ts';
import { isLockFlags } from '../../../domain/settings/key-flags.ts';
import { isKey } from '../../../domain/settings/key-names.ts';
import {
  bytes,
  checked,
  encoded,
  fields,
  flag,
  listOf,
  type Shape,
  text,
  variant,
  varint,
  word,
} from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import type { Uint64 } from '../../../base/encoding/wire-writer.ts';
import { isNamespace } from '../names.ts';
import type {
  ConfigCommand,
  ConfigComparison,
  ConfigKey,
  ConfigOperation,
  ConfigResult,
  ConfigVersion,
  KeyHold,
  Secrecy,
} from './config-types.ts';
import { numberedId, numberIn } from './numbered-ids.ts';
import { recordsWith, type TableReader, type TableRecord, type TableTurn } from './table.ts';
import { nextKeyOf, releasedKeyOf } from '../../../domain/settings/special-keys.ts';

/** Part of the format: a member halts at a command beyond these limits. */
export const configTableLimits = {
  /** Comparisons and operations of one change. */
  operationsMax: 128,
} as const;

export const configTableName = 'config';
const { operationsMax } = configTableLimits;
export const heldScopeStart = 'held:';
const deletedScope = 'deleted';
const totalScope = 'total';
const totalId = 'deleted';
const nothing = new Uint8Array(0);

export const keyShape = checked(text, (value) => assert(isKey(value), 'invalid key name'));
export const namespaceShape = checked(text, (value) => assert(isNamespace(value), 'invalid namespace name'));
/** 0 to 2^64-1. */
export const wideNumber: Shape<Uint64> = {
  write: (writer, value) => {
    const whole = BigInt(value);
    writer.varint(Number(whole >> 32n)).varint(Number(whole & 0xffff_ffffn));
  },
  read: (reader) => {
    const [high, low] = [reader.varint(), reader.varint()];
    assert(high < 2 ** 32 && low < 2 ** 32, 'a number above 64 bits');
    const value = (BigInt(high) << 32n) | BigInt(low);
    return value > BigInt(Number.MAX_SAFE_INTEGER) ? value : Number(value);
  },
};
const secrecyWord = word(['plain', 'secret', 'keep'], 'secrecy');
/** 'plain' and 'secret' have the same encoding as a boolean flag. */
const secrecy: Shape<Secrecy> = {
  write: (writer, value) => (value === 'keep' ? secrecyWord.write(writer, value) : flag.write(writer, value)),
  read: (reader) => {
    const value = secrecyWord.read(reader);
    return value === 'keep' ? value : value === 'secret';
  },
};
const operations = checked(
  listOf(
    variant<ConfigOperation>('change of a key', {
      put: fields({ key: keyShape, value: bytes, flags: varint, isSecret: secrecy }),
      delete: fields({ key: keyShape }),
      restore: fields({ key: keyShape, version: varint }),
      'put-exact': fields({ key: keyShape, value: bytes, flags: wideNumber, isSecret: secrecy }),
    }),
    operationsMax,
  ),
  (all) => assert(new Set(all.map((each) => each.key)).size === all.length, 'a change writes a key twice'),
);
/** The fields of a command after its namespace. */
export const changesShape = fields<Omit<ConfigCommand, 'namespace'>>({
  compare: listOf(fields<ConfigComparison>({ key: keyShape, version: varint }), operationsMax),
  then: operations,
  otherwise: operations,
});
export const commandShape: Pick<Shape<ConfigCommand>, 'write'> = {
  write: (writer, command) => {
    namespaceShape.write(writer, command.namespace);
    changesShape.write(writer, command);
  },
};
export const resultShape = fields<ConfigResult>({
  succeeded: flag,
  outcomes: listOf(fields({ version: varint, isChanged: flag }), operationsMax),
});
/** The fields that every version has. */
const commonShape = fields<Omit<ConfigVersion, 'hold' | 'flags'> & { readonly flags: number }>({
  version: varint,
  flags: varint,
  isSecret: flag,
  isDeleted: flag,
  timeMs: varint,
  identity: text,
  origin: text,
  reason: text,
  value: bytes,
});
/** Follows the common fields if the version has lock state. */
const heldShape = fields<KeyHold & Pick<ConfigVersion, 'flags'>>({
  flags: wideNumber,
  leaseId: varint,
  lockIndex: varint,
});
const versionShape: Shape<ConfigVersion> = {
  write: (writer, { flags, hold, ...version }) => {
    commonShape.write(writer, { ...version, flags: hold === undefined ? Number(flags) : 0 });
    if (hold !== undefined) heldShape.write(writer, { ...hold, flags });
  },
  read: (reader) => {
    const version = commonShape.read(reader);
    if (reader.left === 0) return { ...version, hold: undefined };
    const { flags, ...hold } = heldShape.read(reader);
    return { ...version, flags, hold };
  },
};
/** An entry in a key's version history. */
interface Former {
  readonly createRevision: number;
  /** The revision that wrote this version. */
  readonly modifyRevision: number;
  readonly version: Uint8Array;
}
const formerShape = fields<Former>({ createRevision: varint, modifyRevision: varint, version: bytes });
/** Totals for deleted keys. */
interface Deleted {
  readonly bytes: number;
  /** The highest version of any purged key. New keys start above it, so a stale comparison cannot match. */
  readonly versionMax: number;
}
const deletedShape = fields<Deleted>({ bytes: varint, versionMax: varint });

export function changeKeys(turn: TableTurn, command: ConfigCommand): ConfigResult {
  const { compare, namespace: within, otherwise, then } = command;
  const succeeded = compare.every(({ key: name, version }) => {
    return (configKeyIn(turn, within, name)?.version ?? 0) === version;
  });
  const made = succeeded ? then : otherwise;
  return {
    succeeded,
    outcomes: made.map((operation) => operate(turn, within, withSecrecyOfKey(turn, within, operation, made), made)),
  };
}

export function encodeConfigCommand(command: ConfigCommand): Uint8Array {
  return encoded(commandShape, command);
}

export function decodeConfigResult(result: Uint8Array): ConfigResult {
  return decodeStrictly('result of a change of configuration', result, (reader) => resultShape.read(reader));
}

/** The scope of the feed for the keys of a namespace. */
export function configScope(namespace: string): string {
  return `=${namespace}`;
}

/** The namespaces among the scopes of this table. */
export function configNamespaces(scopes: readonly string[]): string[] {
  const start = configScope('');
  return scopes.filter((scope) => scope.startsWith(start)).map((scope) => scope.slice(start.length));
}

export function configKeyIn(table: TableReader, namespace: string, name: string): ConfigKey | undefined {
  const record = table.get(configScope(namespace), name);
  return record && configKeyOf(record);
}

/** Decodes the record of an existing key. */
export function configKeyOf({ createRevision, id, modifyRevision, value }: TableRecord): ConfigKey {
  return { key: id, createRevision, modifyRevision, ...configVersionOf(value) };
}

/** Yields keys in byte order. Do not modify the table while iterating. */
export function* configKeysIn(
  table: TableReader,
  namespace: string,
  prefix: string,
  afterKey: string,
): Generator<ConfigKey, void, undefined> {
  for (const record of recordsWith(table, configScope(namespace), prefix, afterKey)) yield configKeyOf(record);
}

/** The last versions of a key, the oldest first. */
export function configVersionsIn(table: TableReader, ofNamespace: string, name: string): ConfigKey[] {
  const former = formerVersions(table, ofNamespace, name).map(({ former: { version, ...revisions } }) => {
    return { key: name, ...revisions, ...configVersionOf(version) };
  });
  const present = configKeyIn(table, ofNamespace, name);
  return present === undefined ? former : [...former, present];
}

/** Remaps the lease id in a key's record for a restored cluster. */
export function withLeaseOfHold(value: Uint8Array, leaseIdOf: (former: number) => number): Uint8Array {
  const version = configVersionOf(value);
  const { hold } = version;
  if (hold === undefined || hold.leaseId === 0) return value;
  return encoded(versionShape, { ...version, hold: { ...hold, leaseId: leaseIdOf(hold.leaseId) } });
}

/** Decodes the value of a table record or change. */
export function configVersionOf(value: Uint8Array): ConfigVersion {
  return decodeStrictly('version of a key', value, (reader) => versionShape.read(reader));
}

/**
 * A promotion gives a key the secrecy of its release. So the release of a secret key is secret, unless its writer says
 * that it is plain. A new share for such a value keeps it plain.
 */
function withSecrecyOfKey(
  turn: TableTurn,
  within: string,
  operation: ConfigOperation,
  all: readonly ConfigOperation[],
): ConfigOperation {
  if (!('isSecret' in operation) || operation.isSecret !== 'keep') return operation;
  const name = releasedKeyOf(operation.key);
  if (name === undefined || !turn.allows('secret-releases')) return operation;
  const [present, next] = [configKeyIn(turn, within, name), configKeyIn(turn, within, operation.key)];
  const written = all.findLast((each) => each.key === name && 'isSecret' in each && each.isSecret !== 'keep');
  const staysPlain =
    next !== undefined &&
    next.modifyRevision > (present?.modifyRevision ?? 0) &&
    Buffer.compare(next.value, operation.value) === 0;
  const isSecret = written && 'isSecret' in written ? written.isSecret : present?.isSecret === true && !staysPlain;
  return isSecret ? { ...operation, isSecret } : operation;
}

function operate(
  turn: TableTurn,
  within: string,
  operation: ConfigOperation,
  all: readonly ConfigOperation[],
): KeyOutcome {
  const before = configKeyIn(turn, within, operation.key);
  const content = contentOf(turn, within, operation, before);
  if (content === undefined) return { version: 0, isChanged: false };
  const outcome = writeKey(turn, within, operation.key, content);
  // A promotion would make the value of its release the secret, so that must not stay readable.
  const becameSecret = content.isSecret && before?.isSecret !== true && turn.allows('hidden-releases');
  const next = becameSecret ? configKeyIn(turn, within, nextKeyOf(operation.key)) : undefined;
  // A revision has one version of each key, so the change's own operation on the release wins.
  if (next?.isSecret === false && !all.some(({ key }) => key === next.key))
    writeKey(turn, within, next.key, { ...next, isSecret: true });
  return outcome;
}

/** Writes a new version of a key and records its author. */
export function writeKey(turn: TableTurn, within: string, name: string, content: KeyContent): KeyOutcome {
  const { actor: identity, origin, reason } = turn.author;
  const scope = configScope(within);
  const present = turn.get(scope, name);
  const before = present && configVersionOf(present.value);
  if (before !== undefined && isEqual(before, content)) return { version: before.version, isChanged: false };
  const former = formerVersions(turn, within, name);
  const deletion = present === undefined ? former.at(-1) : undefined;
  if (deletion !== undefined) notDeleted(turn, deletedId(deletion.former.modifyRevision, within, name));
  const version = (before?.version ?? deletion?.number ?? totalOf(turn).versionMax) + 1;
  const author = { identity, origin, reason, timeMs: turn.wallMs };
  const written = encoded(versionShape, { ...content, ...author, version });
  const isKept = before !== undefined && keepsVersions(turn, before);
  if (present !== undefined && isKept) {
    keep(turn, within, name, before.version, { ...present, version: present.value });
  }
  noteHold(turn, `${within}/${name}`, before?.hold, content.isDeleted ? undefined : content.hold);
  const excess = former.length + 1 + Number(isKept) - turn.limits.keyVersionsMax;
  for (const { id } of excess > 0 ? former.slice(0, excess) : []) turn.remove(versionsScope(within), id, '');
  if (!content.isDeleted) {
    turn.put(scope, name, written, '');
    return { version, isChanged: true };
  }
  // The cause tells watchers who deleted the key.
  const modifyRevision = turn.remove(scope, name, identity);
  if (!isKept && former.length === 0) {
    const total = totalOf(turn);
    if (version > total.versionMax) setTotal(turn, { ...total, versionMax: version });
    return { version, isChanged: true };
  }
  keep(turn, within, name, version, { createRevision: present?.createRevision ?? 0, modifyRevision, version: written });
  noteDeleted(turn, modifyRevision, within, name);
  return { version, isChanged: true };
}

/**
 * Whether Consul clients use the key as a lock instead of a setting. A session may write it every few seconds, so it
 * has no version history. Some locks can only be recognized by their flags.
 */
export function isLock({ flags, hold }: Pick<ConfigVersion, 'flags' | 'hold'>): boolean {
  return hold !== undefined && (hold.lockIndex > 0 || isLockFlags(flags));
}

/** Below 'exact-flags', all large flags counted as those of a lock. */
function keepsVersions(turn: TableTurn, version: ConfigVersion): boolean {
  return !isLock(version) && (typeof version.flags === 'number' || turn.allows('exact-flags'));
}

/** The scope of the keys that a session holds, by namespace and key. */
export function heldScope(leaseId: number): string {
  return `${heldScopeStart}${leaseId}`;
}

function noteHold(turn: TableTurn, id: string, before: KeyHold | undefined, after: KeyHold | undefined): void {
  const [former = 0, present = 0] = [before?.leaseId, after?.leaseId];
  if (former === present) return;
  if (former !== 0) turn.remove(heldScope(former), id, '');
  if (present !== 0) turn.put(heldScope(present), id, nothing, '');
}

/** The work of making the key's release secret: its value is written again, and moves to the history. */
export function hiddenBytes(table: TableReader, within: string, operation: ConfigOperation): number {
  const mayHide = 'isSecret' in operation ? operation.isSecret === true : operation.kind === 'restore';
  const next = mayHide ? configKeyIn(table, within, nextKeyOf(operation.key)) : undefined;
  return next?.isSecret === false ? 2 * next.value.length : 0;
}

/**
 * Estimates the work. A write moves the old value to the history. A deletion may also purge other versions, at a
 * quarter of the cost per byte.
 */
export function movedBytes(
  table: TableReader,
  within: string,
  { key: name, kind }: Pick<ConfigOperation, 'key' | 'kind'>,
): number {
  const present = table.get(configScope(within), name)?.value.length ?? 0;
  let versions = 0;
  let largest = 0;
  for (const { value } of table.numbers(versionsScope(within), name)) {
    versions += value.length;
    if (value.length > largest) largest = value.length;
  }
  if (kind === 'put' || kind === 'put-exact') return present;
  return present + (kind === 'restore' ? largest : versions / 4);
}

export type KeyContent = Pick<ConfigVersion, 'value' | 'flags' | 'isSecret' | 'isDeleted' | 'hold'>;
type KeyOutcome = ConfigResult['outcomes'][number];

export const deletedKey: KeyContent = { value: nothing, flags: 0, isSecret: false, isDeleted: true, hold: undefined };

/** Returns the key's new content, or undefined if there is nothing to delete or restore. Keeps any lock. */
function contentOf(
  turn: TableTurn,
  within: string,
  operation: ConfigOperation,
  before: ConfigVersion | undefined,
): KeyContent | undefined {
  const hold = before?.hold;
  const isSecret = (wanted: Secrecy): boolean => (wanted === 'keep' ? before?.isSecret === true : wanted);
  if (operation.kind === 'put') {
    // Preserve flags set by Consul clients, which other writers rarely know about.
    const flags = hold !== undefined && operation.flags === 0 ? (before?.flags ?? 0) : operation.flags;
    return { ...operation, flags, hold, isSecret: isSecret(operation.isSecret), isDeleted: false };
  }
  if (operation.kind === 'put-exact') {
    // Only a record with lock state can store 64-bit flags.
    const needed = typeof operation.flags === 'bigint' ? { leaseId: 0, lockIndex: 0 } : undefined;
    return { ...operation, hold: hold ?? needed, isSecret: isSecret(operation.isSecret), isDeleted: false };
  }
  if (operation.kind === 'delete') return before && deletedKey;
  const { version } = operation;
  if (version > 0 && before?.version === version) return before;
  const versions = formerVersions(turn, within, operation.key)
    .map((each) => configVersionOf(each.former.version))
    .filter((each) => !each.isDeleted);
  const found = version === 0 ? versions.at(-1) : versions.find((each) => each.version === version);
  const staysSecret = turn.allows('kept-secrets') && (before ?? versions.at(-1))?.isSecret === true;
  const name = turn.allows('secret-releases') ? releasedKeyOf(operation.key) : undefined;
  const isOfSecret = name !== undefined && configKeyIn(turn, within, name)?.isSecret === true;
  return found && { ...found, hold: hold ?? found.hold, isSecret: found.isSecret || staysSecret || isOfSecret };
}

export function isEqual(before: KeyContent, { flags, hold, isDeleted, isSecret, value }: KeyContent): boolean {
  const isSameKind = before.flags === flags && before.isSecret === isSecret && !isDeleted;
  const isHeldAlike =
    (before.hold?.leaseId ?? 0) === (hold?.leaseId ?? 0) && (before.hold?.lockIndex ?? 0) === (hold?.lockIndex ?? 0);
  return isSameKind && isHeldAlike && Buffer.compare(before.value, value) === 0;
}

function keep(turn: TableTurn, within: string, name: string, version: number, former: Former): void {
  turn.put(versionsScope(within), numberedId(name, version), encoded(formerShape, former), '');
}

function noteDeleted(turn: TableTurn, revision: number, within: string, name: string): void {
  const kept = formerVersions(turn, within, name).reduce((sum, { former }) => sum + former.version.length, 0);
  turn.put(deletedScope, deletedId(revision, within, name), encoded(varint, kept), '');
  const { bytes: before, versionMax } = totalOf(turn);
  setTotal(turn, { bytes: before + kept, versionMax });
  purgeDeletedKeys(turn);
}

/** Purges the oldest deleted keys until the others fit the limits. */
export function purgeDeletedKeys(turn: TableTurn): void {
  const { deletedKeyBytesMax, deletedKeysMax } = turn.limits;
  while (turn.count(deletedScope) > deletedKeysMax || totalOf(turn).bytes > deletedKeyBytesMax) {
    const id = must(firstOf(turn.records(deletedScope)), 'a deleted key').id;
    const [, ofNamespace = '', ofKey = ''] = /^\d+\/([^/]*)\/(.*)$/s.exec(id) ?? [];
    const versions = formerVersions(turn, ofNamespace, ofKey);
    for (const version of versions) turn.remove(versionsScope(ofNamespace), version.id, '');
    notDeleted(turn, id, versions.at(-1)?.number);
  }
}

/** Removes a tombstone because the key was recreated, or purged at `version`. */
function notDeleted(turn: TableTurn, id: string, version: number = 0): void {
  const record = must(turn.get(deletedScope, id), 'a deleted key');
  const kept = decodeStrictly('size of a deleted key', record.value, (reader) => varint.read(reader));
  const { bytes: before, versionMax } = totalOf(turn);
  turn.remove(deletedScope, id, '');
  setTotal(turn, { bytes: before - kept, versionMax: version > versionMax ? version : versionMax });
}

function totalOf(table: TableReader): Deleted {
  const record = table.get(totalScope, totalId);
  if (record === undefined) return { bytes: 0, versionMax: 0 };
  return decodeStrictly('total of deleted keys', record.value, (reader) => deletedShape.read(reader));
}

function setTotal(turn: TableTurn, total: Deleted): void {
  turn.put(totalScope, totalId, encoded(deletedShape, total), '');
}

function firstOf<T>(items: Iterable<T>): T | undefined {
  for (const item of items) return item;
  return undefined;
}

interface FormerVersion {
  readonly id: string;
  readonly number: number;
  readonly former: Former;
}

function formerVersions(table: TableReader, within: string, name: string): FormerVersion[] {
  return Array.from(table.numbers(versionsScope(within), name), ({ id, value }) => {
    const former = decodeStrictly('former version of a key', value, (reader) => formerShape.read(reader));
    return { id, number: numberIn(id), former };
  });
}

function deletedId(revision: number, within: string, name: string): string {
  return `${`${revision}`.padStart(16, '0')}/${within}/${name}`;
}

export function versionsScope(namespace: string): string {
  return `versions:${namespace}`;
}
