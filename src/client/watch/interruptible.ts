import { linkSignals } from '../linked-signal.ts';

/** Lets `return` and `throw` end a waiting `next`. A plain generator queues them until its next value. */
export function interruptible<T>(
  open: (signal: AbortSignal) => AsyncGenerator<T, void>,
  signal: AbortSignal | undefined,
): AsyncGenerator<T, void> {
  const ended = new AbortController();
  async function* read(): AsyncGenerator<T, void> {
    try {
      yield* open(linkSignals(ended.signal, signal).signal);
    } finally {
      ended.abort();
    }
  }
  const values = read();
  for (const name of ['return', 'throw'] as const) {
    const end = values[name].bind(values);
    values[name] = (argument: never): Promise<IteratorResult<T, void>> => {
      ended.abort();
      return end(argument);
    };
  }
  return values;
}
