import { assert, must } from '../../../base/assert.ts';
import { StorageError } from '../../../domain/errors.ts';
import { evicted } from '../../raft/evicted-entry.ts';
import type { LogCheckpoint } from './log-checkpoint.ts';
import { logCheckpointPath } from './log-checkpoint.ts';
import type { Frame, FrameReading } from './frame.ts';
import { frameBytesMax, isZeroPage, pageBytes, readEntries, readFrame, readPage } from './frame.ts';
import { FrameIndex } from './frame-index.ts';
import type { Entry } from './log-types.ts';
import type { Segment } from './segment.ts';
import { segmentPath } from './segment.ts';

/** External evidence of how far the log must reach. */
export interface KnownProgress {
  /** Applied index of the flushed state, which is never beyond the durable log. */
  readonly appliedIndex: number;
  /**
   * Index of the last installed snapshot, if any. A log that ends below it has not been restarted yet, so the state is
   * legitimately ahead.
   */
  readonly installedIndex?: number;
}

/** A write interrupted by a crash. Its pages must be wiped. */
export interface TornFrame {
  readonly segment: number;
  readonly path: string;
  readonly at: number;
  /** From `at` to the last page of it that reached the disk. */
  readonly pages: number;
}

/** The result of scanning all segments. */
export interface ScannedLog {
  /** From base.index + 1 on. */
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly frames: FrameIndex;
  /** From the checkpoint's first segment to the active one, which is the last with a frame. */
  readonly segments: readonly Segment[];
  readonly nextSequence: number;
  readonly lastFrame: LastFrame | undefined;
  readonly torn: TornFrame | undefined;
}

/** The last intact frame; `bytes` are its pages. */
export interface LastFrame {
  readonly path: string;
  readonly at: number;
  readonly bytes: Buffer;
  readonly entryCount: number;
}

/** What a scan does with the data of each verified entry. */
export type EntryData = 'keep' | 'evict';

interface Place {
  readonly path: string;
  readonly at: number;
}

/**
 * Reads segments in order and distinguishes a torn last write from corruption. Every frame carries its sequence and the
 * preceding prefix hash, so the log is intact up to the first place where the expected frame is missing. The rest is
 * TORN, and may be wiped, only if every page is zero or a correctly placed page of that one frame, and neither the
 * checkpoint nor the flushed state shows that the frame was durable. Anything else is CORRUPT and throws.
 */
export class LogScan {
  readonly #checkpoint: LogCheckpoint;
  readonly #segments: Segment[] = [];
  readonly #frames = new FrameIndex();
  /** Set if entries are evicted: all frames are then decoded in this buffer. */
  readonly #scratch: Buffer | undefined;
  #nextSequence: number;
  /** The highest commit index in any frame. */
  #commit = 0;
  #lastFrame: LastFrame | undefined;
  #end: Place | undefined;
  #torn: (TornFrame & { readonly head: Frame | undefined; readonly badAt: number }) | undefined;
  /** Contiguous; the first may lie before the checkpoint's base. Undefined until the first frame. */
  #list: { start: number; hashBefore: string; entries: Entry[] } | undefined;

  constructor(checkpoint: LogCheckpoint, data: EntryData = 'keep') {
    this.#scratch = data === 'evict' ? Buffer.allocUnsafeSlow(frameBytesMax) : undefined;
    this.#checkpoint = checkpoint;
    this.#nextSequence = checkpoint.firstSequence;
  }

