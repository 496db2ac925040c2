import { type FileHandle, open, rename, stat } from 'node:fs/promises';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { printableJson } from '../../base/text/printable.ts';
import { shortened } from '../../base/encoding/rpc-status.ts';

/** Who did what, or tried to. */
export interface AuditEvent {
  /** The identity of the caller, such as `cert:operator`. */
  readonly actor: string;
  /** Where the call came from. */
  readonly origin: string;
  readonly method: string;
  /** OK, or the code of the refusal. */
  readonly outcome: string;
  /** Such as `default/web/web-1`. */
  readonly target?: string | undefined;
  readonly revision?: number | undefined;
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
}

export interface AuditLogOptions {
  /** What does not fit any more is in `<file>.previous`. */
  readonly file: string;
  /** Of each of the two files; at least auditBounds.maxBytesMin. */
  readonly maxBytes: number;
  readonly clock: Clock;
  /** Called when the file cannot be written; once, until it can be again. */
  readonly onFailed: (error: Error) => void;
}

export const auditBounds = {
  /** Also what is written at a time, so that it fits into a new file. */
  maxBytesMin: 64 * 1_024,
  /** Characters of each text of an event. */
  textUnitsMax: 512,
  /** Characters of the lines that wait for the disk. */
  waitingUnitsMax: 4 * 1_024 * 1_024,
  /** Different refusals told in a minute. Others are only counted: callers could fill the file with them. */
  refusalsMax: 256,
} as const;

const repeatMs = 60_000;
const fields = ['actor', 'origin', 'method', 'outcome', 'target', 'revision', 'reason', 'message'] as const;

interface Line {
  readonly text: string;
  /** How many events are missing if it is lost. */
  readonly events: number;
}

/**
 * JSON lines in a file of bounded size, written soon but not synced. Of equal refusals, the first is written at once;
 * a minute later follows a line with the `count` of the others.
 */
export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #file: TurnedFile;
  /** By what makes them equal. `count`: those that are not written yet. */
  readonly #refusals = new Map<string, { readonly event: Partial<AuditEvent>; count: number }>();
  readonly #waiting: Line[] = [];
  #waitingUnits = 0;
  #dropped = 0;
  #writing: Promise<void> | undefined;
  #hasFailed = false;

  constructor(options: AuditLogOptions) {
    assert(options.maxBytes >= auditBounds.maxBytesMin, () => `an audit log of ${options.maxBytes} bytes`);
    this.#options = options;
    this.#file = new TurnedFile(options.file, options.maxBytes);
  }

  /** Opens the file before there is a line, so that a file that cannot be written is found at once. */
  open(): void {
    this.#waiting.push({ text: '', events: 0 });
    this.#writing ??= this.#writeAll();
  }

  /** Never waits. Lines for which the disk is too slow are dropped, and a later line has their number. */
  write(event: AuditEvent): void {
    const entries = fields.map((name) => {
      const value = event[name];
      return [name, typeof value === 'string' ? shortened(value, auditBounds.textUnitsMax) : value];
    });
    const brief = Object.fromEntries(entries) as AuditEvent;
    if (brief.outcome === 'OK' || this.#isNew(brief)) this.#add(brief);
  }

  /** Resolves when all lines so far are in the file, or are lost. */
  async flush(): Promise<void> {
    await this.#writing;
  }

  /** Writes the counts that are still open as well. Takes as long as the disk does. */
  async close(): Promise<void> {
    for (const key of this.#refusals.keys()) this.#endMinute(key);
    await this.flush();
    await this.#file.close();
  }

  #isNew(event: AuditEvent): boolean {
    const own = JSON.stringify([event.actor, event.method, event.target, event.outcome]);
    const isTold = this.#refusals.has(own) || this.#refusals.size < auditBounds.refusalsMax;
    const key = isTold ? own : 'others';
    const known = this.#refusals.get(key);
    if (known !== undefined) {
      known.count += 1;
      return false;
    }
    const message = `other refusals, after ${auditBounds.refusalsMax} different ones within a minute`;
    this.#refusals.set(key, isTold ? { event, count: 0 } : { event: { outcome: 'REFUSED', message }, count: 1 });
    this.#options.clock.setTimer(repeatMs, () => this.#endMinute(key), { unref: true });
    return isTold;
  }

  #endMinute(key: string): void {
    const { event, count } = this.#refusals.get(key) ?? { event: {}, count: 0 };
    this.#refusals.delete(key);
    if (count > 0) this.#add(event, count);
  }

  #add(event: Partial<AuditEvent>, count?: number): void {
    const time = new Date(this.#options.clock.wallMs()).toISOString();
    const text = `${printableJson(JSON.stringify({ time, ...event, count }))}\n`;
    const events = count ?? 1;
    if (this.#waitingUnits + text.length > auditBounds.waitingUnitsMax) {
      this.#dropped += events;
      return;
    }
    this.#waiting.push({ text, events });
    this.#waitingUnits += text.length;
    this.#writing ??= this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const lines = this.#nextLines();
      const text = lines.map((line) => line.text).join('');
      const failure = await this.#file.append(text).catch((error: Error) => error);
      this.#waitingUnits -= text.length;
      if (failure === undefined) {
        this.#hasFailed = false;
        this.#tellDropped();
        continue;
      }
      this.#dropped += lines.reduce((sum, { events }) => sum + events, 0);
      if (!this.#hasFailed) this.#options.onFailed(failure);
      this.#hasFailed = true;
    }
    // In the same turn as the last look at what waits: a line that comes later starts the next round.
    this.#writing = undefined;
  }

  #nextLines(): Line[] {
    let bytes = 0;
    const end = this.#waiting.findIndex(({ text }) => (bytes += Buffer.byteLength(text)) > auditBounds.maxBytesMin);
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : end);
  }

  #tellDropped(): void {
    const count = this.#dropped;
    this.#dropped = 0;
    if (count > 0) this.#add({ outcome: 'DROPPED', message: 'the disk was too slow, or could not be written' }, count);
  }
}

