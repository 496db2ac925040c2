import { InvariantError } from '../../../base/assert.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { MemberId } from '../../raft/types.ts';
import { decodeCommand } from '../../state-machine/codecs/command-codec.ts';
import type { Command } from '../../state-machine/types.ts';
import { forwardLimits } from '../forwarding/forward-limits.ts';
import type { AdminOperations } from '../membership/admin-operations.ts';
import type { PeerQueries } from '../peer-queries.ts';
import type { ForwardedCommand } from '../../../domain/execute-request.ts';
import type { ExecuteOutcome, ForwardResponse, ForwardRequest } from '../forwarding/forward-codec.ts';
import type { HashCheck } from './hash-check.ts';
import type { LeaseService } from '../leases/lease-service.ts';
import { toExecuteOutcome, type WriteCalls } from './write-calls.ts';

export interface PeerRequestsOptions {
  readonly calls: WriteCalls;
  readonly leases: LeaseService;
  readonly hashes: HashCheck;
  readonly operations: AdminOperations;
  readonly queries: PeerQueries;
  readonly sendState: (to: MemberId) => void;
  readonly nowMs: () => number;
  /** Returns the weight of the command. Throws RollcallError if this member must not propose it. */
  readonly admit: (command: Command) => number;
  /** Called when commands are waiting to be proposed. */
  readonly schedule: () => void;
  readonly onFatal: (error: unknown) => void;
  /** A response could not be made. The member continues. */
  readonly onFailed: (peer: MemberId, error: unknown) => void;
}

/** The rest of the message is for the errors of the other commands. */
const resultsBytesMax = forwardLimits.messageBytesMax - 512 * 1024;

/** Handles the requests from the serving sides of other members. */
export class PeerRequests {
  readonly #options: PeerRequestsOptions;

  constructor(options: PeerRequestsOptions) {
    this.#options = options;
  }

  handle(from: MemberId, request: ForwardRequest, respond: (response: ForwardResponse) => void): void {
    switch (request.kind) {
      case 'execute':
        this.#execute(request.commands, respond);
        return;
      case 'renew':
        this.#options.leases.renew(request.leaseIds).then(
          (results) => respond({ kind: 'renewed', results }),
          (error: unknown) => this.#options.onFatal(error),
        );
        return;
      case 'hash-query':
        respond({ kind: 'hash', hash: this.#options.hashes.respond(request.index) });
        return;
      case 'hash-report':
        this.#options.hashes.judge(request.index, request.hashes);
        return;
      case 'admin':
        this.#options.operations.handle(from, request.operation, (outcome) => respond({ kind: 'admin', outcome }));
        return;
      case 'state-wanted':
        this.#options.sendState(from);
        return;
      case 'query':
        this.#options.queries.respond(from, request.topic, request.query).then(
          (found) => respond({ kind: 'query', result: found }),
          (error: unknown) => {
            this.#options.onFailed(from, error);
            respond({ kind: 'query', result: undefined });
          },
        );
    }
  }

  /** Responds once all commands have an outcome. */
  #execute(commands: readonly ForwardedCommand[], respond: (response: ForwardResponse) => void): void {
    const outcomes: ExecuteOutcome[] = [];
    const nowMs = this.#options.nowMs();
    let open = commands.length;
    let bytes = 0;
    if (open === 0) respond({ kind: 'executed', outcomes });
    commands.forEach(({ command, remainingMs }, i) => {
      const done = (outcome: ExecuteOutcome): void => {
        const size = outcome.ok ? outcome.result.length : 0;
        // Followers of older versions forward commands without regard to the size of their results.
        const fits = bytes + size <= resultsBytesMax;
        if (fits) bytes += size;
        outcomes[i] = fits ? outcome : { ok: false, error: resultDropped() };
        open--;
        if (open === 0) respond({ kind: 'executed', outcomes });
      };
      const admitted = this.#admitted(command);
      if (admitted instanceof RollcallError) done({ ok: false, error: admitted });
      else {
        const terms = { deadlineMs: nowMs + remainingMs, weight: admitted };
        this.#options.calls.add(command, 'peer', (outcome) => done(toExecuteOutcome(outcome)), terms);
      }
    });
    this.#options.schedule();
  }

  /**
   * Returns the weight of a command, or why it is rejected. Bytes that no member can decode must not reach the log, or
   * all members would halt.
   */
  #admitted(command: Uint8Array): number | RollcallError {
    try {
      return this.#options.admit(decodeCommand(command));
    } catch (error) {
      if (error instanceof RollcallError) return error;
      if (!(error instanceof InvariantError)) throw error;
      return new RollcallError('MALFORMED_MESSAGE', `cannot decode a forwarded command: ${error.message}`);
    }
  }
}

function resultDropped(): RollcallError {
  return new RollcallError('OUTCOME_UNKNOWN', 'the result did not fit into the response', { retryAfterMs: 100 });
}
