import type { MessagePort } from 'node:worker_threads';
import type { Endpoint } from '../../core/replica/consensus/thread-link.ts';

/** Wraps a MessagePort as an Endpoint. */
export function portEndpoint(port: MessagePort, close: () => void): Endpoint {
  return {
    post: (message, transfer) => port.postMessage(message, transfer && [...transfer]),
    onMessage: (listener) => {
      port.on('message', listener);
    },
    close,
  };
}
