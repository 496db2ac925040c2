import { StorageError } from '../../../domain/errors.ts';
import type { Entry, MemberId } from '../../raft/types.ts';
import { decodeBatch } from '../../state-machine/codecs/command-codec.ts';
import type { Registry, TableHistory } from '../../state-machine/interfaces.ts';
import type { ApplyOutcome, Command, CommandBody } from '../../state-machine/types.ts';
import type { ReplicaObserver } from '../events.ts';
import type { Recovered } from '../recovery.ts';
import { forState } from './apply-loop.ts';
import type { Forwarder } from '../forwarding/forwarder.ts';

/** Identifies an entry of one log: the hash covers all entries up to it. */
export type EntryName = Pick<Entry, 'index' | 'hash'>;

/** The fields of commands that name a record. Other fields may hold values, which must not appear in a log file. */
const nameFields = ['namespace', 'service', 'id', 'key', 'name', 'leaseId', 'sessionId'] as const;
const textLengthMax = 2_000;

export function formatEntryName({ index, hash }: EntryName): string {
  return `${index}:${hash}`;
}

/** This member cannot apply an entry, and exits there at each start. Other members may fail at the same entry. */
export class UnappliedEntryError extends Error {
  override readonly name = 'UnappliedEntryError';
  readonly index: number;
  readonly hash: string;
  readonly commands: string;

  /** @param skipped Earlier entries that must stay in the configuration. */
  constructor(entry: Entry, skipped: readonly EntryName[], cause: unknown) {
    const commands = kindsIn(entry);
    const setting = `storage.skipEntries: [${[...skipped, entry].map(formatEntryName).join(', ')}]`;
    super(
      `entry ${entry.index} of the log (${commands}) cannot be applied: ` +
        `${cause instanceof Error ? cause.message : String(cause)}. If it ends the member at each start, read ` +
        `"An entry cannot be applied" in docs/operating/troubleshooting.md, then write ${setting} into the ` +
        'configuration of every member that ends here',
      { cause },
    );
    this.index = entry.index;
    this.hash = entry.hash;
    this.commands = commands;
  }
}

/** The next entry, while the other members are asked about it. */
interface OpenEntry {
  readonly entry: EntryName;
  isRequested: boolean;
  readonly waitsFor: Set<MemberId>;
}

export interface SkippedEntriesOptions {
  readonly memberId: MemberId;
  /** The entries that the operator has named. Default: none. */
  readonly skipEntries?: readonly EntryName[];
  readonly observer: Pick<ReplicaObserver, 'event'>;
  readonly times: { readonly callTimeoutTicks: number };
  readonly recovered: Recovered;
  readonly voters: () => readonly MemberId[];
  /** '' if the leader is unknown. */
  readonly leader: () => MemberId;
  readonly forwarder: Forwarder;
  readonly state: () => Registry;
  readonly commit: () => number;
  /** Another member has applied this entry, so the leader should send its state. */
  readonly takeState: (index: number) => void;
  /** `mayApply` now returns another result. */
  readonly onDecided: () => void;
}

/**
 * Skips entries that no member can apply, and that an operator has named: the state treats them as empty. But if a
 * voter has applied such an entry, it has acknowledged it. So this member first asks the others, and does not skip an
 * entry that one of them has applied.
 */
export class SkippedEntries {
  readonly #options: SkippedEntriesOptions;
  /** Named entries that are not flushed yet. */
  #named: readonly EntryName[];
  /** Entries to skip, including those already skipped. */
  readonly #skipped: EntryName[] = [];
  #open: OpenEntry | undefined;
  /** Ticks since a leader is known. */
  #ledTicks = 0;

  constructor(options: SkippedEntriesOptions) {
    this.#options = options;
    this.#named = options.skipEntries ?? [];
  }

  /** Call it before anything is applied. */
  start(): void {
    this.#dropFlushed();
    const { lastIndex } = this.#options.recovered.consensus;
    for (const entry of this.#named) {
      if (entry.index > lastIndex) this.#reportNotSkipped(entry, `the log ends at ${lastIndex}`);
    }
  }

