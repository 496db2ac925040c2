import { bytes, fields, listOf, type Shape, text, variant, varint, word } from '../../../base/encoding/record-shape.ts';
import type { Uint64 } from '../../../base/encoding/wire-writer.ts';
import {
  configKeyIn,
  configScope,
  configTableLimits,
  deletedKey,
  isEqual,
  isLock,
  type KeyContent,
  keyShape,
  movedBytes,
  namespaceShape,
  wideNumber,
  writeKey,
} from './config-table.ts';
import type { ConfigKey, KeyHold } from './config-types.ts';
import { isDelayed, keySessionIn } from './key-sessions.ts';
import { recordsWith, type TableReader, type TableTurn } from './table.ts';
import { releasedKeyOf } from '../../../domain/settings/special-keys.ts';

/** Part of the format. */
export const stepLimits = {
  stepsMax: configTableLimits.operationsMax,
  /** Limits on the keys that a transaction reads or deletes by prefix, and on the bytes that it reads. */
  rowsMax: 1_000,
  readBytesMax: 1024 * 1024,
  /** Keys that all prefixes of a transaction match together, counting repeats; from feature level 9 on. */
  scannedMax: 5_000,
} as const;

/** With more changed keys, no later step can make a transaction fit into one revision. */
const changedMax = stepLimits.rowsMax + stepLimits.stepsMax;
/** Processing a key takes about as long as moving this many bytes. */
const bytesPerKey = 3_000;

interface Written {
  readonly key: string;
  readonly value: Uint8Array;
  readonly flags: Uint64;
}

/** A read, condition or write. Writes preserve fields that Consul does not have, such as `isSecret`. */
export type KeyStep =
  | ({ readonly kind: 'set' } & Written)
  /** Check-and-set on the modify revision. 0 means that the key must not exist. */
  | ({ readonly kind: 'set-at'; readonly revision: number } & Written)
  /** Acquires the key for the lease's session, which may already hold it. */
  | ({ readonly kind: 'lock'; readonly leaseId: number } & Written)
  | ({ readonly kind: 'unlock'; readonly leaseId: number } & Written)
  | { readonly kind: 'get'; readonly key: string }
  | { readonly kind: 'get-if-there'; readonly key: string }
  | { readonly kind: 'get-all'; readonly prefix: string }
  | { readonly kind: 'check-at'; readonly key: string; readonly revision: number }
  /** 0: no session holds the key. */
  | { readonly kind: 'check-lock'; readonly key: string; readonly leaseId: number }
  | { readonly kind: 'check-absent'; readonly key: string }
  | { readonly kind: 'delete'; readonly key: string }
  | { readonly kind: 'delete-all'; readonly prefix: string }
  | { readonly kind: 'delete-at'; readonly key: string; readonly revision: number };

/** An atomic transaction. Steps run in order, and each sees the effects of the earlier ones. */
export interface StepsCommand {
  readonly kind: 'steps';
  readonly namespace: string;
  /** No free key can be acquired before this replicated time. */
  readonly locksFromMs: number;
  /** Lower revisions are treated as this one, which a restored cluster reports in their place. */
  readonly revisionMin: number;
  readonly steps: readonly KeyStep[];
}

const problems = [
  'absent',
  'there',
  /** [revision of the last change] */
  'changed',
  /** [lease of the holder] */
  'locked',
  'not-given-yet',
  'no-session',
  'too-much',
] as const;

/** Why a step failed. */
export interface StepFailure {
  /** Zero-based index of the step. */
  readonly step: number;
  readonly problem: (typeof problems)[number];
  /** The value named in brackets in `problems`, or 0. */
  readonly found: number;
}

/** A key as a step has left or found it. */
export interface StepRow extends Written, KeyHold {
  readonly step: number;
  /** In both revisions, 0 stands for this transaction's revision. */
  readonly createRevision: number;
  readonly modifyRevision: number;
}

export interface StepsResult {
  /** Empty if all steps succeeded. */
  readonly failures: readonly StepFailure[];
  /** Only reads include values. Absent keys have no row. */
  readonly rows: readonly StepRow[];
}

/** Rollcall's auxiliary keys, which Consul clients would mistake for settings. */
export const ownKeys = /(?:^|\/)\.(?:schema|next)$/;

