import type { Disk } from './disk.ts';
import { replaceFile } from './replace-file.ts';

/**
 * Below the disk's root. `fenced`: the state of this member differed from the majority's. `replaces`: the id of the
 * cluster whose state this directory was restored from. `awaited-members`: the voters that must still join the restored
 * cluster, one id per line.
 */
export type NoteName = 'awaited-members' | 'fenced' | 'log-damaged' | 'replaces';

/**
 * A marker file that records a fact about this directory across restarts, such as a fault that awaits repair. Calls
 * take effect in order.
 */
export class DiskNote {
  readonly #disk: Disk;
  readonly #name: NoteName;
  #last: Promise<unknown> = Promise.resolve();

  constructor(disk: Disk, name: NoteName) {
    this.#disk = disk;
    this.#name = name;
  }

  /** undefined: there is no note. */
  read(): Promise<string | undefined> {
    return this.#inOrder(async () => (await this.#disk.read(this.#name))?.toString().trim());
  }

  /** Durable when it resolves, like `clear`. */
  write(text: string): Promise<void> {
    return this.#inOrder(() => replaceFile(this.#disk, this.#name, Buffer.from(`${text}\n`)));
  }

  clear(): Promise<void> {
    return this.#inOrder(async () => {
      if (!(await this.#disk.exists(this.#name))) return;
      await this.#disk.remove(this.#name);
      await this.#disk.syncDirectory('');
    });
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#last.then(work, work);
    this.#last = done;
    return done;
  }
}
