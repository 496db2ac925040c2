import type { Clock, Timer } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { AdminOperations } from './membership/admin-operations.ts';

/** Transfers leadership to another member. Resolves when that leads, or after `msMax`. */
export async function handOver(
  orders: Pick<AdminOperations, 'transferLeadership'>,
  clock: Clock,
  msMax: number,
): Promise<void> {
  let timer: Timer | undefined;
  const late = new Promise<void>((resolve) => {
    timer = clock.setTimer(msMax, resolve);
  });
  try {
    await Promise.race([late, orders.transferLeadership('')]);
  } catch (error) {
    // There is no other member, or none took over in time. An election will follow.
    if (!(error instanceof RollcallError)) throw error;
  } finally {
    timer?.cancel();
  }
}