const written = { key: keyShape, value: bytes, flags: wideNumber };
const key = fields({ key: keyShape });
const prefix = fields({ prefix: text });
const keyAt = fields({ key: keyShape, revision: varint });
const stepShape = variant<KeyStep>('step', {
  set: fields(written),
  'set-at': fields({ ...written, revision: varint }),
  lock: fields({ ...written, leaseId: varint }),
  unlock: fields({ ...written, leaseId: varint }),
  get: key,
  'get-if-there': key,
  'get-all': prefix,
  'check-at': keyAt,
  'check-lock': fields({ key: keyShape, leaseId: varint }),
  'check-absent': key,
  delete: key,
  'delete-all': prefix,
  'delete-at': keyAt,
});
export const stepsShape: Shape<Omit<StepsCommand, 'kind'>> = fields({
  namespace: namespaceShape,
  locksFromMs: varint,
  revisionMin: varint,
  steps: listOf(stepShape, stepLimits.stepsMax),
});
export const stepsResultShape = fields<StepsResult>({
  failures: listOf(fields({ step: varint, problem: word(problems, 'problem'), found: varint }), stepLimits.stepsMax),
  rows: listOf(
    fields<StepRow>({
      ...written,
      step: varint,
      leaseId: varint,
      lockIndex: varint,
      createRevision: varint,
      modifyRevision: varint,
    }),
    stepLimits.rowsMax + stepLimits.stepsMax,
  ),
});

/** Applies all steps, or none if any fails. */
export function applySteps(turn: TableTurn, command: StepsCommand): StepsResult {
  const { locksFromMs, namespace } = command;
  const isGiven = (name: string): boolean => turn.replicatedMs >= locksFromMs && !isDelayed(turn, namespace, name);
  const isLive = (leaseId: number): boolean => turn.isLeaseLive(leaseId) && keySessionIn(turn, leaseId) !== undefined;
  const draft = new KeysDraft(turn, command, {
    isGiven,
    isLive,
    hidesReleases: turn.allows('secret-releases'),
    stopsAtLimit: turn.allows('atomic-consul-writes'),
  });
  const result = draft.make();
  if (result.failures.length > 0) return result;
  for (const [name, content] of draft.changed) {
    if (content !== undefined || configKeyIn(turn, namespace, name) !== undefined) {
      writeKey(turn, namespace, name, content ?? deletedKey);
    }
  }
  return result;
}

/** Evaluates the steps without changing anything. Every `lock` fails. */
export function readSteps(table: TableReader, command: StepsCommand): StepsResult {
  return new KeysDraft(table, command, {
    isGiven: () => false,
    isLive: () => false,
    hidesReleases: true,
    stopsAtLimit: true,
  }).make();
}

export function isReadStep({ kind }: KeyStep): boolean {
  return kind.startsWith('get') || kind.startsWith('check');
}

export function onlyDeletes({ steps }: StepsCommand): boolean {
  return steps.every((step) => isReadStep(step) || step.kind.startsWith('delete'));
}

/** The value of a lock names its holder, so it may grow to this size in a full cluster. */
const lockBytesMax = 512;

/** Whether every write only acquires, releases or updates an existing lock, which has no history and grows little. */
export function passesLocks(table: TableReader, { namespace, steps }: StepsCommand): boolean {
  return steps.every((step) => {
    if (!('value' in step)) return true;
    const present = configKeyIn(table, namespace, step.key);
    if (present === undefined || !isLock(present)) return step.kind === 'unlock';
    return step.value.length <= lockBytesMax || step.value.length <= present.value.length;
  });
}

export function onlyLocks({ steps }: StepsCommand): boolean {
  return steps.every((step) => !('value' in step) || 'leaseId' in step);
}

