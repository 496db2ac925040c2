import { RollcallError } from '../../../../src/domain/errors.ts';
import type { ClusterAdmin } from '../../../../src/core/replica/membership/cluster-admin.ts';
import type { FaultContext } from '../faults/fault-kinds.ts';
import type { WorldClock } from '../world/world-clock.ts';

/** The timeout of one attempt, which allows for a slow link to the member. */
const attemptMsMax = 6_000;

export function sleep(world: WorldClock, ms: number): Promise<void> {
  return new Promise((resolve) => void world.setTimer(ms, resolve));
}

/** Resolves with undefined on a timeout, for example if the member's process has died. */
export function withTimeout<T>(world: WorldClock, given: Promise<T>): Promise<T | undefined> {
  return Promise.race([given, sleep(world, attemptMsMax).then(() => undefined)]);
}

/** Whether the rejection is permanent, so that a retry cannot help. */
export function isFinal(error: RollcallError): boolean {
  return error.reason === 'MEMBERSHIP_REFUSED' && !passing.has(error.facts['problem'] ?? '');
}

/** Transient reasons, which clear once a member responds or has caught up. */
const passing: ReadonlySet<string> = new Set(['unreachable', 'not-caught-up', 'forms-anew', 'other-cluster']);

/**
 * A simulated operator. It retries each admin operation through any reachable member until it succeeds, is rejected
 * permanently, or the deadline passes.
 */
export class Operator {
  readonly #context: FaultContext;
  readonly #endMs: number;
  isOver = false;

  constructor(context: FaultContext, msMax: number) {
    this.#context = context;
    this.#endMs = context.world.monotonicMs() + msMax;
  }

  get hasTime(): boolean {
    return !this.isOver && this.#context.world.monotonicMs() < this.#endMs;
  }

  /** Returns false if the operation was rejected or abandoned. It may still be applied later. */
  async gives(text: string, order: (admin: ClusterAdmin) => Promise<unknown>): Promise<boolean> {
    const { world } = this.#context;
    while (this.hasTime) {
      const told = await this.#attempt(text, order);
      if (told !== 'again') return told === 'done';
      await sleep(world, 50 + this.#context.below(400));
    }
    this.#context.detail(`${text}: given up`);
    return false;
  }

  /** Returns false on a timeout. */
  async until(look: () => boolean): Promise<boolean> {
    while (this.hasTime) {
      if (look()) return true;
      await sleep(this.#context.world, 20);
    }
    return false;
  }

  async #attempt(text: string, order: (admin: ClusterAdmin) => Promise<unknown>): Promise<'done' | 'never' | 'again'> {
    const { cluster, world, detail, note } = this.#context;
    const through = cluster.anyServing('operator');
    const replica = through?.life?.replica;
    if (through === undefined || replica === undefined) return 'again';
    try {
      const response = await withTimeout(world, order(replica.admin));
      detail(`${text}, through ${through.id}: ${response === undefined ? 'no answer' : 'done'}`);
      if (response !== undefined) return 'done';
      note('an order has no answer');
      return 'again';
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      const { reason, facts } = error;
      detail(`${text}, through ${through.id}: ${reason} ${facts['problem'] ?? ''}`);
      if (toldReasons.has(reason)) note(`an order is told ${reason}`);
      return isFinal(error) ? 'never' : 'again';
    }
  }
}

const toldReasons: ReadonlySet<string> = new Set([
  'CHANGE_UNDER_WAY',
  'OUTCOME_UNKNOWN',
  'QUORUM_AT_RISK',
  'TRANSFER_FAILED',
]);
