import { type StateMachineLimits, stateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { SettingOperation, SettingsChange } from '../types.ts';
import type { SettingsResult } from './table-commands.ts';

/** A version of a setting. */
export interface SettingVersion {
  readonly revision: number;
  readonly version: number;
  /** 0: it was deleted. */
  readonly value: number;
}

/** Whether states forget deleted settings in runs of a few hundred. */
export function forgetsSettings({ deletedKeyBytesMax, deletedKeysMax }: StateMachineLimits): boolean {
  return (
    deletedKeysMax < stateMachineLimits.deletedKeysMax || deletedKeyBytesMax < stateMachineLimits.deletedKeyBytesMax
  );
}

type Outcome = SettingsResult['outcomes'][number];

/**
 * All versions of all settings, derived from the log. Which deleted settings are evicted depends on their size, so with
 * small limits this model accepts either result.
 */
export class SettingVersions {
  readonly #limits: StateMachineLimits;
  readonly #forgets: boolean;
  readonly #versions = new Map<string, SettingVersion[]>();

  constructor(limits: StateMachineLimits) {
    this.#limits = limits;
    this.#forgets = forgetsSettings(limits);
  }

  /** As of a revision; undefined: it is not there. */
  at(name: string, revision: number): SettingVersion | undefined {
    const found = this.#of(name).findLast((each) => each.revision <= revision);
    return found === undefined || found.value === 0 ? undefined : found;
  }

  /** Whether the change has no effect because it does not fit in one revision. */
  isTooLarge(change: SettingsChange): boolean {
    const changed = this.#chosen(change).filter((operation) => {
      return operation.kind !== 'restore' && this.#next(operation, undefined) !== undefined;
    });
    return changed.length > this.#limits.eventsPerRevisionMax;
  }

  /** Applies a change with the state machine's result. Returns why that result is wrong, or ''. */
  apply(change: SettingsChange, { outcomes, succeeded }: SettingsResult, revision: number): string {
    if (succeeded !== this.#holds(change)) return `comparisons ${succeeded ? 'held' : 'failed'}, and should not have`;
    const made = this.#chosen(change);
    if (made.length !== outcomes.length) return `${made.length} operations have ${outcomes.length} outcomes`;
    for (const [i, operation] of made.entries()) {
      const problem = this.#operate(operation, outcomes[i] as Outcome, revision);
      if (problem !== '') return `${operation.kind} ${operation.name}: ${problem}`;
    }
    return '';
  }

  #holds({ compare }: SettingsChange): boolean {
    return compare.every(({ name, version }) => (this.at(name, Infinity)?.version ?? 0) === version);
  }

  #chosen(change: SettingsChange): readonly SettingOperation[] {
    return this.#holds(change) ? change.then : change.otherwise;
  }

  #operate(operation: SettingOperation, { isChanged, version }: Outcome, revision: number): string {
    const versions = this.#of(operation.name);
    const last = versions.at(-1);
    const present = this.at(operation.name, Infinity);
    const value = this.#next(operation, version);
    if (value === undefined) {
      const expected = operation.kind === 'delete' ? 0 : (present?.version ?? 0);
      const isNothing = version === 0 && operation.kind === 'restore';
      if (!isChanged && (version === expected || isNothing)) return '';
      return `answered version ${version}${isChanged ? ', changed' : ''}, and had nothing to change`;
    }
    if (!isChanged) return `answered version ${version}, unchanged`;
    const least = (last?.version ?? 0) + 1;
    const isNext = version === least || (present === undefined && this.#forgets && version > least);
    if (!isNext) return `version ${version} comes behind ${least - 1}`;
    versions.push({ revision, version, value });
    return '';
  }

  /**
   * The value that a setting gets, 0 if it is deleted; undefined: nothing changes.
   *
   * @param answered The version that the state has made of it.
   */
  #next({ kind, name, value, version }: SettingOperation, answered: number | undefined): number | undefined {
    const present = this.at(name, Infinity);
    if (kind === 'delete') return present && 0;
    const wanted = kind === 'put' ? value : this.#former(name, version, answered);
    return wanted === undefined || wanted === present?.value ? undefined : wanted;
  }

  #former(name: string, version: number, answered: number | undefined): number | undefined {
    const all = this.#of(name);
    const present = this.at(name, Infinity);
    const known = all.slice(-this.#limits.keyVersionsMax).filter(({ value }) => value !== 0);
    const former = version === 0 ? known.filter((each) => each !== present) : known;
    const found = version === 0 ? former.at(-1) : former.find((each) => each.version === version);
    const deletion = all.findLast(({ value }) => value === 0);
    const mayBeForgotten = this.#forgets && found !== undefined && found.version < (deletion?.version ?? 0);
    return mayBeForgotten && answered === 0 ? undefined : found?.value;
  }

  #of(name: string): SettingVersion[] {
    let found = this.#versions.get(name);
    if (found === undefined) this.#versions.set(name, (found = []));
    return found;
  }
}
