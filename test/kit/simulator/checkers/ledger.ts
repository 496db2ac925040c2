import { must } from '../../../../src/base/assert.ts';
import type { ChangeEvent, CommandResult, RemovalCause } from '../../../../src/core/state-machine/types.ts';
import type { KeyText, Scope, SimEvent } from '../types.ts';
import { type LoggedCommand, type LoggedDrain, readCommands } from './commands.ts';
import type { LoggedPolicy } from './table-commands.ts';
import { hasTag, type LedgerInstance, readView, shown } from './views.ts';

export type Applied = Extract<SimEvent, { kind: 'applied' }>;

export interface LedgerEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
  readonly hash: string;
  readonly revision: number;
  readonly results: readonly CommandResult[];
  readonly events: number;
  /** Who applied it first, and when. */
  readonly member: string;
  readonly atMs: number;
}

/** What one revision did to one instance. */
export interface Change {
  readonly revision: number;
  readonly key: KeyText;
  readonly before: LedgerInstance | undefined;
  readonly after: LedgerInstance | undefined;
  /** '' for a put. */
  readonly cause: RemovalCause | '';
  readonly command: LoggedCommand;
  readonly index: number;
  readonly atMs: number;
}

/** A drain that was put, or ended. */
export interface DrainChange extends LoggedDrain {
  readonly revision: number;
  readonly atMs: number;
}

/** A change of a policy that took effect. */
export type PolicyChange = LoggedPolicy & { readonly revision: number; readonly atMs: number };

/** A command that changes settings or a lock, with its result. */
export interface TableCommand {
  readonly command: LoggedCommand;
  readonly result: CommandResult;
  /** The term of its entry. */
  readonly term: number;
  /** Its position among all commands. */
  readonly order: number;
}

export type LeaseEnd = LoggedCommand['kind'] | 'emptied';

export interface LedgerLease {
  readonly leaseId: number;
  readonly ttlMs: number;
  readonly isSession: boolean;
  readonly keys: Set<KeyText>;
  /** Whether a registration created the lease. It then ends with its last instance. */
  readonly isImplicit: boolean;
  /** When it ended, by a command of its own or with its last instance; undefined: it may live. */
  ended:
    | {
        readonly atMs: number;
        readonly revision: number;
        readonly by: LeaseEnd;
        /** The position of the ending command among all commands. */
        readonly order: number;
      }
    | undefined;
  /** The number of instances that later revisions will remove. */
  remaining: number;
}

interface Version {
  readonly revision: number;
  readonly instance: LedgerInstance | undefined;
}

/** A service's path in keys. A bare name is in the namespace "default". */
export function servicePath(service: string): string {
  return service.includes('/') ? service : `default/${service}`;
}

export function inScope(scope: Scope, key: KeyText): boolean {
  if (scope.service !== '') return key.startsWith(`${servicePath(scope.service)}/`);
  return key.startsWith(servicePath(scope.prefix));
}

/**
 * The committed log, as first applied by any member, and its effects. This reference model keeps all events, so the
 * state at any revision can be queried. `StateSafety` writes it, and the other checkers read it.
 */
export class Ledger {
  readonly entries: LedgerEntry[] = [];
  readonly changes: Change[] = [];
  readonly drains: DrainChange[] = [];
  readonly policies: PolicyChange[] = [];
  readonly tableCommands: TableCommand[] = [];
  readonly leases = new Map<number, LedgerLease>();
  /** In the order of their ends. */
  readonly endedLeases: LedgerLease[] = [];
  /** The first reported hash of an empty state. */
  emptyHash = '';
  /** By revision: how many changes there are up to it. */
  readonly #changesTo: number[] = [0];
  readonly #versions = new Map<KeyText, Version[]>();
  readonly #keysOfService = new Map<string, Set<KeyText>>();
  /** The results of commands with a request id. */
  readonly #responses = new Map<string, string>();
  #order = 0;
  #failsOpen = false;

  get index(): number {
    return this.entries.length;
  }

  get revision(): number {
    return this.#changesTo.length - 1;
  }

  entry(index: number): LedgerEntry | undefined {
    return this.entries[index - 1];
  }

