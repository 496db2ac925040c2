import { assert, must } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { isDiskFullError } from '../disk/disk-space.ts';
import type { Disk, DiskFile } from '../disk/disk.ts';
import { pageBytes } from './frame.ts';
import type { Segment } from './segment.ts';
import { logDirectory, segmentPath } from './segment.ts';

/** Retry interval for creating the spare segment on a full disk. */
const tryAgainMs = 500;

/**
 * The segment files of an open log: the active one, its predecessors, and a preallocated spare, so that writes do not
 * wait for zero-filling. On a full disk the spare waits for space, and so does the log once the active segment is full.
 * Segments are never reused; their numbers only increase. One write at a time.
 */
export class SegmentChain {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #segmentBytes: number;
  readonly #onFailure: (error: unknown) => void;
  /** From the log's first segment to the active one; never empty. */
  #segments: readonly Segment[];
  #file: DiskFile;
  /** The next segment, zero-filled, synced and with a durable name once this resolves. */
  #spare: Promise<Segment>;
  #isClosed = false;
  /** Cuts short the wait for free space. */
  #tryNow: () => void = () => undefined;

  /**
   * @param segments From the log's first segment to the active one. No file with a higher number exists.
   * @param file The active segment's file.
   * @param onFailure Called if the spare cannot be created, which is fatal for the log.
   */
  constructor(
    disk: Disk,
    clock: Clock,
    segments: readonly Segment[],
    file: DiskFile,
    segmentBytes: number,
    onFailure: (error: unknown) => void,
  ) {
    this.#disk = disk;
    this.#clock = clock;
    this.#segments = segments;
    this.#file = file;
    this.#segmentBytes = segmentBytes;
    this.#onFailure = onFailure;
    this.#spare = this.#prepare();
  }

  get active(): Segment {
    return must(this.#segments.at(-1), 'active segment');
  }

  get usedBytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.usedBytes, 0);
  }

  /** Switches to the spare segment if `pages` do not fit into the active one. */
  async makeSpace(pages: number): Promise<void> {
    const { active } = this;
    if (active.usedBytes / pageBytes + pages <= active.pages) return;
    const next = await this.#spare;
    assert(pages <= next.pages, () => `a frame of ${pages} pages for a segment of ${next.pages}`);
    await this.#enter(next);
    this.#segments = [...this.#segments, next];
  }

  /** Writes a frame after the last one; durable when it resolves. */
  async write(bytes: Buffer, first: { readonly sequence: number; readonly index: number }): Promise<void> {
    const { active } = this;
    await this.#file.writeDurably(active.usedBytes, bytes);
    const usedBytes = active.usedBytes + bytes.byteLength;
    assert(active === this.active && usedBytes <= active.pages * pageBytes, 'the active segment changed in a write');
    this.#segments = [...this.#segments.slice(0, -1), { ...active, first: active.first ?? first, usedBytes }];
  }

  /**
   * The first segment that is needed when the log begins after entry `baseIndex`: the last one whose first frame
   * begins at or before the entry that follows. All that came before that frame is at or below the base, or superseded
   * by it.
   */
  firstNeeded(baseIndex: number): Segment {
    const needed = this.#segments.findLast(({ first }) => first !== undefined && first.index <= baseIndex + 1);
    return needed ?? must(this.#segments[0], 'first segment');
  }

  /** Durably removes the segments before this one. */
  async removeBefore(number: number): Promise<void> {
    const removed = this.#segments.filter((segment) => segment.number < number);
    if (removed.length === 0) return;
    assert(number <= this.active.number, 'the active segment is never removed');
    this.#segments = this.#segments.filter((segment) => segment.number >= number);
    for (const segment of removed) await this.#disk.remove(segment.path);
    await this.#disk.syncDirectory(logDirectory);
  }

  /** The segment that would come next, empty and durable. */
  next(): Promise<Segment> {
    return this.#spare;
  }

  /** Switches to `next` and removes all earlier segments. */
  async restart(next: Segment): Promise<void> {
    await this.#enter(next);
    this.#segments = [...this.#segments, next];
    await this.removeBefore(next.number);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#tryNow();
    // Any failure has already been reported.
    await this.#spare.catch(() => undefined);
    await this.#file.close();
  }

  async #enter(next: Segment): Promise<void> {
    assert(next.number === this.active.number + 1, () => `segment ${next.number} after ${this.active.number}`);
    const left = this.#file;
    this.#file = await this.#disk.open(next.path);
    await left.close();
    this.#spare = this.#prepare(next.number + 1);
  }

  #prepare(number = this.active.number + 1): Promise<Segment> {
    const spare = createSegment(this.#disk, number, this.#segmentBytes, (path) => this.#createWithSpace(path));
    spare.catch((error: unknown) => {
      if (!this.#isClosed) this.#onFailure(error);
    });
    return spare;
  }

  /** The file is still empty, so after a failure it can be created again. */
  async #createWithSpace(path: string): Promise<void> {
    for (;;) {
      try {
        return await this.#disk.createZeroFilled(path, this.#segmentBytes);
      } catch (error) {
        if (this.#isClosed || !isDiskFullError(error)) throw error;
      }
      // The partial file would occupy the space that we are waiting for.
      if (await this.#disk.exists(path)) await this.#disk.remove(path);
      await new Promise<void>((resolve) => {
        this.#tryNow = resolve;
        this.#clock.setTimer(tryAgainMs, resolve);
      });
    }
  }
}

/** A new zero-filled segment; its content and its name are durable when it resolves. */
export async function createSegment(
  disk: Disk,
  number: number,
  bytes: number,
  createFile = (path: string): Promise<void> => disk.createZeroFilled(path, bytes),
): Promise<Segment> {
  const path = segmentPath(number);
  await createFile(path);
  await disk.syncDirectory(logDirectory);
  return { number, path, pages: bytes / pageBytes, first: undefined, usedBytes: 0 };
}
