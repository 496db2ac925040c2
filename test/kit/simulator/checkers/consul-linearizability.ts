import { folderModel } from '../consul/folder-model.ts';
import { ConsulHistory } from '../consul/history.ts';
import { serviceModel } from '../consul/service-model.ts';
import { checkLinearizable } from '../linearizability/check-linearizable.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';
import { searchLimits } from './linearizability.ts';

/** The responses of Consul's API have one order for each folder and service. This checker does not read the log. */
export class ConsulLinearizability implements Observer {
  readonly name = 'consul-linearizability';
  /** Why a search was abandoned, or ''. */
  undecided = '';
  readonly #view: RunView;
  readonly #history: ConsulHistory;

  constructor(view: RunView) {
    this.#view = view;
    this.#history = new ConsulHistory(view.clockRateMax);
  }

  see(event: SimEvent): void {
    if (event.kind === 'consul-call') this.#history.add(event.call);
  }

  atEnd(): void {
    const verdicts = [
      checkLinearizable(this.#history.folders, folderModel, searchLimits),
      checkLinearizable(this.#history.services, serviceModel, searchLimits),
    ];
    for (const verdict of verdicts) {
      if (verdict.ok === false) this.#view.breach(this.name, verdict.text);
      else if (verdict.ok === 'unknown') this.undecided = verdict.why;
    }
  }
}
