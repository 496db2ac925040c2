// The thread that reads LevelDB at a start. reader-thread.ts starts it.
import { once } from 'node:events';
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { LevelStateStore } from '../../core/storage/state/level-state-store.ts';

/** To the owner: the records of a block, or 'end' after the last one. */
export type FromReader = Uint8Array | 'end';
/** To the thread: the memory of a block that is loaded, or 'stop'. */
export type ToReader = ArrayBuffer | 'stop';

/** Blocks that the owner has yet to load. They bound the memory if the owner is the slower one. */
const blocksAheadMax = 8;

const owner = must(parentPort, 'owner of the reading thread');
const returned: ArrayBuffer[] = [];
let blocksAhead = 0;
let isStopped = false;

async function send(records: Buffer): Promise<void> {
  if (blocksAhead === blocksAheadMax && !isStopped) await once(owner, 'message');
  let memory = returned.pop();
  // Allocate extra space, since a block ends with a record of any size.
  if (memory === undefined || memory.byteLength < records.length) memory = new ArrayBuffer(records.length + 65_536);
  const copy = new Uint8Array(memory, 0, records.length);
  copy.set(records);
  blocksAhead += 1;
  owner.postMessage(copy satisfies FromReader, [memory]);
}

async function read(path: string): Promise<void> {
  const store = await LevelStateStore.open(path, new SystemClock());
  try {
    for await (const records of store.readPacked()) {
      if (isStopped) return;
      await send(records);
    }
    owner.postMessage('end' satisfies FromReader);
  } finally {
    await store.close();
  }
}

owner.on('message', (message: ToReader) => {
  if (message === 'stop') {
    isStopped = true;
    return;
  }
  blocksAhead -= 1;
  returned.push(message);
});
// A failure ends the thread, which notifies the owner.
void read(workerData as string).then(() => owner.close());
