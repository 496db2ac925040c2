import { encodeBatch, encodeCommand } from '../../../../src/core/state-machine/codecs/command-codec.ts';
import { RegistryState } from '../../../../src/core/state-machine/registry-state.ts';
import type { CommandBody, CommandResult } from '../../../../src/core/state-machine/types.ts';
import type { Action, Observer, Operation, Outcome, RunView } from '../types.ts';
import { type Applied, Ledger } from './ledger.ts';

/** A scripted history of commands and calls for one checker. The commands run on a real state machine. */
export class TableStory implements RunView {
  readonly nowMs = 0;
  readonly clockRateMax = 1;
  readonly clockRateMin = 1;
  readonly breaches: string[] = [];
  readonly #state = new RegistryState();
  readonly #ledger = new Ledger();
  readonly #checker: Observer;
  #operations = 0;

  constructor(make: (view: RunView, ledger: Ledger) => Observer) {
    this.#checker = make(this, this.#ledger);
    this.#apply(new Uint8Array(0), (result) => result, 7);
  }

  breach(_: string, text: string): void {
    this.breaches.push(text);
  }

  /** @param falsify Alters the logged result. */
  apply(
    body: CommandBody,
    reason: string,
    falsify: (result: CommandResult) => CommandResult = (result) => result,
    requestId: string = '',
  ): CommandResult | undefined {
    const command = encodeCommand({ actor: 'a', origin: 'o', reason, requestId, body });
    return this.#apply(encodeBatch({ wallMs: 1, elapsedMs: 0, commands: [command] }), falsify)[0];
  }

  call(action: Action, fields: Partial<Outcome>): void {
    const { revision } = this.#state.position;
    const outcome = { kind: 'ok', revision, member: 'a', ...fields } as Outcome;
    const operation: Operation = { number: ++this.#operations, client: 'c', action, startMs: 0, endMs: 0, outcome };
    this.#checker.see({ kind: 'returned', operation });
  }

  /** Returns the first violation, or ''. */
  end(): string {
    this.#checker.atEnd?.();
    return this.breaches[0] ?? '';
  }

  #apply(
    data: Uint8Array,
    falsify: (result: CommandResult) => CommandResult,
    featureLevel = 0,
  ): readonly CommandResult[] {
    const index = this.#state.position.index + 1;
    const { events, results } = this.#state.apply({ index, term: 1, data, featureLevel });
    const { revision } = this.#state.position;
    const rest = { member: 'a', life: 1, index, term: 1, revision, hash: '', data, events };
    const applied: Applied = { kind: 'applied', ...rest, results: results.map(falsify) };
    const problem = this.#ledger.add(applied, 0);
    if (problem !== '') this.breaches.push(problem);
    this.#checker.see(applied);
    return results;
  }
}
