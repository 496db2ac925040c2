import type { Clock, Timer } from '../../base/clock.ts';
import { StorageError } from '../../domain/errors.ts';

/** Rejects if `work` takes longer than `ms`. The work itself continues. The message names the whole grace period. */
export async function within(clock: Clock, ms: number, graceMs: number, work: Promise<void>): Promise<void> {
  let timer: Timer | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = clock.setTimer(ms, () => reject(new StorageError('io', 'disk', `does not answer within ${graceMs} ms`)));
  });
  try {
    await Promise.race([work, late]);
  } finally {
    timer?.cancel();
  }
}
