import { assert, must } from '../../base/assert.ts';
import { retireLimits } from '../../domain/limits/retire-limits.ts';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import type { Operation } from './session-operations.ts';

export interface QueueBounds {
  readonly operationsMax: number;
  readonly bytesMax: number;
  readonly writeOperationsMax: number;
  readonly writeBytesMax: number;
}

const defaultLimits: QueueBounds = {
  operationsMax: clientLimits.sessionQueuedMax,
  bytesMax: clientLimits.sessionQueuedBytesMax,
  writeOperationsMax: clientLimits.sessionWriteOperationsMax,
  writeBytesMax: clientLimits.sessionWriteBytesMax,
};

/** Maximum size of tag and length of an operation within a write. */
const frameBytes = 5;

/**
 * Operations of one session that wait to be sent, in call order for each instance. A write takes one operation per
 * instance, because members apply a write at one revision.
 */
export class SessionQueue {
  readonly #limits: QueueBounds;
  /** By instance, in sending order; no list is empty. */
  #byKey = new Map<string, Operation[]>();
  /** Sums over #byKey. */
  #operations = 0;
  #bytes = 0;

  constructor(limits: QueueBounds = defaultLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#operations;
  }

  /** The first waiting operation of an instance. */
  first(key: string): Operation | undefined {
    return this.#byKey.get(key)?.[0];
  }

  /** @throws ClientError TOO_MANY if another operation of this size would exceed the limits. */
  assertRoom(bytes: number, pending: number): void {
    const { operationsMax, bytesMax } = this.#limits;
    if (this.#operations + pending >= operationsMax) throw tooMany(`${operationsMax} operations`, operationsMax);
    if (this.#bytes + bytes > bytesMax) throw tooMany(`${this.#bytes} bytes`, bytesMax);
  }

  push(operation: Operation): void {
    const waiting = this.#byKey.get(operation.key);
    if (waiting === undefined) this.#byKey.set(operation.key, [operation]);
    else waiting.push(operation);
    this.#count(operation, 1);
  }

  /** Prepends operations, keeping their order. The caller limits their number. */
  unshift(operations: readonly Operation[]): void {
    const behind = this.#byKey;
    this.#byKey = new Map();
    for (const operation of operations) {
      const before = this.#byKey.get(operation.key);
      if (before === undefined) this.#byKey.set(operation.key, [operation]);
      else before.push(operation);
      this.#count(operation, 1);
    }
    for (const [key, waiting] of behind) {
      const before = this.#byKey.get(key);
      if (before === undefined) this.#byKey.set(key, waiting);
      else for (const operation of waiting) before.push(operation);
    }
  }

  /** False if it was not waiting here. */
  remove(operation: Operation): boolean {
    const waiting = this.#byKey.get(operation.key);
    const at = waiting?.indexOf(operation) ?? -1;
    if (waiting === undefined || at === -1) return false;
    waiting.splice(at, 1);
    if (waiting.length === 0) this.#byKey.delete(operation.key);
    this.#count(operation, -1);
    return true;
  }

  /** Takes the operations of one write, at most `countMax`. */
  takeWrite(countMax: number = this.#limits.writeOperationsMax): Operation[] {
    const { writeOperationsMax, writeBytesMax } = this.#limits;
    const taken: Operation[] = [];
    let bytes = 0;
    for (const [, [operation]] of this.#byKey) {
      const next = must(operation, 'first operation of an instance');
      if (taken.length === Math.min(countMax, writeOperationsMax)) break;
      if (taken.length > 0 && bytes + next.bytes.length + frameBytes > writeBytesMax) break;
      if (!mayJoin(taken, next)) break;
      bytes += next.bytes.length + frameBytes;
      taken.push(next);
    }
    for (const operation of taken) this.#takeFirst(operation);
    return taken;
  }

  /** Removes and returns all operations. */
  clear(): Operation[] {
    const all = [...this.#byKey.values()].flat();
    this.#byKey = new Map();
    this.#operations = this.#bytes = 0;
    return all;
  }

  /** Further operations of the same instance go to the end of the queue. */
  #takeFirst(operation: Operation): void {
    const { key } = operation;
    const waiting = must(this.#byKey.get(key), 'operations of an instance');
    assert(waiting.shift() === operation, 'an operation taken out of its turn');
    this.#byKey.delete(key);
    if (waiting.length > 0) this.#byKey.set(key, waiting);
    this.#count(operation, -1);
  }

  #count({ bytes }: Operation, sign: 1 | -1): void {
    this.#operations += sign;
    this.#bytes += sign * bytes.length;
  }
}

/** `retire` shares a write only with others of the same timeout. */
function mayJoin(write: readonly Operation[], { drainMs }: Operation): boolean {
  if (write.length === 0) return true;
  return write[0]?.drainMs === drainMs && (drainMs === undefined || write.length < retireLimits.operationsMax);
}

function tooMany(what: string, max: number): ClientError {
  const message = `${what} of this session have no answer yet, at most ${max} are allowed; wait for some`;
  return new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', message);
}
