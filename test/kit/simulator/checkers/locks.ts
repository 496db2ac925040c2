import { must } from '../../../../src/base/assert.ts';
import type { Observer, Operation, RunView, SimEvent } from '../types.ts';
import type { Ledger, TableCommand } from './ledger.ts';
import { callLine } from './call-text.ts';
import { type LockResult, readLockResult } from './table-commands.ts';

/** A lease that has a lock or waits for it. */
interface Place {
  readonly leaseId: number;
  /** The last call for it. */
  call: number;
  /** The reason given in the first request. */
  readonly mark: string;
  /** 0: it waits. */
  fence: number;
}

/**
 * Checks locks against the log. A lock has one holder at a time and passes to live leases in request order. No other
 * caller is told that it holds the lock. At the end, no ended lease holds or waits for one. `Leases` checks for early
 * expiry.
 */
export class Locks implements Observer {
  readonly name = 'locks';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  /** By name of the lock: its holder, then the waiting sessions in their order. */
  readonly #places = new Map<string, Place[]>();
  /** By mark: the tokens that this call got. */
  readonly #tokens = new Map<string, Set<number>>();
  readonly #returned: Operation[] = [];
  #followedTo = 0;

  constructor(view: RunView, ledger: Ledger) {
    this.#view = view;
    this.#ledger = ledger;
  }

  see(event: SimEvent): void {
    if (event.kind === 'applied') this.#follow();
    else if (event.kind === 'returned' && event.operation.action.kind === 'lock') this.#returned.push(event.operation);
  }

  atEnd(): void {
    for (const operation of this.#returned) {
      const { action, outcome } = operation;
      if (outcome?.kind !== 'ok' || action.kind !== 'lock') continue;
      if (this.#tokens.get(action.mark)?.has(outcome.fence ?? 0) === true) continue;
      this.#view.breach(this.name, `${callLine(operation)}: it got the token ${outcome.fence}, the log says otherwise`);
    }
    for (const [name, places] of this.#places) {
      const dead = places.find(({ leaseId }) => !this.#isLive(leaseId, Infinity));
      if (dead !== undefined) this.#view.breach(this.name, `${name} is left to lease ${dead.leaseId}, which has ended`);
    }
  }

  #follow(): void {
    const { tableCommands } = this.#ledger;
    for (; this.#followedTo < tableCommands.length; this.#followedTo++) {
      const entry = must(tableCommands[this.#followedTo], 'command');
      const { lock, reason } = entry.command;
      if (lock === undefined || entry.result.kind !== 'table-changed') continue;
      const { fence, outcome } = readLockResult(entry.result.result);
      const expected = this.#apply(entry);
      if (outcome === expected.outcome && fence === expected.fence) continue;
      const [response, meant] = [`${outcome} ${fence}`, `${expected.outcome} ${expected.fence}`];
      const what = `${lock.kind} ${lock.name} of lease ${lock.leaseId} (${reason}) at ${entry.result.revision}`;
      this.#view.breach(this.name, `${what} was answered with ${response}, meant is ${meant}`);
    }
  }

  #apply(entry: TableCommand): LockResult {
    const { command, order, result, term } = entry;
    const { call, kind, leaseId, name, waits } = must(command.lock, 'a lock');
    const places = this.#places.get(name) ?? [];
    if (kind === 'release') {
      if (term !== command.lock?.term || this.#isLive(leaseId, order)) return { outcome: 'absent', fence: 0 };
      const names = [...this.#places.keys()].filter((each) => this.#giveUp(each, leaseId, entry));
      return { outcome: names.length > 0 ? 'released' : 'absent', fence: 0 };
    }
    const mine = (): Place | undefined => this.#places.get(name)?.find((place) => place.leaseId === leaseId);
    if (kind === 'unlock') {
      const place = mine();
      if (place === undefined || (call !== 0 && call !== place.call)) return { outcome: 'absent', fence: 0 };
      this.#giveUp(name, leaseId, entry);
      return { outcome: place.fence > 0 ? 'released' : 'absent', fence: 0 };
    }
    if (!this.#isLive(leaseId, order)) return { outcome: 'lease-absent', fence: 0 };
    this.#places.set(name, places);
    const holder = places.find(({ fence }) => fence > 0);
    if (holder !== undefined && !this.#isLive(holder.leaseId, order)) this.#giveUp(name, holder.leaseId, entry);
    const isFree = !places.some(({ fence }) => fence > 0);
    const place = mine() ?? { leaseId, call, mark: command.reason, fence: 0 };
    if (place.fence === 0 && !isFree && !waits) {
      this.#giveUp(name, leaseId, entry);
      return { outcome: 'taken', fence: 0 };
    }
    place.call = call;
    if (!places.includes(place)) places.push(place);
    if (isFree) this.#give(place, result.revision);
    return place.fence > 0 ? { outcome: 'held', fence: place.fence } : { outcome: 'waiting', fence: 0 };
  }

  /** Returns whether the lease held or waited for the lock. */
  #giveUp(name: string, leaseId: number, { order, result }: TableCommand): boolean {
    const places = this.#places.get(name) ?? [];
    const at = places.findIndex((place) => place.leaseId === leaseId);
    if (at === -1) return false;
    const [place] = places.splice(at, 1);
    const next = places.find((each) => this.#isLive(each.leaseId, order));
    if (place !== undefined && place.fence > 0 && next !== undefined) this.#give(next, result.revision);
    return true;
  }

  #give(place: Place, revision: number): void {
    place.fence = revision;
    const tokens = this.#tokens.get(place.mark) ?? new Set();
    this.#tokens.set(place.mark, tokens.add(revision));
  }

  /** Whether the lease was live when the command at position `order` was applied. */
  #isLive(leaseId: number, order: number): boolean {
    const lease = this.#ledger.leases.get(leaseId);
    return lease !== undefined && (lease.ended === undefined || lease.ended.order > order);
  }
}