  /** False while the other members are asked about this entry. */
  mayApply(next: Entry): boolean {
    const named = this.#named.find(({ index }) => index === next.index);
    if (named === undefined || this.#skipped.includes(named)) return true;
    const problem = problemOf(named, next);
    if (problem !== '') {
      this.#named = this.#named.filter((entry) => entry !== named);
      this.#reportNotSkipped(named, problem);
      return true;
    }
    if (this.#open?.entry !== named) {
      this.#open = { entry: named, isRequested: false, waitsFor: new Set() };
      this.#options.observer.event({ kind: 'skip-asked', entry: formatEntryName(named) });
    }
    return false;
  }

  /** @throws UnappliedEntryError if the entry is at fault. */
  apply(state: Registry, entry: Entry): ApplyOutcome {
    const isSkipped = this.#skipped.some(({ index }) => index === entry.index);
    const { index, term } = entry;
    try {
      if (!isSkipped) return state.apply(forState(entry));
      const outcome = state.apply({ index, term, data: new Uint8Array(0) });
      this.#reportSkipped(entry, state);
      return outcome;
    } catch (error) {
      // The version or the disk is at fault, so the entry itself may be valid.
      if (error instanceof StorageError) throw error;
      const unflushed = this.#skipped.filter((skipped) => this.#named.includes(skipped));
      throw new UnappliedEntryError(entry, unflushed, error);
    }
  }

  tick(): void {
    if (this.#named.length === 0) return;
    this.#dropFlushed();
    const { leader, memberId, times, voters } = this.#options;
    this.#ledTicks = leader() === '' ? 0 : this.#ledTicks + 1;
    const open = this.#open;
    if (open === undefined) return;
    if (this.#options.state().position.index >= open.entry.index) {
      // A snapshot has arrived in the meantime.
      this.#open = undefined;
      return;
    }
    // If there is a leader, a majority is connected. The others may still be starting, so they are asked repeatedly for
    // a while.
    if (!open.isRequested || this.#ledTicks <= times.callTimeoutTicks) {
      open.isRequested = true;
      for (const peer of voters()) {
        if (peer !== memberId && !open.waitsFor.has(peer)) this.#request(peer, open, open.entry.index);
      }
    } else if (open.waitsFor.size === 0) {
      this.#open = undefined;
      this.#skipped.push(open.entry);
      this.#options.onDecided();
    }
  }

  /**
   * All versions answer with their state hash at an index, or with '' if they have not applied it or have forgotten the
   * hash. If a member has skipped the entry, its hash after the entry equals this member's hash before it. If a member
   * has forgotten that hash, a hash at a later index shows that it is past the entry.
   */
  #request(peer: MemberId, open: OpenEntry, index: number): void {
    const { entry, waitsFor } = open;
    const isSent = this.#options.forwarder.request(peer, { kind: 'hash-query', index }, (response) => {
      waitsFor.delete(peer);
      if (this.#open !== open || response?.kind !== 'hash') return;
      const { hash } = response;
      const commit = this.#options.commit();
      if (hash === '' && index === entry.index && commit > index) this.#request(peer, open, commit);
      else if (hash !== '' && (index > entry.index || hash !== this.#options.state().stateHash())) {
        this.#leaveTo(peer, entry);
      }
    });
    if (isSent) waitsFor.add(peer);
  }

  #leaveTo(peer: MemberId, entry: EntryName): void {
    this.#open = undefined;
    this.#options.observer.event({ kind: 'skip-refused', entry: formatEntryName(entry), appliedBy: peer });
    this.#options.takeState(entry.index);
  }

  #dropFlushed(): void {
    const { observer, recovered } = this.#options;
    const flushed = recovered.directory.store.checkpoint.index;
    for (const entry of this.#named) {
      if (entry.index <= flushed) observer.event({ kind: 'skip-over', entry: formatEntryName(entry) });
    }
    this.#named = this.#named.filter(({ index }) => index > flushed);
  }

  #reportNotSkipped(entry: EntryName, problem: string): void {
    this.#options.observer.event({ kind: 'skip-void', entry: formatEntryName(entry), problem });
  }

  #reportSkipped(entry: Entry, state: Registry): void {
    const { observer } = this.#options;
    observer.event({ kind: 'entry-skipped', entry: formatEntryName(entry), commands: kindsIn(entry) });
    for (const { actor, body, origin, reason } of commandsIn(entry)) {
      const names = orElse('unreadable', () => namesOf(body, (name) => state.table(name)));
      observer.event({ kind: 'command-skipped', actor, origin, reason, command: kindOf(body), names });
    }
  }
}

/** Why the named entry is not the one in the log; '' if it is. */
function problemOf(named: EntryName, found: Entry): string {
  if (named.hash !== found.hash) return `the log has ${formatEntryName(found)}`;
  return forState(found).data.length === 0 ? 'it has no commands' : '';
}

function kindsIn(entry: Entry): string {
  const kinds = new Set(commandsIn(entry).map(({ body }) => kindOf(body)));
  return kinds.size === 0 ? 'unreadable' : [...kinds].join(', ');
}

function commandsIn({ data }: Entry): readonly Command[] {
  return orElse([], () => decodeBatch(data).commands.map(({ command }) => command));
}

/** Used for log messages only, so unreadable content must not end the member. */
function orElse<T>(other: T, read: () => T): T {
  try {
    return read();
  } catch {
    return other;
  }
}

/** The kind of a command, and its table if it has one. */
function kindOf(body: CommandBody): string {
  return body.kind === 'change-table' ? `${body.kind} ${body.table}` : body.kind;
}

/** Describes the records that a command changes, such as `default/web/web-1` or `default, delete web/timeout`. */
function namesOf(body: CommandBody, table: (name: string) => TableHistory): string {
  const { kind: _kind, ...content } = body;
  const found = body.kind === 'change-table' ? table(body.table).readCommand(body.command) : content;
  const text = namesIn(found).join(', ');
  return text.length <= textLengthMax ? text : `${text.slice(0, textLengthMax)}...`;
}

function namesIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(namesIn);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  const fields = value as Readonly<Record<string, unknown>>;
  const own = nameFields.flatMap((field) => {
    const name = fields[field];
    return typeof name === 'string' || typeof name === 'number' ? [String(name)] : [];
  });
  const kind = typeof fields['kind'] === 'string' ? `${fields['kind']} ` : '';
  return [...(own.length === 0 ? [] : [kind + own.join('/')]), ...Object.values(fields).flatMap(namesIn)];
}