  /** The state hash at an index. */
  hashAt(index: number): string {
    return index === 0 ? this.emptyHash : (this.entry(index)?.hash ?? '');
  }

  revisionAt(index: number): number {
    return index === 0 ? 0 : must(this.entry(index), `entry ${index}`).revision;
  }

  /** The instance as of a revision. */
  at(key: KeyText, revision: number): LedgerInstance | undefined {
    const versions = this.#versions.get(key) ?? [];
    let [from, to] = [0, versions.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      if (must(versions[middle], 'version').revision <= revision) from = middle + 1;
      else to = middle;
    }
    return versions[from - 1]?.instance;
  }

  /** What changed at one revision. */
  changeAt(key: KeyText, revision: number): Change | undefined {
    return this.changesIn(revision - 1, revision).find((change) => change.key === key);
  }

  /** The changes in (from, to], in order. */
  changesIn(from: number, to: number): readonly Change[] {
    return this.changes.slice(this.#changesTo[from] ?? 0, this.#changesTo[to] ?? this.changes.length);
  }

  /** The instances in a scope at a revision. */
  scopeAt(scope: Scope, revision: number): Map<KeyText, LedgerInstance> {
    const found = new Map<KeyText, LedgerInstance>();
    for (const [path, keys] of this.#keysOfService) {
      const isIn =
        scope.service === '' ? path.startsWith(servicePath(scope.prefix)) : path === servicePath(scope.service);
      if (!isIn) continue;
      for (const key of keys) {
        const instance = this.at(key, revision);
        if (instance !== undefined && hasTag(instance, scope.tag)) found.set(key, instance);
      }
    }
    return found;
  }

  /** Appends the next entry. Returns why it is inconsistent, or ''. */
  add(applied: Applied, atMs: number): string {
    const { index, term, data, hash, results, events, member } = applied;
    const before = this.revision;
    let commands: LoggedCommand[];
    try {
      commands = readCommands(data);
    } catch (error) {
      return `entry ${index} holds no commands: ${String(error)}`;
    }
    if (commands.length !== results.length) {
      return `entry ${index} has ${commands.length} commands and ${results.length} results on ${member}`;
    }
    this.entries.push({
      index,
      term,
      data,
      hash,
      revision: applied.revision,
      results,
      events: events.length,
      member,
      atMs,
    });
    let problem = '';
    let next = 0;
    commands.forEach((command, at) => {
      const result = must(results[at], 'result');
      const isOpened = result.revision === this.revision + 1 && events[next]?.revision === result.revision;
      this.#order++;
      this.#noteLease(command, result, atMs);
      const isKept = command.settings !== undefined || command.lock !== undefined;
      if (isKept && !this.#isRepeat(command, result))
        this.tableCommands.push({ command, result, term, order: this.#order });
      this.#failsOpen ||= command.policy?.kind === 'fail-open';
      const mayDropMissing = this.#failsOpen && result.kind === 'deregistered' && !result.existed;
      if ((result.kind === 'table-changed' || mayDropMissing) && result.revision > this.revision) {
        this.#changesTo.push(this.changes.length);
        if (command.drain !== undefined) this.drains.push({ ...command.drain, revision: result.revision, atMs });
        if (command.policy !== undefined) this.policies.push({ ...command.policy, revision: result.revision, atMs });
      }
      if (!isOpened) return;
      for (let event = events[next]; event?.revision === result.revision; event = events[++next]) {
        problem ||= this.#addEvent(event, command, index, atMs);
      }
      this.#changesTo.push(this.changes.length);
    });
    const name = `entry ${index} (term ${term}) on ${member}`;
    if (problem !== '') return `${name}: ${problem}`;
    if (next < events.length) {
      const event = must(events[next], 'event');
      return `${name}: an event of revision ${event.revision} stands behind revision ${this.revision}`;
    }
    if (applied.revision !== this.revision) {
      return `${name}: revision ${before} became ${applied.revision}, its events reach ${this.revision}`;
    }
    return '';
  }

  /** Whether the command is a deduplicated retry, which applied nothing. */
  #isRepeat({ requestId }: LoggedCommand, result: CommandResult): boolean {
    if (requestId === '') return false;
    const response = JSON.stringify(result);
    const isSame = this.#responses.get(requestId) === response;
    this.#responses.set(requestId, response);
    return isSame;
  }

  #addEvent(event: ChangeEvent, command: LoggedCommand, index: number, atMs: number): string {
    const { revision } = event;
    const { namespace, service, id } = event.name;
    const key = `${namespace}/${service}/${id}`;
    let versions = this.#versions.get(key);
    if (versions === undefined) this.#versions.set(key, (versions = []));
    const before = versions.at(-1)?.instance;
    const after = event.kind === 'put' ? readView(key, event.view) : undefined;
    versions.push({ revision, instance: after });
    this.#noteService(`${namespace}/${service}`, key);
    const cause = event.kind === 'put' ? '' : event.cause;
    this.changes.push({ revision, key, before, after, cause, command, index, atMs });
    if (after !== undefined && after.leaseId !== 0) this.leases.get(after.leaseId)?.keys.add(key);
    const former = before === undefined ? undefined : this.leases.get(before.leaseId);
    if (former !== undefined && former.leaseId !== after?.leaseId) {
      former.keys.delete(key);
      if (former.isImplicit && former.keys.size === 0) this.#ended(former, revision, 'emptied', atMs);
    }
    return problemOf(event, key, before, after);
  }

  #noteService(path: string, key: KeyText): void {
    const keys = this.#keysOfService.get(path);
    if (keys === undefined) this.#keysOfService.set(path, new Set([key]));
    else keys.add(key);
  }

  #noteLease(command: LoggedCommand, result: CommandResult, atMs: number): void {
    const isImplicit =
      result.kind === 'registered' || result.kind === 'registered-chosen' || result.kind === 'batch-registered';
    if ((isImplicit || result.kind === 'lease-granted') && result.leaseId !== 0) {
      this.#granted({ leaseId: result.leaseId, ttlMs: result.ttlMs, isSession: false, isImplicit });
    } else if (result.kind === 'session-opened') {
      this.#granted({ leaseId: result.sessionId, ttlMs: result.ttlMs, isSession: true, isImplicit });
    }
    if (result.kind !== 'lease-ended' || !result.existed) return;
    const lease = this.leases.get(command.leaseId);
    if (lease === undefined) return;
    lease.remaining = result.remaining;
    this.#ended(lease, result.revision, command.kind, atMs);
  }

