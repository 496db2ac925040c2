import type * as Undici from 'undici';
import type { Clock } from '../../base/clock.ts';
import { forgivingAgent } from '../resolve/forgiving-socket.ts';
import type { MutualTls } from './mutual-tls.ts';

type UndiciParts = Pick<typeof Undici, 'Agent' | 'buildConnector'>;

/**
 * The HTTP/1.1 connection pools for mutual TLS, one for each MutualTls.
 * @internal
 */
export class MutualAgents {
  readonly #undici: UndiciParts;
  readonly #clock: Clock;
  readonly #options: Undici.Agent.Options;
  readonly #onConnect: () => void;
  readonly #agents = new Map<MutualTls, Undici.Agent>();

  constructor(
    undici: UndiciParts,
    clock: Clock,
    options: Undici.Agent.Options = {},
    onConnect = (): void => undefined,
  ) {
    this.#undici = undici;
    this.#clock = clock;
    this.#options = options;
    this.#onConnect = onConnect;
  }

  /** Uses TLS whatever the scheme of the origin is. */
  dispatch(tls: MutualTls, ...[options, handler]: Parameters<Undici.Agent['dispatch']>): boolean {
    const agent = this.#agents.get(tls) ?? this.#open(tls);
    const { hostname, port, protocol } = new URL(String(options.origin));
    const origin = `https://${hostname}:${port || (protocol === 'http:' ? 80 : 443)}`;
    const secured = { ...options, origin, servername: tls.options.servername } as Undici.Dispatcher.DispatchOptions;
    const hasCapacity = agent.dispatch(secured, handler);
    // The call had picked its instance before the change.
    if (tls.retired.aborted) this.#close(tls);
    return hasCapacity;
  }

  /** Aborts the calls in flight. */
  destroy(): void {
    for (const agent of this.#agents.values()) void agent.destroy();
    this.#agents.clear();
  }

  #open(tls: MutualTls): Undici.Agent {
    const { Agent, buildConnector } = this.#undici;
    const connector: typeof buildConnector = (options) =>
      buildConnector({ ...options, ...tls.options, maxCachedSessions: 0 } as typeof options);
    const agent = forgivingAgent({ Agent, buildConnector: connector }, this.#clock, this.#options);
    this.#agents.set(tls, agent.on('connect', this.#onConnect));
    if (!tls.retired.aborted) tls.retired.addEventListener('abort', () => this.#close(tls));
    return agent;
  }

  /** Lets calls in flight finish. */
  #close(tls: MutualTls): void {
    void this.#agents.get(tls)?.close();
    this.#agents.delete(tls);
  }
}
