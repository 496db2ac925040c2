import type { Action, KeyText, Observer, Operation, RunView, SimEvent } from '../types.ts';
import type { SeenRevisions } from './seen-revisions.ts';
import type { Ledger } from './ledger.ts';
import { callLine } from './call-text.ts';
import { type LedgerInstance, shown } from './views.ts';

type Register = Extract<Action, { kind: 'register' }>;

/**
 * Checks that rejections are justified. If a response says that an instance exists, is superseded or is unknown, that
 * was true at some time during the call. A lease reported as unknown has ended. This also covers keys held by sessions,
 * which the linearizability checker skips. The session checkers cover responses to sessions.
 */
export class Rejections implements Observer {
  readonly name = 'refusals';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #horizon: SeenRevisions;

  constructor(view: RunView, ledger: Ledger, horizon: SeenRevisions) {
    this.#view = view;
    this.#ledger = ledger;
    this.#horizon = horizon;
  }

  see(event: SimEvent): void {
    if (event.kind !== 'returned') return;
    const { operation } = event;
    const { action, outcome } = operation;
    if (outcome?.kind === 'ok' && outcome.existed === false) {
      if (action.kind === 'renew' || action.kind === 'revoke') this.#lease(operation, action.leaseId);
    }
    if (outcome?.kind !== 'refused') return;
    if (action.kind === 'register' && action.lifetime !== 'session') {
      this.#register(operation, action, outcome.reason);
    } else if (action.kind === 'batch' && outcome.reason === 'ALREADY_REGISTERED') {
      const absent = action.absent ?? [];
      if (absent.some((key) => this.#was(operation, key, (there) => there !== undefined))) return;
      this.#violation(operation, `none of ${absent.join(', ') || 'nothing'} was there meanwhile`);
    }
  }

  #register(operation: Operation, { key, ifAbsent, ifIncarnation, lifetime, leaseId }: Register, reason: string): void {
    if (reason === 'UNKNOWN_LEASE' && lifetime === 'lease') this.#lease(operation, leaseId);
    if (reason === 'ALREADY_REGISTERED') {
      this.#demand(operation, key, (there) => ifAbsent && there !== undefined);
    } else if (reason === 'SUPERSEDED') {
      this.#demand(operation, key, (there) => {
        return ifIncarnation !== 0 && there !== undefined && there.incarnation !== ifIncarnation;
      });
    } else if (reason === 'UNKNOWN_INSTANCE') {
      this.#demand(operation, key, (there) => ifIncarnation !== 0 && there === undefined);
    }
  }

  #lease(operation: Operation, leaseId: number): void {
    const lease = this.#ledger.leases.get(leaseId);
    if (lease === undefined || lease.ended !== undefined) return;
    this.#violation(operation, `lease ${leaseId} is said to be gone, it has not ended`);
  }

  #demand(operation: Operation, key: KeyText, isReason: (there: LedgerInstance | undefined) => boolean): void {
    if (this.#was(operation, key, isReason)) return;
    const { revision } = this.#horizon.askedAt(operation);
    const there = shown(this.#ledger.at(key, this.#ledger.revision));
    this.#violation(operation, `that was not so between revision ${revision} and now, where the log has ${there}`);
  }

  /** Whether `is` held at any revision since the highest one seen when the call started. */
  #was(operation: Operation, key: KeyText, is: (there: LedgerInstance | undefined) => boolean): boolean {
    const { revision } = this.#horizon.askedAt(operation);
    if (is(this.#ledger.at(key, revision))) return true;
    const changes = this.#ledger.changesIn(revision, this.#ledger.revision);
    return changes.some((change) => change.key === key && is(change.after));
  }

  #violation(operation: Operation, text: string): void {
    this.#view.breach(this.name, `${callLine(operation)}: ${text}`);
  }
}
