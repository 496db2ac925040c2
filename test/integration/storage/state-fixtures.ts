import { createHash } from 'node:crypto';
import type { Clock, Timer, TimerOptions } from '../../../src/base/clock.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { votersOnly } from '../../../src/core/raft/membership.ts';
import type { HeldRange } from '../../../src/core/state-machine/interfaces.ts';
import type { MembershipRecord } from '../../../src/core/storage/log/entry-log.ts';
import type { StateSink } from '../../../src/core/storage/state/state-loader.ts';
import type { StartupCache, StateChange, StateCheckpoint } from '../../../src/core/storage/state/state-store.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

/** A state's records by key. */
export type Content = ReadonlyMap<string, Buffer>;

export const membership: MembershipRecord = votersOnly(
  ['a', 'b', 'c'].map((id, place) => ({
    id,
    directoryId: String(place).repeat(32),
    peerAddress: `127.0.0.1:${7401 + place}`,
  })),
);

/** Adds up hashes of the pairs, as a state machine does: order and number of flushes do not matter. */
export class HashingSink implements StateSink {
  readonly content = new Map<string, Buffer>();
  checkpoint: StateCheckpoint | undefined;
  #sum = 0n;

  begin(mark: StateCheckpoint): void {
    this.checkpoint = mark;
  }

  add(key: string, value: Uint8Array): void {
    this.content.set(key, Buffer.from(value));
    const hash = createHash('sha256').update(`${key.length}:${key}`).update(value).digest('hex').slice(0, 32);
    this.#sum = BigInt.asUintN(128, this.#sum + BigInt(`0x${hash}`));
  }

  finish(): { readonly stateHash: string } {
    return { stateHash: this.#sum.toString(16).padStart(32, '0') };
  }
}

/** A checkpoint that matches `content`. */
export function checkpointOf(index: number, content: Content, term = 1): StateCheckpoint {
  const sink = new HashingSink();
  for (const [key, value] of content) sink.add(key, value);
  const prefixHash = index.toString(16).padStart(16, '0');
  return { index, term, prefixHash, revision: index, ...sink.finish() };
}

/** `count` pairs of about `valueBytes` bytes. */
export function someContent(count: number, valueBytes: number, salt = 'x'): Map<string, Buffer> {
  const content = new Map<string, Buffer>();
  for (let n = 0; n < count; n++) {
    const seed = createHash('sha512').update(`${salt}/${n}`).digest();
    content.set(`i/default/service-${n % 7}/instance-${n}`, Buffer.alloc(valueBytes, seed));
  }
  return content;
}

export function changesOf(content: Content): StateChange[] {
  return [...content].map(([key, value]) => ({ key, value }));
}

/** In byte order of keys. */
export function sortedChanges(content: Content): StateChange[] {
  return changesOf(content).toSorted((one, other) => Buffer.compare(Buffer.from(one.key), Buffer.from(other.key)));
}

/** Simulates records that a state holds in memory. */
export function heldRange(prefix: string, content: Content): HeldRange {
  return {
    prefix,
    *pack(packer) {
      for (const [key, value] of content) if (packer.add(key, value)) yield;
    },
  };
}

export async function cacheContent(flat: StartupCache): Promise<Content> {
  const content = new Map<string, Buffer>();
  await flat.read((bytes, keyAt, valueAt, end) => {
    content.set(bytes.toString('latin1', keyAt, valueAt), Buffer.from(bytes.subarray(valueAt, end)));
  });
  return content;
}

/** Much faster than toEqual for thousands of values. */
export function sameContent(one: Content, other: Content): boolean {
  return one.size === other.size && [...one].every(([key, value]) => other.get(key)?.equals(value) === true);
}

export async function contentOf(batches: AsyncIterable<readonly StateChange[]>): Promise<Map<string, Buffer>> {
  const content = new Map<string, Buffer>();
  for await (const batch of batches) {
    for (const { key, value } of batch) if (value !== undefined) content.set(key, Buffer.from(value));
  }
  return content;
}

export function withDirectory<T>(work: (directory: string) => Promise<T>): Promise<T> {
  return work(new Scratch().path);
}

/** The real clock, counting yields to the event loop. */
export class CountingClock implements Clock {
  turns = 0;
  readonly #clock = new SystemClock();

  wallMs(): number {
    return this.#clock.wallMs();
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  setTimer(ms: number, callback: () => void, options?: TimerOptions): Timer {
    return this.#clock.setTimer(ms, callback, options);
  }

  nextTurn(callback: () => void): Timer {
    this.turns += 1;
    return this.#clock.nextTurn(callback);
  }
}
