import type { Operation, OperationResult } from './session-operations.ts';
import { keyOf, operationOf } from './session-operations.ts';
import type { LostInstance } from './session-types.ts';
import type { WholeKey } from '../types.ts';

interface Held {
  readonly name: WholeKey;
  /** The encoded InstanceSpec that was last acknowledged. */
  spec: Uint8Array;
  incarnation: number;
}

/** A notice of a member that an instance no longer belongs to the session. */
export interface LostNotice {
  readonly name: WholeKey;
  /** The incarnation that took it over; 0 if another client deregistered it. */
  readonly incarnation: number;
}

/**
 * The instances of a session, as far as members have reported. If a member is behind, loss notices and responses to
 * writes may arrive in the wrong order. Incarnations show which came first; if a notice has none, the session checks
 * whether the instance is still registered.
 */
export class SessionHoldings {
  readonly #onLost: (lost: LostInstance) => void;
  readonly #held = new Map<string, Held>();
  /** The incarnations in notices about instances of the current write. */
  readonly #noticed = new Map<string, number>();

  constructor(onLost: (lost: LostInstance) => void) {
    this.#onLost = onLost;
  }

  get size(): number {
    return this.#held.size;
  }

  incarnationOf(key: string): number | undefined {
    return this.#held.get(key)?.incarnation;
  }

  /** The encoded InstanceSpec that was last acknowledged. */
  specOf(key: string): Uint8Array | undefined {
    return this.#held.get(key)?.spec;
  }

  /** The names and incarnations of all instances. */
  all(): (WholeKey & { readonly incarnation: number })[] {
    return Array.from(this.#held.values(), ({ incarnation, name }) => ({ incarnation, ...name }));
  }

  /** Applies the result of one operation. */
  take(operation: Operation, { status, incarnation }: OperationResult): void {
    const { kind, key, name, spec } = operation;
    if (status === 'refused') {
      if (kind === 'restore') this.#lose(key, incarnation, 'not-restored');
      else if (kind === 'verify') this.#missing(operation, incarnation);
      return;
    }
    const held = this.#held.get(key);
    if (kind === 'deregister') this.#held.delete(key);
    else if (kind === 'register' || kind === 'restore') this.#held.set(key, { name, spec, incarnation });
    else if (kind === 'update' && held !== undefined) held.spec = spec;
  }

  /**
   * Handles a loss notice, and returns the operations that verify it.
   *
   * @param inFlight Operations in flight. Notices about their instances are deferred until the response.
   */
  notice(notice: LostNotice, inFlight: readonly Operation[]): Operation[] {
    const key = keyOf(notice.name);
    if (!inFlight.some((operation) => operation.key === key)) return this.#judge(key, notice.incarnation);
    // A takeover notice overrides a removal notice, because only a takeover has an incarnation.
    const incarnation = Math.max(this.#noticed.get(key) ?? 0, notice.incarnation);
    this.#noticed.set(key, incarnation);
    return [];
  }

  /** Called after a write's response is applied. Returns the operations that verify deferred notices. */
  answered(): Operation[] {
    const noticed = [...this.#noticed];
    this.#noticed.clear();
    return noticed.flatMap(([key, incarnation]) => this.#judge(key, incarnation));
  }

  /** Gives up an instance whose internal operation no member accepts. */
  drop({ key }: Operation): void {
    this.#lose(key, 0, 'not-restored');
  }

  /**
   * Returns operations that check whether each instance is still registered.
   *
   * @param inFlight Operations in flight. Their instances are checked after the response, because a replayed response
   * shows only the write's effect, not later changes.
   */
  verifyAll(inFlight: readonly Operation[]): Operation[] {
    for (const { key } of inFlight) this.#noticed.set(key, this.#noticed.get(key) ?? 0);
    return [...this.#held.values()].map(verify);
  }

  /**
   * The session has ended: returns the operations that register its instances again in a new one. Forgets those that
   * the caller is about to register or remove.
   */
  restoreAll(isDecided: (key: string) => boolean): Operation[] {
    this.#noticed.clear();
    const operations: Operation[] = [];
    for (const [key, { name, spec, incarnation }] of this.#held) {
      if (isDecided(key)) this.#held.delete(key);
      else operations.push(operationOf({ kind: 'restore', name, spec, incarnation }));
    }
    return operations;
  }

  clear(): void {
    this.#held.clear();
    this.#noticed.clear();
  }

  /** @param takenBy The incarnation that a notice names; 0: none. */
  #judge(key: string, takenBy: number): Operation[] {
    const held = this.#held.get(key);
    if (held === undefined) return [];
    if (takenBy > held.incarnation) this.#lose(key, takenBy, 'deregistered');
    return takenBy === 0 ? [verify(held)] : [];
  }

  #missing({ key, incarnation }: Operation, now: number): void {
    if (this.#held.get(key)?.incarnation === incarnation) this.#lose(key, now, 'deregistered');
  }

  #lose(key: string, takenBy: number, unlessTaken: 'deregistered' | 'not-restored'): void {
    const held = this.#held.get(key);
    if (held === undefined) return;
    this.#held.delete(key);
    this.#onLost({ key: held.name, cause: takenBy > 0 ? 'superseded' : unlessTaken, incarnation: takenBy });
  }
}

function verify({ name, spec, incarnation }: Held): Operation {
  return operationOf({ kind: 'verify', name, spec, incarnation });
}
