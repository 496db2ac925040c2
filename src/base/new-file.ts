import type { FileHandle } from 'node:fs/promises';
import { link, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isError } from './is-error.ts';
import { isWindows } from './system-platform.ts';

/** Large files are synced incrementally: one long fsync at the end would stall those of other programs. */
const syncBytes = 8 * 1024 * 1024;
/** Error codes of file systems without hard links. */
const noLinks: ReadonlySet<string> = new Set(['EPERM', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EMLINK']);

/** Writes a file atomically: it gets its final name once it is complete and synced. Errors include its path. */
export class NewFile {
  readonly #path: string;
  readonly #temporary: string;
  readonly #handle: FileHandle;
  #bytes = 0;
  #syncedBytes = 0;

  private constructor(path: string, temporary: string, handle: FileHandle) {
    this.#path = path;
    this.#temporary = temporary;
    this.#handle = handle;
  }

  /** @param temporary A unique temporary path in the same directory. @param mode Default: only the user may read it. */
  static async open(path: string, temporary: string, mode: number = 0o600): Promise<NewFile> {
    const handle = await withPathInErrors(path, open(temporary, 'wx', mode));
    return new NewFile(path, temporary, handle);
  }

  /** Bytes written so far. */
  get bytes(): number {
    return this.#bytes;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await withPathInErrors(this.#path, this.#handle.writeFile(bytes));
    this.#bytes += bytes.length;
    if (this.#bytes - this.#syncedBytes >= syncBytes) await this.sync();
  }

  /** Makes a following `finish` quick. */
  async sync(): Promise<void> {
    this.#syncedBytes = this.#bytes;
    await withPathInErrors(this.#path, this.#handle.datasync());
  }

  /**
   * Gives the file its name. Durable when it resolves.
   *
   * @param replaces Whether to overwrite an existing file. Otherwise it rejects with EEXIST.
   */
  async finish(replaces: boolean): Promise<void> {
    await withPathInErrors(this.#path, this.#handle.sync());
    await this.#handle.close();
    await withPathInErrors(this.#path, replaces ? rename(this.#temporary, this.#path) : this.#linked());
    // Windows rejects the sync of a directory. After a power loss, the former file may be back there.
    if (isWindows()) return;
    const directory = await open(dirname(this.#path), 'r');
    try {
      await withPathInErrors(this.#path, directory.sync());
    } finally {
      await directory.close();
    }
  }

  /** Removes the temporary file, but not a finished one. Idempotent, and safe at any time. */
  async discard(): Promise<void> {
    await this.#handle.close();
    await rm(this.#temporary, { force: true });
  }

  async #linked(): Promise<void> {
    try {
      await link(this.#temporary, this.#path);
    } catch (error) {
      if (!noLinks.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
      await rename(this.#temporary, this.#path);
      return;
    }
    await rm(this.#temporary);
  }
}

/** Adds the path to errors, since ENOSPC has none. */
async function withPathInErrors<T>(path: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw isError(error) ? Object.assign(error, { path }) : error;
  }
}
