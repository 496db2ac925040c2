import { once } from 'node:events';
import { connect } from 'node:net';
import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../client/connection/backoff.ts';
import { SyncError } from '../../connector.ts';

const probeMs = 2_000;
const rejectionsMax = 3;

/**
 * An engine that restarts with `live-restore` makes a new socket, and a container keeps the old one mounted. Only a
 * restart of the container mends that, so this rejects if nothing listens. Resolves when the signal is aborted.
 */
export async function failOnDeadSocket(path: string, clock: Clock, signal: AbortSignal): Promise<void> {
  for (let rejections = 0; !signal.aborted; await pause(clock, probeMs, signal)) {
    const socket = connect(path);
    const isRejected = await once(socket, 'connect').then(
      () => false,
      (error: NodeJS.ErrnoException) => error.code === 'ECONNREFUSED',
    );
    socket.destroy();
    rejections = isRejected ? rejections + 1 : 0;
    if (rejections === rejectionsMax) throw new SyncError(`Docker no longer listens on ${path}`);
  }
}
