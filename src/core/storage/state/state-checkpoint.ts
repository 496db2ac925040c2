import { assert, assertSafeInteger } from '../../../base/assert.ts';
import { emptyPrefixHash } from '../../../base/encoding/hash.ts';
import type { StateCheckpoint } from './state-store.ts';
import { isCount, isHex, parsedJson, recordOf } from '../strict-json.ts';

/** The checkpoint of an empty state. Its hash is the empty sum. */
export const emptyStateCheckpoint: StateCheckpoint = {
  index: 0,
  term: 0,
  prefixHash: emptyPrefixHash,
  revision: 0,
  stateHash: '0'.repeat(32),
};

const fields = ['index', 'term', 'prefixHash', 'revision', 'stateHash'] as const;

/** Throws InvariantError unless every field is in its range; called before a checkpoint is written or sent. */
export function assertStateCheckpoint(checkpoint: StateCheckpoint): void {
  for (const name of ['index', 'term', 'revision'] as const) {
    assertSafeInteger(checkpoint[name], `state checkpoint: ${name}`);
    assert(checkpoint[name] >= 0, () => `state checkpoint: ${name} is ${checkpoint[name]}`);
  }
  assert(
    isHex(checkpoint.prefixHash, 16),
    () => `state checkpoint: prefix hash is ${JSON.stringify(checkpoint.prefixHash)}`,
  );
  assert(
    isHex(checkpoint.stateHash, 32),
    () => `state checkpoint: state hash is ${JSON.stringify(checkpoint.stateHash)}`,
  );
}

/** Asserts that index, term and revision never decrease between checkpoints. */
export function assertFollows(next: StateCheckpoint, previous: StateCheckpoint): void {
  assertStateCheckpoint(next);
  for (const name of ['index', 'term', 'revision'] as const) {
    assert(
      next[name] >= previous[name],
      () => `state checkpoint: ${name} falls from ${previous[name]} to ${next[name]}`,
    );
  }
  assert(
    next.index > previous.index || sameCheckpoint(next, previous),
    () => `two checkpoints at index ${next.index}: ${JSON.stringify(previous)} and ${JSON.stringify(next)}`,
  );
}

export function sameCheckpoint(one: StateCheckpoint, other: StateCheckpoint): boolean {
  return fields.every((name) => one[name] === other[name]);
}

/** Encodes the checkpoint with a fixed field order. */
export function encodeStateCheckpoint(checkpoint: StateCheckpoint): Buffer {
  return Buffer.from(JSON.stringify(Object.fromEntries(fields.map((name) => [name, checkpoint[name]]))));
}

/** The reverse of `encodeStateCheckpoint`; undefined for anything else, also for an unknown or missing field. */
export function decodeStateCheckpoint(bytes: Uint8Array): StateCheckpoint | undefined {
  return stateCheckpointOf(parsedJson(bytes));
}

/** `value`, parsed JSON, as a checkpoint; undefined if a field is missing, unknown or out of range. */
export function stateCheckpointOf(value: unknown): StateCheckpoint | undefined {
  const record = recordOf(value, fields);
  if (record === undefined) return undefined;
  const { index, term, prefixHash, revision, stateHash } = record;
  if (!isCount(index) || !isCount(term) || !isCount(revision)) return undefined;
  if (!isHex(prefixHash, 16) || !isHex(stateHash, 32)) return undefined;
  return { index, term, prefixHash, revision, stateHash };
}
