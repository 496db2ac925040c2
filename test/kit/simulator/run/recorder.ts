import type { ConsulCall } from '../consul/types.ts';
import type {
  Action,
  HeldBySession,
  Operation,
  Outcome,
  Recorder,
  Scope,
  SettingsStep,
  SimEvent,
  WatchStep,
} from '../types.ts';

/** Numbers client operations and passes them to the observers. */
export class RunRecorder implements Recorder {
  readonly #now: () => number;
  readonly #tell: (event: SimEvent) => void;
  readonly #next = { value: 0, watch: 0 };
  readonly open = new Set<Operation>();
  readonly counts = { ok: 0, refused: 0, failed: 0, unknown: 0 };
  #operations = 0;
  watchSteps = 0;

  constructor(now: () => number, tell: (event: SimEvent) => void) {
    this.#now = now;
    this.#tell = tell;
  }

  get nowMs(): number {
    return this.#now();
  }

  get operations(): number {
    return this.#operations;
  }

  invoked(client: string, action: Action): Operation {
    const operation: Operation = {
      number: ++this.#operations,
      client,
      action,
      startMs: this.#now(),
      endMs: Infinity,
      outcome: undefined,
    };
    this.open.add(operation);
    this.#tell({ kind: 'invoked', operation });
    return operation;
  }

  returned(operation: Operation, outcome: Outcome): void {
    if (!this.open.delete(operation)) return;
    operation.endMs = this.#now();
    operation.outcome = outcome;
    this.counts[outcome.kind]++;
    this.#tell({ kind: 'returned', operation });
  }

  consulCall(call: ConsulCall): void {
    const result = call.response?.result;
    this.counts[result === undefined ? 'unknown' : result === 'ok' ? 'ok' : 'refused']++;
    this.#tell({ kind: 'consul-call', call });
  }

  watched(step: WatchStep): void {
    this.watchSteps++;
    this.#tell({ kind: 'watched', step });
  }

  settingsWatched(step: SettingsStep): void {
    this.watchSteps++;
    this.#tell({ kind: 'settings-watched', step });
  }

  watchOpened(watch: number, client: string, since: number, about: Scope): void {
    this.#tell({ kind: 'watch-opened', watch, client, since, about });
  }

  watchEnded(watch: number, reason: string): void {
    this.#tell({ kind: 'watch-ended', watch, reason });
  }

  kept(client: string, leaseId: number, sinceMs: number): void {
    this.#tell({ kind: 'kept', client, leaseId, sinceMs });
  }

  holds(client: string, held: HeldBySession): void {
    this.#tell({ kind: 'holds', client, held });
  }

  clientGone(client: string): void {
    // The pending calls of a dead process never complete, so stop waiting for them.
    for (const operation of this.open) if (operation.client === client) this.open.delete(operation);
    this.#tell({ kind: 'client-gone', client });
  }

  next(what: 'value' | 'watch'): number {
    return ++this.#next[what];
  }
}
