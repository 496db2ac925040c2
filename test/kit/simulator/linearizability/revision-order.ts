import { HistoryError } from './types.ts';

/**
 * One response with a revision, for any number of keys. A batch or a session write is one operation. Rejected and no-op
 * writes count as reads of the revision at which they were decided.
 */
export interface RevisionOperation {
  readonly client: string;
  /** As in Operation. A change with a lost response but a known revision may be included, with an end of Infinity. */
  readonly start: number;
  readonly end: number;
  readonly revision: number;
  /**
   * `change`: created this revision. `read`: linearizable at this revision. `stale`: of any age, but never includes a
   * change that began later.
   */
  readonly kind: 'change' | 'read' | 'stale';
  /** For display only. */
  readonly text: string;
}

export type RevisionRule =
  /** Two changes have one revision. */
  | 'unique'
  /** A change that began after a response did not get a higher revision. */
  | 'change-after'
  /** A read that began after a response returned an older revision. */
  | 'read-after'
  /** A client was shown an older revision than before. */
  | 'back';

export type RevisionVerdict =
  | { readonly ok: true }
  | {
      readonly ok: false;
      readonly rule: RevisionRule;
      readonly first: RevisionOperation;
      readonly second: RevisionOperation;
      readonly text: string;
    };

export interface RevisionOptions {
  /** Whether a client's stale reads must be monotonic too, as when it always sends `min_revision`. Default: false. */
  readonly staleNeverBack?: boolean;
}

/**
 * Checks that revisions agree with real time across all keys: strict serializability by a sort and one pass, without a
 * search. Touching operations overlap. Throws HistoryError for invalid times or revisions. Pure.
 */
export function checkRevisionOrder(
  history: readonly RevisionOperation[],
  { staleNeverBack = false }: RevisionOptions = {},
): RevisionVerdict {
  for (const [index, operation] of history.entries()) checkOperation(index, operation);
  const isRevised = ({ kind }: RevisionOperation): boolean => kind !== 'stale' || staleNeverBack;
  const violation =
    twiceMade(history) ??
    realTimeBreach(history) ??
    // Monotonicity is per client, so each client's history is checked separately.
    firstBreach(clientsOf(history.filter(isRevised)), backBreach);
  return violation ?? { ok: true };
}

type Breach = Extract<RevisionVerdict, { ok: false }>;

function checkOperation(index: number, { start, end, revision, kind }: RevisionOperation): void {
  if (!Number.isFinite(start)) throw new HistoryError(`operation ${index}: start is ${start}, not a finite number`);
  if (!(end >= start)) throw new HistoryError(`operation ${index}: end is ${end}, before its start ${start}`);
  if (!Number.isSafeInteger(revision) || revision < 0) {
    throw new HistoryError(`operation ${index}: revision is ${revision}, expected an integer from 0`);
  }
  if (end === Infinity && kind !== 'change') throw new HistoryError(`operation ${index}: a read that has not ended`);
}

function twiceMade(history: readonly RevisionOperation[]): Breach | undefined {
  const byRevision = new Map<number, RevisionOperation>();
  for (const operation of history) {
    if (operation.kind !== 'change') continue;
    const first = byRevision.get(operation.revision);
    if (first !== undefined) return breachOf('unique', first, operation);
    byRevision.set(operation.revision, operation);
  }
  return undefined;
}

function realTimeBreach(history: readonly RevisionOperation[]): Breach | undefined {
  return sweep(history, (highest, operation) => {
    if (operation.kind === 'change' && operation.revision <= highest.revision) return 'change-after';
    return operation.kind === 'read' && operation.revision < highest.revision ? 'read-after' : undefined;
  });
}

function backBreach(responses: readonly RevisionOperation[]): Breach | undefined {
  return sweep(responses, (highest, { revision }) => (revision < highest.revision ? 'back' : undefined));
}

/** Visits the operations in start order, each with the highest revision returned before it began. */
function sweep(
  history: readonly RevisionOperation[],
  judge: (highest: RevisionOperation, operation: RevisionOperation) => RevisionRule | undefined,
): Breach | undefined {
  const byEnd = history.toSorted((one, other) => compare(one.end, other.end));
  let ended = 0;
  let highest: RevisionOperation | undefined;
  for (const operation of history.toSorted((one, other) => one.start - other.start)) {
    for (let next = byEnd[ended]; next !== undefined && next.end < operation.start; next = byEnd[++ended]) {
      if (highest === undefined || next.revision > highest.revision) highest = next;
    }
    const rule = highest === undefined ? undefined : judge(highest, operation);
    if (highest !== undefined && rule !== undefined) return breachOf(rule, highest, operation);
  }
  return undefined;
}

/** Avoids subtraction, because Infinity - Infinity is NaN. */
function compare(one: number, other: number): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}

function clientsOf(history: readonly RevisionOperation[]): readonly (readonly RevisionOperation[])[] {
  const clients = new Map<string, RevisionOperation[]>();
  for (const operation of history) {
    const operations = clients.get(operation.client);
    if (operations === undefined) clients.set(operation.client, [operation]);
    else operations.push(operation);
  }
  return [...clients.values()];
}

function firstBreach<Item>(items: readonly Item[], judge: (item: Item) => Breach | undefined): Breach | undefined {
  for (const item of items) {
    const violation = judge(item);
    if (violation !== undefined) return violation;
  }
  return undefined;
}

const ruleTexts: { readonly [Rule in RevisionRule]: string } = {
  unique: 'two changes have one revision',
  'change-after': 'a change that began after an answer has no higher revision',
  'read-after': 'a read that began after an answer is of an older revision',
  back: 'a client was shown an older revision than before',
};

function breachOf(rule: RevisionRule, first: RevisionOperation, second: RevisionOperation): Breach {
  const text = [`${ruleTexts[rule]}:`, `  ${line(first)}`, `  ${line(second)}`].join('\n');
  return { ok: false, rule, first, second, text };
}

function line({ client, start, end, revision, kind, text }: RevisionOperation): string {
  const until = end === Infinity ? 'never answered' : `${end}`;
  return `[${start} .. ${until}] ${client}: ${kind} at revision ${revision}: ${text}`;
}
