import { isDeepStrictEqual } from 'node:util';
import { must } from '../../../../src/base/assert.ts';
import type { CommandResult, StateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { Action, Observer, Operation, Outcome, RunView, SettingsChange, SimEvent } from '../types.ts';
import type { SeenRevisions } from './seen-revisions.ts';
import type { Ledger } from './ledger.ts';
import { callLine } from './call-text.ts';
import { SettingVersions } from './setting-versions.ts';
import { readSettingsResult, type SettingsResult } from './table-commands.ts';

type Ok = Extract<Outcome, { kind: 'ok' }>;

/** The result of a call according to the log. */
interface Answer {
  readonly change: SettingsChange;
  readonly result: CommandResult;
  /** Undefined: it was rejected. */
  readonly made: SettingsResult | undefined;
}

/**
 * Checks that configuration calls are linearizable in log order. Each change applies once and atomically to the
 * preceding versions. Each response matches the log and is no older than any earlier response.
 */
export class SettingCalls implements Observer {
  readonly name = 'settings';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #horizon: SeenRevisions;
  readonly #versions: SettingVersions;
  /** By the mark of the call. */
  readonly #responses = new Map<string, Answer>();
  readonly #returned: { readonly operation: Operation; readonly known: number }[] = [];
  #followedTo = 0;

  constructor(view: RunView, ledger: Ledger, horizon: SeenRevisions, limits: StateMachineLimits) {
    this.#view = view;
    this.#ledger = ledger;
    this.#horizon = horizon;
    this.#versions = new SettingVersions(limits);
  }

  see(event: SimEvent): void {
    if (event.kind === 'applied') this.#follow();
    if (event.kind !== 'returned') return;
    const { operation } = event;
    if (operation.action.kind !== 'get-setting' && operation.action.kind !== 'change-settings') return;
    this.#returned.push({ operation, known: this.#horizon.askedAt(operation).revision });
  }

  atEnd(): void {
    for (const { known, operation } of this.#returned) {
      const problem = this.#judge(operation, known);
      if (problem !== '') this.#view.breach(this.name, `${callLine(operation)}: ${problem}`);
    }
  }

  #follow(): void {
    const { tableCommands } = this.#ledger;
    for (; this.#followedTo < tableCommands.length; this.#followedTo++) {
      const { command, result } = must(tableCommands[this.#followedTo], 'command');
      if (command.settings === undefined) continue;
      const problem = this.#apply(command.reason, command.settings, result);
      if (problem !== '') this.#view.breach(this.name, `${command.reason} at revision ${result.revision}: ${problem}`);
    }
  }

  #apply(mark: string, change: SettingsChange, result: CommandResult): string {
    const first = this.#responses.get(mark);
    if (first !== undefined) {
      return isDeepStrictEqual(first.result, result) ? '' : `it was applied before, at ${first.result.revision}`;
    }
    const made = result.kind === 'table-changed' ? readSettingsResult(result.result) : undefined;
    this.#responses.set(mark, { change, result, made });
    const isTooLarge = this.#versions.isTooLarge(change);
    if (made !== undefined) {
      return isTooLarge ? 'one revision has too many changes' : this.#versions.apply(change, made, result.revision);
    }
    const problem = result.kind === 'refused' && 'problem' in result ? result.problem : result.kind;
    return problem === 'change-too-large' && isTooLarge ? '' : `it was answered with ${problem}`;
  }

  #judge({ action, outcome }: Operation, known: number): string {
    if (outcome?.kind === 'ok' && outcome.revision < known) {
      return `answered revision ${outcome.revision}, ${known} was known when it was asked`;
    }
    if (action.kind === 'get-setting') return outcome?.kind === 'ok' ? this.#judgeRead(action.name, outcome) : '';
    if (action.kind !== 'change-settings') return '';
    const response = this.#responses.get(action.mark);
    if (response !== undefined && !isSameChange(action, response.change)) return 'the log has another change';
    const hasChanged = response?.made?.outcomes.some(({ isChanged }) => isChanged) === true;
    if (outcome?.kind === 'ok')
      return response === undefined ? 'the log does not have it' : judgeAnswer(outcome, response);
    if (outcome?.kind === 'failed') return hasChanged ? `changed settings at ${response?.result.revision}` : '';
    if (outcome?.kind === 'refused') return hasChanged || response === undefined ? 'the log does not refuse it' : '';
    return '';
  }

  #judgeRead(name: string, { revision, value = 0, version = 0 }: Ok): string {
    const there = this.#versions.at(name, revision) ?? { version: 0, value: 0 };
    if (there.version === version && there.value === value) return '';
    return `answered version ${version}=${value} at revision ${revision}, the log has ${there.version}=${there.value}`;
  }
}

function judgeAnswer({ existed, revision, succeeded = true, versions }: Ok, { made, result }: Answer): string {
  if (made === undefined) return 'the log refuses it';
  const logged = made.outcomes.map(({ version }) => version);
  const isSame =
    revision === result.revision &&
    succeeded === made.succeeded &&
    (existed === undefined ? isDeepStrictEqual(versions, logged) : existed === (logged[0] ?? 0) > 0);
  return isSame ? '' : `answered otherwise than the log: ${logged.join(', ')} at revision ${result.revision}`;
}

function isSameChange(asked: Extract<Action, { kind: 'change-settings' }>, logged: SettingsChange): boolean {
  const { compare, otherwise, then } = asked;
  return isDeepStrictEqual({ compare, then, otherwise }, logged);
}
