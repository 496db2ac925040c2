import { must } from '../../../base/assert.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { Disk } from '../disk/disk.ts';
import { pageBytes, readEntries, readFrame } from './frame.ts';
import type { Entry } from './log-types.ts';
import { segmentPath } from './segment.ts';

/** The size of one read, unless a single frame is larger. */
const readBytesMax = 1_024 * 1_024;

export interface FrameLocation {
  readonly firstIndex: number;
  readonly segment: number;
  readonly at: number;
  readonly pages: number;
}

/** Locates entries on disk. A frame's entries are valid up to the first index of the next frame. */
export class FrameIndex {
  /** First indexes rise. */
  #frames: FrameLocation[] = [];

  /** Adds a written frame that has entries, and drops the frames that it supersedes completely. */
  push(frame: FrameLocation): void {
    while ((this.#frames.at(-1)?.firstIndex ?? 0) >= frame.firstIndex) this.#frames.pop();
    this.#frames.push(frame);
  }

  dropBefore(segment: number): void {
    this.#frames = this.#frames.filter((frame) => frame.segment >= segment);
  }

  /** Reads a prefix of the durable entries `first` to `last`, and verifies their checksums and hash chain. */
  async read(disk: Disk, first: number, last: number): Promise<Entry[]> {
    const start = this.#positionOf(first);
    const { segment, at: offset } = must(this.#frames[start], `frame of entry ${first}`);
    const frames: FrameLocation[] = [];
    let length = 0;
    let next = this.#frames[start];
    while (next?.segment === segment && next.firstIndex <= last) {
      const end = next.at + next.pages * pageBytes - offset;
      if (end > readBytesMax && frames.length > 0) break;
      length = end;
      frames.push(next);
      next = this.#frames[start + frames.length];
    }
    const end = Math.min(last + 1, next?.firstIndex ?? Infinity);
    const file = await disk.open(segmentPath(segment));
    let bytes: Buffer;
    try {
      bytes = await file.read(offset, length);
    } finally {
      await file.close();
    }
    return frames.flatMap(({ at }, position) => {
      const reading = readFrame(bytes, at - offset, segment, file.sizeBytes);
      const problem = reading.kind === 'bad' ? reading.problem : 'the page is zero';
      const entries = reading.kind === 'intact' ? readEntries(bytes, at - offset, reading.frame) : problem;
      if (typeof entries === 'string') throw new StorageError('damaged', file.path, entries, { offset: at });
      const superseded = frames[position + 1]?.firstIndex ?? end;
      return entries.filter(({ index }) => index >= first && index < superseded);
    });
  }

  /** The last frame that begins at or before this index; -1 if there is none. */
  #positionOf(index: number): number {
    let low = -1;
    let high = this.#frames.length - 1;
    while (low < high) {
      const middle = low + Math.ceil((high - low) / 2);
      if (must(this.#frames[middle], 'frame').firstIndex <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
