import { statusDraining } from '../../../domain/instance-status.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { waitForDrain } from '../../../domain/instances/drain-wait.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { metaOf, specOf, specRevisionOf, statusOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { Access } from '../../auth/access.ts';
import { writeAllowed } from '../allowed-commands.ts';
import { needFeature } from '../caught-up.ts';
import { dropMissingInstances } from '../drop-missing.ts';
import { listWatchers } from '../traffic/list-watchers.ts';
import { countSyncsBehind } from '../traffic/stored-syncs.ts';
import type { ListWatchersRequest } from '../traffic/traffic-types.ts';
import type { Caller, CheckedOperation, SessionResult } from '../types.ts';
import type { SessionSlots } from './session-slots.ts';

interface RetirementOptions {
  readonly replica: Replica;
  readonly access: Access;
  readonly clock: Clock;
  readonly caller: Caller;
  readonly watcherQueries: SessionSlots;
}

type Retire = Required<Extract<CheckedOperation, { kind: 'deregister' }>>;

/**
 * The drain before a write of `retire` operations. The log gets only status changes and then an ordinary write that
 * deregisters, so any member can repeat it from the start.
 */
export class Retirement {
  readonly #options: RetirementOptions;
  readonly #operations: readonly Retire[];
  /** The services whose watchers may still be behind. */
  readonly #pending = new Map<string, ListWatchersRequest>();
  /** The last count of such watchers, by service. */
  readonly #behind = new Map<string, number>();
  readonly #ended = new AbortController();

  private constructor(options: RetirementOptions, operations: readonly Retire[]) {
    this.#options = options;
    this.#operations = operations;
  }

  /** Undefined for a write of other operations. */
  static of(options: RetirementOptions, operations: readonly CheckedOperation[]): Retirement | undefined {
    return operations.every(isRetire) ? new Retirement(options, operations) : undefined;
  }

  /** Sets the session's instances to DRAINING, and drops missing ones. May be repeated after an error. */
  async drain(sessionId: number, attachment: number, sequence: number): Promise<true | RollcallError> {
    const { replica } = this.#options;
    try {
      await replica.readBarrier();
      await needFeature(replica, 'write.operations[0].retire', 'callable');
      const session = replica.state.session(sessionId);
      // A write that is repeated, out of order or from a former stream changes nothing.
      if (session?.attachment !== attachment || session.lastSequence + 1 !== sequence) return true;
      await Promise.all(this.#operations.map((operation) => this.#drainOne(sessionId, operation)));
      return true;
    } catch (error) {
      if (error instanceof RollcallError) return error;
      throw error;
    }
  }

  async wait(): Promise<void> {
    if (this.#pending.size === 0) return;
    const { clock, watcherQueries } = this.#options;
    const timeoutMs = Math.max(...this.#operations.map(({ drainMs }) => drainMs));
    const countBehind = (ended: AbortSignal): Promise<number | undefined> => this.#countBehind(ended);
    await waitForDrain({ clock, timeoutMs, signal: this.#ended.signal, countBehind });
    watcherQueries.forget(this);
  }

  endWait(): void {
    this.#ended.abort();
  }

  withWatchers(results: readonly SessionResult[]): readonly SessionResult[] {
    const counts = this.#operations.map(({ name }) => this.#behind.get(serviceKey(name)));
    return results.map((result, i) => ({ unacknowledgedWatchers: counts[i] ?? 0, ...result }));
  }

  async #drainOne(sessionId: number, operation: Retire): Promise<void> {
    const { name } = operation;
    const { namespace, service } = name;
    try {
      const revision = await this.#takeCalls(sessionId, operation);
      if (revision === undefined) return;
      const behindRevision = Math.max(revision, this.#pending.get(serviceKey(name))?.behindRevision ?? 0);
      this.#pending.set(serviceKey(name), { namespace, service, behindRevision });
    } catch (error) {
      // The result of the write reports the loss.
      if (!(error instanceof RollcallError && ['SUPERSEDED', 'UNKNOWN_INSTANCE'].includes(error.reason))) throw error;
    }
  }

  /** Returns the revision from which the instance gets no calls. Undefined: it is not the caller's. */
  async #takeCalls(sessionId: number, operation: Retire): Promise<number | undefined> {
    const { access, caller, replica } = this.#options;
    const { name, incarnation, reason } = operation;
    const view = replica.state.view(name.namespace, name.service, name.id);
    if (view === undefined) return dropMissingInstances(this.#options, [operation]);
    const meta = metaOf(view);
    if (meta.leaseId !== sessionId || (incarnation !== 0 && incarnation !== meta.incarnation)) return undefined;
    if (statusOf(specOf(view)) === statusDraining) return specRevisionOf(meta);
    const body = { kind: 'set-status', name, incarnation: meta.incarnation, status: statusDraining } as const;
    return (await writeAllowed(access, replica, { body, caller, reason, requestId: '' })).revision;
  }

  /** Ignores members that do not respond: they may have been down for a long time. */
  async #countBehind(ended: AbortSignal): Promise<number | undefined> {
    const { clock, replica, watcherQueries } = this.#options;
    let count = 0;
    for (const [key, request] of this.#pending) {
      if (ended.aborted || !(await watcherQueries.enter(this))) return undefined;
      const { watchers } = await listWatchers(replica, request).finally(() => watcherQueries.leave());
      // A running sync is among the watchers.
      const behind = watchers.length || countSyncsBehind(replica.state, request, clock.wallMs());
      this.#behind.set(key, behind);
      if (behind === 0) this.#pending.delete(key);
      count += behind;
    }
    return count;
  }
}

function isRetire(operation: CheckedOperation): operation is Retire {
  return operation.kind === 'deregister' && operation.drainMs !== undefined;
}

function serviceKey({ namespace, service }: InstanceName): string {
  return `${namespace}/${service}`;
}