/**
 * A file that becomes `<file>.previous` when it is full, and replaces the one before. Other programs may rename or
 * truncate it at any time. The name is none that logrotate uses: its files keep their lines.
 */
class TurnedFile {
  readonly #path: string;
  readonly #maxBytes: number;
  #handle: FileHandle | undefined;
  #inode = 0;
  #bytes = 0;

  constructor(path: string, maxBytes: number) {
    this.#path = path;
    this.#maxBytes = maxBytes;
  }

  /** @param text Whole lines of at most `maxBytes`. After a failure, the next call opens the file again. */
  async append(text: string): Promise<undefined> {
    const bytes = Buffer.byteLength(text);
    try {
      let handle = await this.#present();
      if (this.#bytes + bytes > this.#maxBytes) {
        await this.close();
        await rename(this.#path, `${this.#path}.previous`);
        handle = await this.#open();
      }
      await handle.appendFile(text);
      this.#bytes += bytes;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    const handle = this.#handle;
    this.#handle = undefined;
    await handle?.close();
  }

  /** The file that has the name now: the open one may have been renamed. */
  async #present(): Promise<FileHandle> {
    if (this.#handle === undefined) return this.#open();
    const found = await stat(this.#path).catch(() => undefined);
    if (found?.ino === this.#inode) {
      this.#bytes = found.size;
      return this.#handle;
    }
    await this.close();
    return this.#open();
  }

  async #open(): Promise<FileHandle> {
    const handle = await open(this.#path, 'a+', 0o640);
    this.#handle = handle;
    ({ ino: this.#inode, size: this.#bytes } = await handle.stat());
    if (this.#bytes === 0) return handle;
    // A full disk or a lost process may have cut the last line.
    const { buffer } = await handle.read(Buffer.alloc(1), 0, 1, this.#bytes - 1);
    if (buffer.toString() === '\n') return handle;
    await handle.appendFile('\n');
    this.#bytes += 1;
    return handle;
  }
}