/** The work of the steps, in bytes: those that they read or move, or the equivalent for many small keys. */
export function stepBytes(table: TableReader, { namespace, steps }: StepsCommand): number {
  const changed = new Set<string>();
  let [moved, read, keys] = [0, 0, 0];
  for (const step of steps) {
    const kind = step.kind.startsWith('delete') ? 'delete' : 'put';
    const names = 'key' in step ? [step.key] : keysWith(table, namespace, step.prefix);
    for (const name of names) {
      // Beyond these limits, `apply` rejects the transaction before it moves anything.
      if (++keys > stepLimits.scannedMax + stepLimits.stepsMax || changed.size > changedMax) return keys * bytesPerKey;
      if ('prefix' in step && ownKeys.test(name)) continue;
      if (!isReadStep(step)) {
        changed.add(name);
        moved += movedBytes(table, namespace, { key: name, kind });
      } else if (read < stepLimits.readBytesMax && step.kind.startsWith('get')) {
        read += table.get(configScope(namespace), name)?.value.length ?? 0;
      }
    }
  }
  return [moved, read, keys * bytesPerKey].reduce((most, each) => (each > most ? each : most));
}

interface Conditions {
  /** Whether a free key may be acquired. */
  readonly isGiven: (key: string) => boolean;
  readonly isLive: (leaseId: number) => boolean;
  /** Whether the release of a secret key is secret. */
  readonly hidesReleases: boolean;
  /** Whether the first exceeded limit ends the evaluation. */
  readonly stopsAtLimit: boolean;
}

type DraftKey = KeyContent & Pick<ConfigKey, 'createRevision' | 'modifyRevision'>;

/** A transaction's uncommitted changes to the keys of a namespace. */
class KeysDraft {
  /** By key; undefined: it is deleted. */
  readonly changed = new Map<string, DraftKey | undefined>();
  readonly #table: TableReader;
  readonly #command: StepsCommand;
  readonly #conditions: Conditions;
  readonly #failures: StepFailure[] = [];
  readonly #rows: StepRow[] = [];
  #readBytes = 0;
  #scanned = 0;
  #step = 0;

  constructor(table: TableReader, command: StepsCommand, conditions: Conditions) {
    this.#table = table;
    this.#command = command;
    this.#conditions = conditions;
  }

  make(): StepsResult {
    for (const [i, step] of this.#command.steps.entries()) {
      this.#step = i;
      this.#make(step);
      if (this.#conditions.stopsAtLimit && this.#failures.at(-1)?.problem === 'too-much') break;
    }
    return this.#failures.length === 0 ? { failures: [], rows: this.#rows } : { failures: this.#failures, rows: [] };
  }

  #make(step: KeyStep): void {
    if ('prefix' in step) {
      this.#makeAll(step);
      return;
    }
    const present = this.#get(step.key);
    const failure = this.#failureOf(step, present);
    if (failure !== undefined) {
      const [problem, found] = failure;
      this.#failures.push({ step: this.#step, problem, found });
      return;
    }
    if ('value' in step) this.#set(step, present);
    else if (isReadStep(step)) this.#show(step.key, present, step.kind.startsWith('get'));
    else if (present !== undefined) this.changed.set(step.key, undefined);
  }

  /** Returns why a step fails, with the value that was found. */
  #failureOf(step: StepOfKey, present: DraftKey | undefined): readonly [StepFailure['problem'], number] | undefined {
    const holder = present?.hold?.leaseId ?? 0;
    const last = present?.modifyRevision ?? 0;
    const { revisionMin } = this.#command;
    const revision = last === 0 || last > revisionMin ? last : revisionMin;
    // A key written by this transaction has no revision yet, so no revision matches it.
    const isAt = (wanted: number): boolean => wanted !== 0 && wanted === revision;
    switch (step.kind) {
      case 'get':
        return present === undefined ? ['absent', 0] : undefined;
      case 'check-absent':
        return present === undefined ? undefined : ['there', revision];
      case 'check-at':
        if (present === undefined) return ['absent', 0];
        return isAt(step.revision) ? undefined : ['changed', revision];
      case 'set-at':
        return (step.revision === 0 ? present === undefined : isAt(step.revision)) ? undefined : ['changed', revision];
      case 'delete-at':
        return present === undefined || isAt(step.revision) ? undefined : ['changed', revision];
      case 'check-lock':
        if (present === undefined) return ['absent', 0];
        return holder === step.leaseId ? undefined : ['locked', holder];
      case 'unlock':
        return holder !== 0 && holder === step.leaseId ? undefined : ['locked', holder];
      case 'lock':
        if (!this.#conditions.isLive(step.leaseId)) return ['no-session', 0];
        if (holder !== 0) return holder === step.leaseId ? undefined : ['locked', holder];
        return this.#conditions.isGiven(step.key) ? undefined : ['not-given-yet', 0];
      case 'set':
      case 'get-if-there':
      case 'delete':
        return undefined;
      default:
        return step satisfies never;
    }
  }

