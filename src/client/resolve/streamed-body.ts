/** `fetch` reads a few parts of a body before it has a connection. */
const keptPartsMax = 8;

/** A streamed request body that can start again after an attempt that sent nothing. */
export class StreamedBody {
  readonly #source: AsyncIterator<Uint8Array>;
  /** Undefined once more was read than is kept. */
  #kept: Promise<IteratorResult<Uint8Array>>[] | undefined = [];
  #attempt = 0;
  hasFailed: boolean = false;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  get canRestart(): boolean {
    return this.#kept !== undefined;
  }

  /** The body for the next attempt. Earlier attempts get no further parts. */
  open(): AsyncIterable<Uint8Array> {
    const attempt = ++this.#attempt;
    const end = { done: true, value: undefined } as const;
    let position = 0;
    const iterator: AsyncIterator<Uint8Array> = {
      next: async () => (attempt === this.#attempt ? (this.#kept?.[position++] ?? this.#read()) : end),
      return: async () => (attempt === this.#attempt ? (this.#source.return?.() ?? end) : end),
    };
    return { [Symbol.asyncIterator]: () => iterator };
  }

  #read(): Promise<IteratorResult<Uint8Array>> {
    const part = Promise.try(() => this.#source.next());
    part.catch(() => (this.hasFailed = true));
    if (this.#kept?.length === keptPartsMax) this.#kept = undefined;
    this.#kept?.push(part);
    return part;
  }
}
