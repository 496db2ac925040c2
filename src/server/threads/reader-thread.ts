// Reading a record from LevelDB takes as long as loading it into the state, so two threads do both in parallel.
import { on } from 'node:events';
import { availableParallelism } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { unpackRecords } from '../../core/storage/state/cache-blocks.ts';
import type { ThreadReader } from '../../core/storage/state/level-state-store.ts';
import type { PackedRecordSink } from '../../core/storage/state/state-store.ts';
import type { FromReader, ToReader } from './reader-worker.ts';
import { startReaderWorker } from './worker-start.ts';

/** A full member with a smaller budget has no memory for another thread. */
const budgetBytesMin = 1024 * 1024 * 1024;

/** Returns undefined if there is only one core, or the memory budget is small. */
export function threadReader(budgetBytes: number = Infinity): ThreadReader | undefined {
  return availableParallelism() > 1 && budgetBytes >= budgetBytesMin ? readInThread : undefined;
}

async function readInThread(path: string, add: PackedRecordSink): Promise<void> {
  const worker = startReaderWorker(path);
  const ended = new Promise((resolve) => worker.on('error', () => undefined).once('exit', resolve));
  try {
    for await (const [message] of on(worker, 'message', { close: ['exit'] }) as AsyncIterable<[FromReader]>) {
      if (message === 'end') return;
      // Yield, since Node starves the event loop while messages keep arriving.
      await nextTurn();
      const memory = message.buffer as ArrayBuffer;
      unpackRecords(Buffer.from(memory, 0, message.length), add);
      worker.postMessage(memory satisfies ToReader, [memory]);
    }
    throw new Error('the reader thread exited before the last record');
  } finally {
    // Not `terminate`: the thread must close LevelDB.
    worker.postMessage('stop' satisfies ToReader, []);
    await ended;
  }
}
