import { isDeepStrictEqual } from 'node:util';
import type { Clock, Timer } from '../base/clock.ts';

export interface RereadOptions<Content> {
  /** Reads and checks the files. Rejects if they cannot be used. */
  readonly read: () => Promise<Content>;
  readonly clock: Clock;
  /** Called once for each version of the files that cannot be used. The last good one stays in use. */
  readonly onRejected: (error: unknown) => void;
}

/** The polling interval, ms. Only polling detects changes on every file system. */
const lookEveryMs = 5_000;

/** Holds the content of some files, and reloads it when they change. */
export class RereadFiles<Content> {
  readonly #options: RereadOptions<Content>;
  readonly #listeners: (() => void)[] = [];
  #content: Content;
  /** The last reported error. */
  #reported = '';
  #timer: Timer | undefined;

  private constructor(options: RereadOptions<Content>, content: Content) {
    this.#options = options;
    this.#content = content;
    this.#arm();
  }

  /** Rejects if a file cannot be read or used. */
  static async open<Content>(options: RereadOptions<Content>): Promise<RereadFiles<Content>> {
    return new RereadFiles(options, await options.read());
  }

  get content(): Content {
    return this.#content;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #arm(): void {
    this.#timer = this.#options.clock.setTimer(lookEveryMs, () => void this.#look(), { unref: true });
  }

  async #look(): Promise<void> {
    try {
      const content = await this.#options.read();
      if (!isDeepStrictEqual(content, this.#content)) {
        this.#content = content;
        for (const listener of this.#listeners) listener();
      }
      this.#reported = '';
    } catch (error) {
      // The files may be only partly updated; the next poll picks up the rest.
      if (this.#reported !== String(error)) this.#options.onRejected(error);
      this.#reported = String(error);
    }
    this.#arm();
  }
}
