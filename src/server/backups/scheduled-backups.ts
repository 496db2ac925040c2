import type { Clock } from '../../base/clock.ts';
import type { BackupPart } from '../../core/replica/types.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { BackupDirectory } from './backup-directory.ts';
import type { LogLine } from '../telemetry/replica-log.ts';

/** Maximum retry delay after a failure. */
const retryMsMax = 5 * 60_000;
/** Initial retry delay after NO_LEADER, a common error during startup. It doubles with each attempt. */
const leaderRetryMsMin = 2_000;

export interface ScheduledBackupsOptions {
  readonly directory: Pick<BackupDirectory, 'newestMs' | 'write'>;
  readonly everyMs: number;
  readonly clock: Clock;
  readonly read: () => AsyncIterable<BackupPart>;
  readonly log: (line: LogLine) => void;
  /** Called with the time of the last successful backup, Unix ms. */
  readonly onNewest: (timeMs: number) => void;
}

/** Writes a backup whenever the newest one is old enough, even if that one predates a restart. */
export class ScheduledBackups {
  readonly #options: ScheduledBackupsOptions;
  readonly #running: Promise<void>;
  #isOver = false;
  #error = '';
  #wake: () => void = () => undefined;

  /** Begins at once. */
  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** Why the last attempt failed; '' if it did not. */
  get error(): string {
    return this.#error;
  }

  /** The member must already have aborted any backup in progress. */
  async stop(): Promise<void> {
    this.#isOver = true;
    this.#wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, directory, everyMs, onNewest, log } = this.#options;
    // If the directory is unreadable, the first write reports it.
    const newestMs = await directory.newestMs(clock.wallMs()).catch(() => undefined);
    if (newestMs !== undefined) onNewest(newestMs);
    let waitMs = newestMs === undefined ? 0 : Math.max(0, newestMs + everyMs - clock.wallMs());
    let leaderRetryMs = leaderRetryMsMin;
    for (;;) {
      await this.#rest(waitMs);
      if (this.#isOver) return;
      try {
        await this.#write();
        this.#error = '';
        waitMs = everyMs;
        leaderRetryMs = leaderRetryMsMin;
      } catch (error) {
        if (this.#isOver) return;
        this.#error = error instanceof Error ? error.message : String(error);
        log({ level: 'error', message: `no backup was written: ${this.#error}`, fields: {} });
        waitMs = Math.min(everyMs, retryMsMax);
        if (error instanceof RollcallError && error.reason === 'NO_LEADER') {
          waitMs = Math.min(waitMs, leaderRetryMs);
          leaderRetryMs = waitMs * 2;
        }
      }
    }
  }

  #rest(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isOver) return resolve();
      const timer = this.#options.clock.setTimer(ms, resolve, { unref: true });
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #write(): Promise<void> {
    const { clock, directory, onNewest, read, log } = this.#options;
    const startMs = clock.monotonicMs();
    const timeMs = clock.wallMs();
    const { bytes, file } = await directory.write(timeMs, read());
    onNewest(timeMs);
    log({
      level: 'info',
      message: 'wrote a backup',
      fields: { file, bytes, ms: Math.round(clock.monotonicMs() - startMs) },
    });
  }
}
