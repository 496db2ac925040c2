import { type Identified, keyOf, type LocalCheck, type LocalService, type Maintenance } from './definitions.ts';

/** The entries that a request can change. A `result` is the last update of a TTL check. */
export interface Entries {
  readonly service: LocalService;
  readonly check: LocalCheck;
  readonly maintenance: Maintenance;
  readonly result: NonNullable<LocalCheck['update']>;
}

export type Kind = keyof Entries;

/** Consecutive changes of one entry by one token. */
interface Step<K extends Kind> {
  token: string | undefined;
  /** Undefined if the entry did not exist. */
  before: Entries[K] | undefined;
}

interface ChangeOf<K extends Kind> extends Identified {
  readonly kind: K;
  /** The oldest first. The last one has produced the current entry. */
  readonly steps: Step<K>[];
}

export type PendingChange = { [K in Kind]: ChangeOf<K> }[Kind];

const stepsMax = 4;

/** The changes that the agent has accepted without the members: who made them, and how to undo them. */
export class PendingChanges {
  readonly #changes = new Map<string, PendingChange>();
  /** Undefined: the members or the agent itself make the change, so it supersedes a pending one. */
  #author: { readonly token: string | undefined } | 'undo' | undefined;

  constructor(saved: readonly PendingChange[]) {
    for (const each of saved) this.#changes.set(keyFor(each.kind, each), each);
  }

  all(): readonly PendingChange[] {
    return [...this.#changes.values()];
  }

  get(kind: Kind, entry: Identified): PendingChange | undefined {
    return this.#changes.get(keyFor(kind, entry));
  }

  /** Whether the entry existed before its pending change. */
  existed(kind: Kind, entry: Identified): boolean {
    return this.get(kind, entry)?.steps[0]?.before !== undefined;
  }

  /** Runs a synchronous change of the state on behalf of a token. */
  track(token: string | undefined, change: () => void): void {
    this.#run({ token }, change);
  }

  /** Drops the last step of a change, while `restore` puts its former entry back. */
  undo(change: PendingChange, restore: () => void): void {
    this.#run('undo', restore);
    change.steps.pop();
    if (change.steps.length === 0) this.drop(change.kind, change);
  }

  /** Call it before each change of an entry. */
  note<K extends Kind>(kind: K, { id, service }: Identified, before: Entries[K] | undefined): void {
    const author = this.#author;
    if (author === 'undo') return;
    if (author === undefined) return this.drop(kind, { id, service });
    const change = (this.get(kind, { id, service }) ?? { kind, id, service, steps: [] }) as ChangeOf<K>;
    const last = change.steps.at(-1);
    // Merged steps are undone together, so a change is never attributed to the wrong token.
    if (last !== undefined && (last.token === author.token || change.steps.length >= stepsMax))
      last.token = author.token;
    else change.steps.push({ token: author.token, before: before && { ...before } });
    this.#changes.set(keyFor(kind, change), change as PendingChange);
  }

  /** Like `note`. An entry that came and went leaves nothing behind, so new ids cannot fill the memory. */
  noteRemoval<K extends Kind>(kind: K, entry: Identified, before: Entries[K] | undefined): void {
    this.note(kind, entry, before);
    if (this.#author === 'undo' || this.existed(kind, entry)) return;
    this.drop(kind, entry);
    if (kind === 'check') this.drop('result', entry);
  }

  drop(kind: Kind, entry: Identified): void {
    this.#changes.delete(keyFor(kind, entry));
  }

  /** After a reload, an undo must not bring back what the files no longer define. */
  forgetFiles(): void {
    for (const change of this.#changes.values()) {
      if (change.kind !== 'service' && change.kind !== 'check') continue;
      for (const step of change.steps) if (step.before?.isFromFile === true) step.before = undefined;
    }
  }

  #run(author: { readonly token: string | undefined } | 'undo', change: () => void): void {
    this.#author = author;
    try {
      change();
    } finally {
      this.#author = undefined;
    }
  }
}

function keyFor(kind: Kind, entry: Identified): string {
  return `${kind} ${keyOf(entry)}`;
}
