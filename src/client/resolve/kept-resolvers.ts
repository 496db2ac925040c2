import type { Clock } from '../../base/clock.ts';
import { ClientError } from '../client-error.ts';
import { methods } from '../connection/methods.ts';
import { clientLimits } from '../limits.ts';
import type { FetchOptions, ResolverOptions } from './resolver-types.ts';
import type { ServiceResolver } from './service-resolver.ts';

type Waiter = (failure: unknown) => void;

interface ResolverSource {
  resolver(service: string, options: ResolverOptions): ServiceResolver;
}

/** Opens the resolvers of `client.fetch`, by "service" or "namespace/service". */
export function httpResolversOf(client: ResolverSource): (name: string) => ServiceResolver {
  return (name) => {
    const slash = name.indexOf('/');
    const namespace = slash === -1 ? undefined : name.slice(0, slash);
    return client.resolver(name.slice(slash + 1), { namespace, prefer: ['http', 'https'] });
  };
}

/** An LRU cache of resolvers, keyed by service name or gateway query. */
export class KeptResolvers {
  readonly #open: (key: string) => ServiceResolver;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** Least recently used first. */
  readonly #resolvers = new Map<string, ServiceResolver>();
  readonly #waiters = new Map<ServiceResolver, Set<Waiter>>();

  /** @param timeoutMs How long the first call may wait for the instances. */
  constructor(open: (key: string) => ServiceResolver, clock: Clock, timeoutMs: number) {
    this.#open = open;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  async fetch(service: string, path: string, options: FetchOptions): Promise<Response> {
    return (await this.at(service, options.signal ?? undefined)).fetch(path, options);
  }

  /** Resolves once the instances are known. Rejects with ClientError if they cannot be. */
  async at(key: string, signal?: AbortSignal): Promise<ServiceResolver> {
    const resolver = this.#resolvers.get(key) ?? this.#open(key);
    this.#resolvers.delete(key);
    this.#resolvers.set(key, resolver);
    const [oldest] = this.#resolvers;
    if (oldest !== undefined && this.#resolvers.size > clientLimits.keptResolversMax) this.#drop(...oldest);
    if (resolver.ageMs !== undefined) return resolver;
    const span = resolver.spans?.continued(methods.follow.slice(1));
    span?.set({ 'rollcall.service': resolver.service });
    try {
      await this.#known(resolver, signal);
      span?.end();
    } catch (error) {
      span?.end(error instanceof ClientError ? error.reason : 'CANCELLED');
      // The request is invalid and can never succeed.
      if (error instanceof ClientError && error.reason === 'INVALID_FIELD') this.#drop(key, resolver);
      throw error;
    }
    return resolver;
  }

  #drop(key: string, resolver: ServiceResolver): void {
    resolver.close();
    if (this.#resolvers.get(key) === resolver) this.#resolvers.delete(key);
  }

  #known(resolver: ServiceResolver, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const waiters = this.#waitersOf(resolver);
      const end: Waiter = (failure) => {
        timer.cancel();
        signal?.removeEventListener('abort', abort);
        waiters.delete(end);
        if (failure === undefined) resolve();
        else reject(failure);
      };
      const late = `the registry did not return the instances of ${resolver.service} within ${this.#timeoutMs} ms`;
      const timer = this.#clock.setTimer(this.#timeoutMs, () =>
        end(new ClientError('DEADLINE_EXCEEDED', 'TIMEOUT', late)),
      );
      const abort = (): void => end(signal?.reason);
      waiters.add(end);
      signal?.addEventListener('abort', abort);
      if (signal?.aborted === true) abort();
    });
  }

  /** `known` stays pending throughout an outage, and would keep each call that has awaited it. */
  #waitersOf(resolver: ServiceResolver): Set<Waiter> {
    const known = this.#waiters.get(resolver);
    if (known !== undefined) return known;
    const waiters = new Set<Waiter>();
    this.#waiters.set(resolver, waiters);
    const endAll: Waiter = (failure) => {
      this.#waiters.delete(resolver);
      for (const end of waiters) end(failure);
    };
    resolver.known().then(endAll, endAll);
    return waiters;
  }
}
