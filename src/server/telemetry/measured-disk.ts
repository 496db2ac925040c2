import { thresholds } from '../../domain/problems/thresholds.ts';
import type { Incidents } from '../../registry/problems/incidents.ts';
import type { Clock } from '../../base/clock.ts';
import { diskWith } from '../../core/storage/disk/disk-with.ts';
import type { Disk, DiskFile } from '../../core/storage/disk/disk.ts';
import type { Logger } from '../../daemon/telemetry/logger.ts';
import type { MemberMetrics } from './metrics.ts';

/** Called after each durable write. */
export type OnDiskWrite = (path: string, bytes: number, ms: number) => void;

export interface DiskWriteOptions {
  readonly metrics: MemberMetrics;
  readonly logger: Logger;
  readonly incidents?: Incidents;
  /** Durable writes that take longer are logged. */
  readonly slowMs: number;
}

/** Counts and times durable writes, and logs the slow ones. */
export function diskWriteRecorder({ incidents, metrics, logger, slowMs }: DiskWriteOptions): OnDiskWrite {
  return (path, bytes, ms) => {
    const file = path.startsWith('log/') ? 'log' : 'other';
    metrics.diskWrites.inc({ file });
    metrics.diskWrittenBytes.inc({ file }, bytes);
    metrics.diskWriteSeconds.observe({ file }, ms / 1_000);
    if (ms > thresholds.slowWriteMs)
      incidents?.note('disk-slow', 'writes to the disk are slow', `one took ${Math.round(ms)} ms`);
    if (ms > slowMs) logger.warn({ file: path, bytes, ms: Math.round(ms) }, 'a slow write to the disk');
  };
}

/** Wraps a disk to report each durable write to an open file (log frames, hard state). */
export function measuredDisk(disk: Disk, clock: Clock, onWrite: OnDiskWrite): Disk {
  return diskWith(disk, { open: async (path) => measuredFile(await disk.open(path), clock, onWrite) });
}

function measuredFile(inner: DiskFile, clock: Clock, onWrite: OnDiskWrite): DiskFile {
  return {
    path: inner.path,
    sizeBytes: inner.sizeBytes,
    read: (offset, length) => inner.read(offset, length),
    close: () => inner.close(),
    writeDurably: async (offset, bytes) => {
      const startedMs = clock.monotonicMs();
      await inner.writeDurably(offset, bytes);
      onWrite(inner.path, bytes.length, clock.monotonicMs() - startedMs);
    },
  };
}