  /** @param bytes Whole content of the segment, of which nothing is kept. */
  add(number: number, bytes: Buffer): void {
    const path = segmentPath(number);
    const whole = this.#checkedSize(number, path, bytes);
    let at = 0;
    let first: Segment['first'];
    let reading: FrameReading = { kind: 'zero' };
    while (at < whole.byteLength) {
      reading = readFrame(whole, at, number);
      if (this.#torn !== undefined || reading.kind !== 'intact') break;
      if (reading.frame.sequence !== this.#nextSequence) break;
      first ??= { sequence: reading.frame.sequence, index: reading.frame.firstIndex };
      this.#accept(path, at, whole, reading.frame);
      at += reading.frame.pages * pageBytes;
    }
    // Copy, since a slice would keep the whole segment in memory.
    if (first !== undefined && this.#lastFrame !== undefined) {
      this.#lastFrame = { ...this.#lastFrame, bytes: Buffer.from(this.#lastFrame.bytes) };
    }
    this.#segments.push({ number, path, pages: whole.byteLength / pageBytes, first, usedBytes: at });
    // A frame that does not fit into the rest of a segment goes at the start of the next.
    if (first !== undefined || this.#end === undefined) this.#end = { path, at };
    if (at < whole.byteLength) this.#classifyTail(number, path, whole, at, reading);
  }

  /** The entries after the base that were read so far. Only `finish` checks that they follow it. */
  entries(): readonly Entry[] {
    const list = this.#list;
    return list === undefined ? [] : list.entries.slice(Math.max(0, this.#checkpoint.base.index + 1 - list.start));
  }

  finish({ appliedIndex, installedIndex }: KnownProgress): ScannedLog {
    const { base, durableSequence } = this.#checkpoint;
    const end = must(this.#end, 'end of the log');
    const lastIndex = this.#lastIndex();
    this.#checkBase();
    if (this.#nextSequence < durableSequence) {
      throw corrupt(end, `frame ${this.#nextSequence} is gone; all before frame ${durableSequence} were durable`);
    }
    const restartDue = installedIndex !== undefined && lastIndex < installedIndex;
    if (lastIndex < appliedIndex && !restartDue) {
      throw corrupt(end, `the log ends with entry ${lastIndex}, but entries up to ${appliedIndex} were applied`);
    }
    const commit = Math.max(this.#commit, base.index);
    const head = this.#torn?.head;
    if (head !== undefined && head.firstIndex <= Math.max(commit, restartDue ? 0 : appliedIndex)) {
      throw corrupt(end, `the frame is incomplete, but its first entry ${head.firstIndex} was committed`);
    }
    assert(commit <= lastIndex, () => `commit is ${commit}, the last entry ${lastIndex}`);
    const entries = this.entries();
    assert(entries.length === 0 || entries[0]?.index === base.index + 1, 'the first entry follows the base');
    const active = Math.max(
      0,
      this.#segments.findLastIndex((segment) => segment.first !== undefined),
    );
    const torn = this.#torn;
    return {
      entries,
      commit,
      frames: this.#frames,
      segments: this.#segments.slice(0, active + 1),
      nextSequence: this.#nextSequence,
      lastFrame: this.#lastFrame,
      torn: torn && { segment: torn.segment, path: torn.path, at: torn.at, pages: torn.pages },
    };
  }

  /** Truncates to whole pages. Only a spare segment whose creation was interrupted may have an invalid size. */
  #checkedSize(number: number, path: string, bytes: Buffer): Buffer {
    const wholeBytes = bytes.byteLength - (bytes.byteLength % pageBytes);
    const unfinished = wholeBytes !== bytes.byteLength || wholeBytes < 2 * pageBytes;
    if (unfinished && (number === this.#checkpoint.firstSegment || bytes.some((byte) => byte !== 0))) {
      throw corrupt({ path, at: bytes.byteLength }, `the file ends here, which is not a valid segment size`);
    }
    return bytes.subarray(0, wholeBytes);
  }

  #accept(path: string, at: number, bytes: Buffer, frame: Frame): void {
    const place = { path, at };
    const entries = readEntries(bytes, at, frame, this.#scratch);
    if (typeof entries === 'string') throw corrupt(place, entries);
    this.#join(place, frame, this.#scratch === undefined ? entries : entries.map(evicted));
    const { firstIndex, segment, pages } = frame;
    if (entries.length > 0) this.#frames.push({ firstIndex, segment, at, pages });
    if (frame.entryCount > 0 && frame.firstIndex <= this.#commit) {
      throw corrupt(place, `entry ${frame.firstIndex} is superseded, but commit was ${this.#commit} before`);
    }
    const lastIndex = this.#lastIndex();
    if (frame.commit > lastIndex) throw corrupt(place, `commit is ${frame.commit}, the last entry ${lastIndex}`);
    this.#commit = Math.max(this.#commit, frame.commit);
    this.#nextSequence = frame.sequence + 1;
    const end = at + frame.pages * pageBytes;
    this.#lastFrame = { path, at, bytes: bytes.subarray(at, end), entryCount: frame.entryCount };
  }

  /** Appends the frame's entries and drops any that they supersede. */
  #join(place: Place, frame: Frame, entries: readonly Entry[]): void {
    const { base } = this.#checkpoint;
    const { firstIndex, previousHash } = frame;
    const list = this.#list;
    const next = list === undefined ? base.index + 1 : list.start + list.entries.length;
    if (firstIndex > next) throw corrupt(place, `the frame begins with entry ${firstIndex}, expected at most ${next}`);
    if (entries.length === 0 && list !== undefined && firstIndex !== next) {
      throw corrupt(place, `the empty frame says that entry ${firstIndex} comes next, expected ${next}`);
    }
    if (list === undefined || firstIndex < list.start) {
      // Earlier entries were in removed segments. A later frame that begins at or below the base may still supersede
      // this one, so the link to the base is only checked at the end.
      this.#list = { start: firstIndex, hashBefore: previousHash, entries: [...entries] };
      return;
    }
    const kept = firstIndex - list.start;
    const before = kept === 0 ? list.hashBefore : must(list.entries[kept - 1], 'entry before a frame').hash;
    if (before !== previousHash) throw hashBreak(place, frame, before);
    if (entries.length === 0) return;
    list.entries.length = kept;
    for (const entry of entries) list.entries.push(entry);
  }

  #lastIndex(): number {
    const list = this.#list;
    return list === undefined ? this.#checkpoint.base.index : list.start + list.entries.length - 1;
  }

  /** Verifies the checkpoint against the hash before the first entry, or against the base entry if it still exists. */
  #checkBase(): void {
    const { base } = this.#checkpoint;
    const list = this.#list;
    if (list === undefined) return;
    const names = `the mark names term ${base.term} and prefix hash ${base.hash}`;
    const place = this.#end ?? { path: logCheckpointPath, at: 0 };
    if (list.start === base.index + 1) {
      if (list.hashBefore === base.hash) return;
      throw corrupt(place, `entry ${list.start} follows prefix hash ${list.hashBefore}, ${names}`);
    }
    const found = list.entries[base.index - list.start];
    if (found !== undefined && found.term === base.term && found.hash === base.hash) return;
    const says = found === undefined ? 'is gone' : `has term ${found.term} and prefix hash ${found.hash}`;
    throw corrupt(place, `entry ${base.index} ${says}, ${names}`);
  }

  /** Classifies the rest of a segment from `at`, where the expected frame is missing, as empty, torn or corrupt. */
  #classifyTail(number: number, path: string, bytes: Buffer, at: number, reading: FrameReading): void {
    const rest = examineRest(bytes, at, number, this.#torn === undefined ? this.#nextSequence : undefined);
    const torn = this.#torn;
    if (rest.lastPageAt === undefined && torn === undefined) return;
    if (reading.kind === 'bad' && torn === undefined && !isZeroPage(bytes, reading.at)) {
      throw corrupt({ path, at: reading.at }, `${reading.problem}${entriesOf(reading.head)}`);
    }
    const end = must(this.#end, 'end of the log');
    if (rest.intact !== undefined) {
      const missing = torn ?? (reading.kind === 'bad' ? { path, at: reading.at } : end);
      const text = `frame ${this.#nextSequence} is incomplete here, but a later frame is intact in ${path} at byte`;
      throw corrupt({ path: missing.path, at: torn?.badAt ?? missing.at }, `${text} ${rest.intact}`);
    }
    if (rest.strayAt !== undefined) {
      throw corrupt({ path, at: rest.strayAt }, `the page is neither zero nor a page of frame ${this.#nextSequence}`);
    }
    if (torn !== undefined) return;
    const pages = (must(rest.lastPageAt, 'last page of a torn frame') - at) / pageBytes + 1;
    const head = reading.kind === 'bad' ? reading.head : undefined;
    const badAt = reading.kind === 'bad' ? reading.at : at;
    this.#end = { path, at };
    this.#torn = { segment: number, path, at, pages, head, badAt };
  }
}

interface Rest {
  /** Last page that is not zero. */
  readonly lastPageAt: number | undefined;
  /** First page that is neither zero nor a correctly placed page of the expected frame. */
  readonly strayAt: number | undefined;
  /** First intact frame. */
  readonly intact: number | undefined;
}

/** @param sequence The frame whose pages are allowed here, if any. */
function examineRest(bytes: Buffer, at: number, segment: number, sequence: number | undefined): Rest {
  let lastPageAt: number | undefined;
  let strayAt: number | undefined;
  let intact: number | undefined;
  let pages: number | undefined;
  for (let pageAt = at; pageAt < bytes.byteLength; pageAt += pageBytes) {
    const found = readPage(bytes, pageAt, segment);
    if (found.kind === 'zero') continue;
    lastPageAt = pageAt;
    if (intact === undefined && readFrame(bytes, pageAt, segment).kind === 'intact') intact = pageAt;
    pages ??= found.kind === 'sound' ? found.pages : undefined;
    const own =
      found.kind === 'sound' &&
      found.sequence === sequence &&
      found.page === (pageAt - at) / pageBytes &&
      found.pages === pages;
    if (!own) strayAt ??= pageAt;
  }
  return { lastPageAt, strayAt, intact };
}

function corrupt(place: Place, problem: string): StorageError {
  return new StorageError('damaged', place.path, `the log is damaged: ${problem}`, { offset: place.at });
}

function hashBreak(place: Place, frame: Frame, expected: string): StorageError {
  const text = `the frame follows prefix hash ${frame.previousHash}, but entry ${frame.firstIndex - 1} has ${expected}`;
  return corrupt(place, text);
}

function entriesOf(head: Frame | undefined): string {
  if (head === undefined) return '';
  if (head.entryCount === 0) return ` (frame ${head.sequence}, without entries)`;
  return ` (frame ${head.sequence} with entries ${head.firstIndex} to ${head.firstIndex + head.entryCount - 1})`;
}
