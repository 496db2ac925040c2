import type { SubscriptionStream, WatchSession } from '../types.ts';
import { parseWatch } from './parse-reads.ts';

/** Passes the encoded requests of a Watch stream to its session. */
export function watchRequests(session: WatchSession): SubscriptionStream {
  return {
    receive: (bytes) => {
      const command = parseWatch(bytes);
      if (command.kind === 'create') session.create(command.request);
      else if (command.kind === 'cancel') session.cancel(command.watchId);
      else session.ack(command.watchId, command.revision);
    },
    drained: () => session.drained(),
    close: () => session.close(),
    onIdle: (listener) => session.onIdle(listener),
    get idle() {
      return session.idle;
    },
  };
}
