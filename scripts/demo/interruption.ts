const exitCodes = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const;

/** The reason for aborting a run, and its exit code. */
export interface Interruption {
  readonly exitCode: number;
  readonly reason: string;
  /** The output stream is closed. */
  readonly mute: boolean;
}

/** npm hands on the signal that the terminal has sent as well: one Ctrl-C may arrive twice. */
const sameSignalMs = 1_000;

/** Collects the events that abort a run: signals, closed output and uncaught errors. */
export class Interruptions {
  readonly #first: Promise<Interruption>;
  #interrupt!: (interruption: Interruption) => void;
  #atMs: number | undefined;

  /** @param onImpatient Called on a second, later signal, to exit immediately. */
  constructor(onImpatient: () => void) {
    this.#first = new Promise((resolve) => {
      this.#interrupt = resolve;
    });
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => {
        const nowMs = performance.now();
        if (this.#atMs !== undefined && nowMs - this.#atMs > sameSignalMs) onImpatient();
        this.#atMs ??= nowMs;
        this.#interrupt({ exitCode: exitCodes[signal], reason: signal, mute: false });
      });
    }
    for (const stream of [process.stdout, process.stderr]) {
      stream.on('error', () => this.#interrupt({ exitCode: 1, reason: 'the output was closed', mute: true }));
    }
    const fault = (error: unknown): void => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#interrupt({ exitCode: 1, reason: text, mute: false });
    };
    process.on('uncaughtException', fault);
    process.on('unhandledRejection', fault);
  }

  /** Resolves with the first interruption. Never rejects. */
  get first(): Promise<Interruption> {
    return this.#first;
  }
}