  #set(step: Extract<KeyStep, Written>, present: DraftKey | undefined): void {
    const { flags, key: name, value } = step;
    const hold = holdAfter(step, present?.hold);
    const released = this.#conditions.hidesReleases ? releasedKeyOf(name) : undefined;
    const isSecret = present?.isSecret === true || (released !== undefined && this.#get(released)?.isSecret === true);
    const content = { value, flags, hold, isSecret, isDeleted: false };
    const isSame = present !== undefined && isEqual(present, content);
    const next = isSame ? present : { ...content, createRevision: present?.createRevision ?? 0, modifyRevision: 0 };
    if (!isSame) this.changed.set(name, next);
    this.#show(name, next, false);
  }

  #makeAll(step: Extract<KeyStep, { readonly prefix: string }>): void {
    const { rowsMax } = stepLimits;
    const names = this.#namesWith(step.prefix);
    if (names.length <= rowsMax) {
      if (step.kind === 'delete-all') for (const name of names) this.changed.set(name, undefined);
      else for (const name of names) this.#show(name, this.#get(name), true);
    }
    if (names.length > rowsMax || this.#exceedsWorkLimit()) this.#failAtLimit();
  }

  #exceedsWorkLimit(): boolean {
    return this.#conditions.stopsAtLimit && (this.#scanned > stepLimits.scannedMax || this.changed.size > changedMax);
  }

  #failAtLimit(): void {
    const step = this.#step;
    if (this.#failures.at(-1)?.step !== step) this.#failures.push({ step, problem: 'too-much', found: 0 });
  }

  /** Returns the matching keys in byte order. One more than the maximum signals an overflow. */
  #namesWith(start: string): readonly string[] {
    const added = [...this.changed].filter(([name, content]) => {
      return content !== undefined && content.createRevision === 0 && name.startsWith(start) && !ownKeys.test(name);
    });
    const names = new Set(added.map(([name]) => name));
    for (const name of keysWith(this.#table, this.#command.namespace, start)) {
      this.#scanned += 1;
      if (names.size > stepLimits.rowsMax || this.#exceedsWorkLimit()) break;
      const isDeleted = this.changed.has(name) && this.changed.get(name) === undefined;
      if (!isDeleted && !ownKeys.test(name)) names.add(name);
    }
    return [...names].toSorted((a, b) => (a < b ? -1 : 1));
  }

  #show(name: string, present: DraftKey | undefined, withValue: boolean): void {
    if (present === undefined) return;
    const { createRevision, flags, hold, modifyRevision, value } = present;
    const shown = withValue ? value : nothing;
    this.#readBytes += shown.length;
    const { leaseId, lockIndex } = hold ?? noHold;
    if (this.#readBytes > stepLimits.readBytesMax || this.#rows.length > stepLimits.rowsMax) {
      this.#failAtLimit();
      return;
    }
    const revisions = { createRevision, modifyRevision };
    this.#rows.push({ step: this.#step, key: name, value: shown, flags, leaseId, lockIndex, ...revisions });
  }

  #get(name: string): DraftKey | undefined {
    return this.changed.has(name) ? this.changed.get(name) : configKeyIn(this.#table, this.#command.namespace, name);
  }
}

type StepOfKey = Extract<KeyStep, { readonly key: string }>;

const nothing = new Uint8Array(0);
const noHold: KeyHold = { leaseId: 0, lockIndex: 0 };

/** Returns undefined if the record needs to store neither a session nor flags. */
function holdAfter(step: Extract<KeyStep, Written>, before: KeyHold | undefined): KeyHold | undefined {
  const { leaseId, lockIndex } = before ?? noHold;
  if (step.kind === 'lock') return { leaseId: step.leaseId, lockIndex: lockIndex + Number(leaseId === 0) };
  if (step.kind === 'unlock') return { leaseId: 0, lockIndex };
  return before ?? (step.flags === 0 ? undefined : noHold);
}

function* keysWith(table: TableReader, namespace: string, start: string): Generator<string, void, undefined> {
  for (const { id } of recordsWith(table, configScope(namespace), start)) yield id;
}
