import { must } from '../../base/assert.ts';
import type { rollcall } from '../../gen/rollcall.js';
import { ClientError } from '../client-error.ts';
import type { Operation, OperationResult } from './session-operations.ts';
import { encodedWrite, resultOf } from './session-operations.ts';
import type { SessionQueue } from './session-queue.ts';

export interface SessionWritesOptions {
  readonly queue: SessionQueue;
  /** Sends one encoded SessionRequest on the open stream. */
  readonly send: (bytes: Uint8Array) => void;
  /** No member accepts the operation. */
  readonly onRefused: (operation: Operation, error: ClientError) => void;
}

interface Write {
  readonly sequence: number;
  readonly operations: readonly Operation[];
  readonly bytes: Uint8Array;
  /** Set if a member could not parse the write. */
  refusal: ClientError | undefined;
}

export type Answered = readonly (readonly [Operation, OperationResult])[];

/**
 * Numbers a session's writes and tracks the one in flight. Members keep only the last write's result, so with two in
 * flight, a broken stream could lose the first response. Each write batches all queued operations, so one at a time is
 * fast enough.
 */
export class SessionWrites {
  readonly #options: SessionWritesOptions;
  /** The sequence number of the last write. */
  #sequence = 0;
  #inFlight: Write | undefined;
  /** How many operations to send one by one, to find the one that a member could not read. */
  #singly = 0;

  constructor(options: SessionWritesOptions) {
    this.#options = options;
  }

  /** The operations in flight. */
  get underWay(): readonly Operation[] {
    return this.#inFlight?.operations ?? [];
  }

  /** Sends the next write unless one is in progress. False if there is nothing to send or to wait for. */
  next(): boolean {
    if (this.#inFlight !== undefined) return true;
    const operations = this.#options.queue.takeWrite(this.#singly > 0 ? 1 : undefined);
    if (operations.length === 0) return false;
    this.#singly = Math.max(0, this.#singly - operations.length);
    for (const operation of operations) operation.sent = true;
    this.#sequence += 1;
    const bytes = encodedWrite(this.#sequence, operations);
    this.#inFlight = { sequence: this.#sequence, operations, bytes, refusal: undefined };
    this.#options.send(bytes);
    return true;
  }

  /** Matches a response to the write in flight. Returns a string for a protocol violation. */
  answered(written: rollcall.v1.SessionWritten.$Properties): Answered | string {
    const write = this.#inFlight;
    const { sequence, results } = written;
    if (write === undefined || sequence !== write.sequence) return `an answer to write ${sequence}`;
    if (results?.length !== write.operations.length) {
      return `${results?.length} results of ${write.operations.length} operations`;
    }
    const responses: [Operation, OperationResult][] = [];
    for (const [i, operation] of write.operations.entries()) {
      const result = resultOf(operation, must(results[i], 'result'));
      if (result === undefined) return `status ${results[i]?.status} of a ${operation.kind}`;
      responses.push([operation, result]);
    }
    this.#inFlight = undefined;
    return responses;
  }

  /** The member cannot read the current write. `resume` decides what to do. */
  refused(error: ClientError): void {
    if (this.#inFlight !== undefined) this.#inFlight.refusal = error;
  }

  /**
   * Continues on a new stream. Sends the current write again, even if it was applied: members keep the result of the
   * last write. Returns a string if `lastSequence` breaks the protocol.
   */
  resume(lastSequence: number): string | undefined {
    const write = this.#inFlight;
    const isApplied = lastSequence === this.#sequence;
    if (!isApplied && (write === undefined || lastSequence !== write.sequence - 1)) {
      return `write ${lastSequence} as the last one, sent were ${this.#sequence}`;
    }
    if (write?.refusal !== undefined) this.#splitRejectedWrite(write, write.refusal, isApplied);
    else if (write !== undefined) this.#options.send(write.bytes);
    return undefined;
  }

  /** The session has ended: returns the unanswered operations. The next write is the first of a new session. */
  takeBack(): readonly Operation[] {
    const { underWay } = this;
    this.#inFlight = undefined;
    this.#sequence = this.#singly = 0;
    return underWay;
  }

  /** Drops the invalid operation and resends the others, one by one if the error does not identify it. */
  #splitRejectedWrite({ sequence, operations }: Write, error: ClientError, isApplied: boolean): void {
    const { queue, onRefused } = this.#options;
    this.#inFlight = undefined;
    if (isApplied) {
      // A member of another version applied the write, and no other member can return its response.
      const unknown = new ClientError('UNAVAILABLE', 'OUTCOME_UNKNOWN', error.message, { mayHaveApplied: true });
      for (const operation of operations) onRefused(operation, unknown);
      return;
    }
    this.#sequence = sequence - 1;
    const at = operations.length === 1 ? 0 : positionOf(error);
    const atFault = operations[at];
    queue.unshift(operations.filter((operation) => operation !== atFault));
    if (atFault === undefined) this.#singly = operations.length;
    else onRefused(atFault, withField(error));
  }
}

const fieldOfOperation = /^write\.operations\[(\d+)\]\.(?:[a-z]+\.)?/;

/** Returns the index of the invalid operation; -1 if the error does not identify it. */
function positionOf({ field = '' }: ClientError): number {
  return Number(fieldOfOperation.exec(field)?.[1] ?? -1);
}

/** The field as the caller knows it: `instance.endpoints[0].port`. */
function withField(error: ClientError): ClientError {
  const { code, reason, field = '', address } = error;
  const [prefix = ''] = fieldOfOperation.exec(field) ?? [];
  const message = error.message.replace(prefix, '');
  return new ClientError(code, reason, message, {
    field: field.slice(prefix.length),
    address,
    facts: error.facts,
    cause: error,
  });
}
