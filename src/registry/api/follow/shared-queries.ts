/** The result of a query between two changes. */
export interface Evaluation {
  /** Stops waiting for the next change. */
  readonly stop: () => void;
}

export interface QuerySubscription<Result> {
  /** After a read, the listener fires once, on the next change. */
  readonly read: () => Result;
  readonly leave: () => void;
}

type Evaluate<Result> = (onChanged: () => void) => Result;

interface SharedQuery<Result> {
  readonly evaluate: Evaluate<Result>;
  readonly listeners: Set<() => void>;
  /** Undefined: the result has changed, and nobody has read it since. */
  current: Result | undefined;
}

/** Evaluates a query once for all its subscribers, and only on a read, so a burst of changes costs one evaluation. */
export class SharedQueries<Result extends Evaluation> {
  readonly #queries = new Map<string, SharedQuery<Result>>();

  /** All subscribers of a key use the `evaluate` of the first. */
  subscribe(key: string, listener: () => void, evaluate: Evaluate<Result>): QuerySubscription<Result> {
    const shared = this.#queries.get(key) ?? { evaluate, listeners: new Set(), current: undefined };
    this.#queries.set(key, shared);
    shared.listeners.add(listener);
    return {
      read: () => (shared.current ??= this.#evaluate(shared)),
      leave: () => {
        if (!shared.listeners.delete(listener) || shared.listeners.size > 0) return;
        shared.current?.stop();
        this.#queries.delete(key);
      },
    };
  }

  #evaluate(shared: SharedQuery<Result>): Result {
    const result = shared.evaluate(() => {
      result.stop();
      shared.current = undefined;
      for (const listener of shared.listeners) listener();
    });
    return result;
  }
}