  /** The first mention of a lease is its grant. */
  #granted(lease: Omit<LedgerLease, 'keys' | 'ended' | 'remaining'>): void {
    if (this.leases.has(lease.leaseId)) return;
    this.leases.set(lease.leaseId, { ...lease, keys: new Set(), ended: undefined, remaining: 0 });
  }

  #ended(lease: LedgerLease, revision: number, by: LeaseEnd, atMs: number): void {
    if (lease.ended !== undefined) return;
    lease.ended = { atMs, revision, by, order: this.#order };
    this.endedLeases.push(lease);
  }
}

/** Returns how an event contradicts its replay, or ''. */
function problemOf(
  event: ChangeEvent,
  key: KeyText,
  before: LedgerInstance | undefined,
  after: LedgerInstance | undefined,
): string {
  const { revision } = event;
  const told = event.before === undefined ? undefined : readView(key, event.before);
  if (shown(told) !== shown(before)) {
    return `revision ${revision} says that ${key} was ${shown(told)} before, it was ${shown(before)}`;
  }
  if (event.kind === 'delete') {
    if (before === undefined) return `revision ${revision} removes ${key}, which is not there`;
    if (event.incarnation === before.incarnation) return '';
    return `revision ${revision} removes ${key} ${event.incarnation}, it was ${before.incarnation}`;
  }
  if (after === undefined) return '';
  if (after.modifyRevision !== revision) return `revision ${revision} puts ${key} as of ${after.modifyRevision}`;
  const createRevision = before?.createRevision ?? revision;
  if (after.createRevision !== createRevision) {
    return `revision ${revision} puts ${key} created at ${after.createRevision}, it was created at ${createRevision}`;
  }
  if (after.incarnation === revision) return '';
  const isKept = before?.incarnation === after.incarnation && before.leaseId === after.leaseId;
  return isKept ? '' : `revision ${revision} changes ${key} (${shown(before)}) to ${shown(after)}`;
}
