import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../base/clock.ts';
import { type Page, textType } from '../../daemon/http/routes.ts';
import { agentHeaders } from '../../frontends/consul/agent-protocol.ts';

const stopping: Page = {
  status: 500,
  contentType: textType,
  body: 'this member is stopping',
  headers: { [agentHeaders.reason]: 'NOT_SERVING' },
};

/** Sends agents to other members before this one stops, since they cannot repeat a write with an unknown outcome. */
export class AgentDrain {
  #writes = 0;
  #onDrained: (() => void) | undefined;

  async serve(request: Pick<IncomingMessage, 'headers' | 'method'>, respond: () => Promise<Page>): Promise<Page> {
    // Other callers have no failover, and are served for as long as possible.
    if (request.headers[agentHeaders.node] === undefined) return respond();
    if (this.#onDrained !== undefined) return stopping;
    if (request.method === 'GET') return respond();
    this.#writes += 1;
    return respond().finally(() => {
      this.#writes -= 1;
      if (this.#writes === 0) this.#onDrained?.();
    });
  }

  /** Rejects further requests of agents. Resolves when their writes have ended, or after `graceMs`. */
  drain(clock: Clock, graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = clock.setTimer(graceMs, resolve);
      this.#onDrained = (): void => {
        timer.cancel();
        resolve();
      };
      if (this.#writes === 0) this.#onDrained();
    });
  }
}
