import { once } from 'node:events';
import { connect } from 'node:net';
import { sleep } from '../../fixtures/waiting.ts';

/** The limit of every wait for a condition. It ends a failing scenario, and is no promise of the product. */
export const waitTimeoutMs = 60_000;

/** Repeats `check` until it does not throw. Pauses grow, so that a wrong caller has few chances of a lucky sample. */
export async function eventually<T>(
  check: () => T | Promise<T>,
  timeoutMs: number = waitTimeoutMs,
  pauseMsMax: number = 5_000,
): Promise<T> {
  const deadlineMs = performance.now() + timeoutMs;
  for (let pauseMs = 100; ; pauseMs = Math.min(pauseMs * 1.6, pauseMsMax)) {
    const isLast = performance.now() >= deadlineMs;
    try {
      return await check();
    } catch (error) {
      if (isLast) throw error;
    }
    await sleep(Math.max(0, Math.min(pauseMs, deadlineMs - performance.now())));
  }
}

export function listening(port: number): Promise<void> {
  return eventually(async () => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
  });
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
