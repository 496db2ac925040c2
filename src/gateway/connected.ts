import type { ClientRequest } from 'node:http';
import { retryBounds } from '../base/balance/retries.ts';
import type { Clock } from '../base/clock.ts';
import { forgive } from '../client/resolve/forgiving-socket.ts';

/** Calls `begin` once the request's socket is connected. Fails the request on a connect timeout. */
export function whenConnected(upstream: ClientRequest, clock: Clock, begin: () => void): void {
  upstream.once('socket', (socket) => {
    forgive(socket, clock);
    if (!socket.connecting) {
      begin();
      return;
    }
    const { connectMsMax } = retryBounds;
    const timer = clock.setTimer(connectMsMax, () => upstream.destroy(new Error('no connection in time')));
    socket.once('connect', () => {
      timer.cancel();
      begin();
    });
    socket.once('close', () => timer.cancel());
  });
}
