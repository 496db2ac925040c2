import type { RollcallClient } from '../../../../src/client/client.ts';
import type { Random } from '../../../../src/base/random.ts';
import type { Capability, Place } from '../places/place.ts';

/** The cluster's state as reported by its members. */
export interface FaultView {
  /** Resolves with the leader that a majority agrees on. @throws WaitTimeoutError */
  leader(timeoutMs: number): Promise<string>;
  /** Returns undefined if the member does not respond. */
  statusOf(id: string, timeoutMs?: number): Promise<object | undefined>;
  /** Waits until the members follow one leader and have caught up. @throws WaitTimeoutError */
  whole(ids: readonly string[], timeoutMs: number): Promise<void>;
}

export interface FaultContext {
  readonly place: Place;
  readonly view: FaultView;
  readonly random: Random;
  /** The client for admin operations. */
  readonly operator: RollcallClient;
  /** A member that has never run and may join. */
  readonly spare: () => string;
  sleep(ms: number): Promise<void>;
  /** Resolves once clients have had new writes acknowledged. @throws WaitTimeoutError */
  writesFlow(): Promise<void>;
}

/** A fault that has begun. */
export interface Injected {
  /** Describes the fault and its targets. */
  readonly text: string;
  /** The fault's duration, or 0 if it is instantaneous. */
  readonly holdMs: number;
  /** Returns evidence from counters, logs or status that the fault took effect, or '' if there is none. */
  evidence(): Promise<string>;
  /** Reverts the fault. The members may still need to catch up. Idempotent. */
  heal(): Promise<void>;
}

export interface Fault {
  readonly name: string;
  /** A human-readable description. */
  readonly about: string;
  readonly needs?: Capability;
  /** The minimum cluster size. Default: 3. */
  readonly membersMin?: number;
  /** A majority stays connected and reachable, so writes must continue during a long fault. */
  readonly keepsMajority?: true;
  /** The number of extra members that the fault adds. Default: 0. */
  readonly spares?: number;
  begin(context: FaultContext): Promise<Injected>;
}

/** Picks a random item. */
export function pick<T>(random: Random, name: string, items: readonly T[]): T {
  const item = items[random.below(name, items.length)];
  if (item === undefined) throw new Error(`nothing to draw from for ${name}`);
  return item;
}

/** Picks `count` random items, preserving their order. */
export function pickSome<T>(random: Random, name: string, items: readonly T[], count: number): T[] {
  const left = [...items];
  while (left.length > count) left.splice(random.below(name, left.length), 1);
  return left;
}

/** The number of members that can fail without losing quorum. */
export function minorityOf(ids: readonly string[]): number {
  return Math.floor((ids.length - 1) / 2);
}
