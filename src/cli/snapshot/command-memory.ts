import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { SystemClock } from '../../base/system-clock.ts';
import { containerLimit, type ReadText } from '../../server/memory/container-limit.ts';
import { HeapLimiter } from '../../server/memory/heap-limiter.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { formatBytes } from '../../base/text/quantities.ts';

// These commands may run in a member's container. At the memory limit, Kubernetes kills all processes in it.

const mib = 1024 * 1024;
/** Streaming a backup adds up to 27 MiB to the memory of the started program. The rest is a margin for the member. */
const streamingBytes = 32 * mib;
const garbageBytesMax = 4 * mib;

/** @throws CliError if the container has too little free memory to stream a backup. */
export function checkFreeMemory(read: ReadText = readText): void {
  // A new process can use only the memory that is still free in its cgroup.
  const freeBytes = containerLimit((path) => {
    const isLimit = /\/memory\.(?:max|limit_in_bytes)$/.test(path);
    const limit = isLimit ? Number(read(path)) : 0;
    return limit > 0 ? String(Math.max(1, limit - usedBytes(posix.dirname(path), read))) : read(path);
  });
  if (freeBytes >= streamingBytes) return;
  throw new CliError(
    exitCodes.other,
    `this container has ${formatBytes(freeBytes)} of free memory, and the command needs ${formatBytes(streamingBytes)}`,
    'run it on another machine or in another container, or use scheduled backups: see docs/operating/backup.md',
  );
}

/** Yields the chunks and forces garbage collection. V8 alone would let 64 MiB of buffers accumulate. */
export async function* withoutGarbage(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
  const limiter = new HeapLimiter(new SystemClock(), garbageBytesMax);
  let bytes = 0;
  for await (const chunk of chunks) {
    yield chunk;
    bytes += chunk.length;
    if (bytes < mib) continue;
    bytes = 0;
    limiter.check();
  }
}

/** Leaves out the caches that the kernel can reclaim. */
function usedBytes(folder: string, read: ReadText): number {
  const current = read(`${folder}/memory.current`);
  const caches =
    current === '' ? /^total_(?:in)?active_file (\d+)$/gm : /^(?:(?:in)?active_file|slab_reclaimable) (\d+)$/gm;
  const cached = [...read(`${folder}/memory.stat`).matchAll(caches)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  return Number(current || read(`${folder}/memory.usage_in_bytes`)) - cached;
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
