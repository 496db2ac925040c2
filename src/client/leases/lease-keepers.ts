import { setMaxListeners } from 'node:events';
import { must } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { checkArguments } from '../arguments.ts';
import type { ClientDefaults } from '../client-defaults.ts';
import type { KeepAliveOptions } from '../client-options.ts';
import type { MemberPool } from '../connection/member-pool.ts';
import { methods } from '../connection/methods.ts';
import type { StreamLanes } from '../connection/stream-lanes.ts';
import { LeaseKeeper } from './lease-keeper.ts';

/** @internal */
export interface LeaseKeepersOptions {
  readonly pool: MemberPool;
  /** One per address. */
  readonly routes: readonly StreamLanes[];
  readonly clock: Clock;
  readonly random: Random;
  readonly defaults: ClientDefaults;
  /** The cluster that further leases belong to. */
  readonly clusterId: () => string;
}

/**
 * The open keepers of one client.
 * @internal
 */
export class LeaseKeepers {
  readonly #options: LeaseKeepersOptions;
  readonly #open = new Set<LeaseKeeper>();

  constructor(options: LeaseKeepersOptions) {
    this.#options = options;
  }

  /** As RollcallClient.keepAlive. */
  open(options: KeepAliveOptions): LeaseKeeper {
    checkArguments.keepAlive('', options);
    const { routes, defaults, ...shared } = this.#options;
    const { leaseIds = [], signal, ...listener } = options;
    const keeper = new LeaseKeeper({
      ...listener,
      ...shared,
      warn: defaults.warn,
      openStream: ({ address }) =>
        must(
          routes.find((route) => route.address === address),
          'route to a member',
        ).open(methods.keepAlive),
      onClosed: (closed) => {
        this.#open.delete(closed);
        signal?.removeEventListener('abort', close);
      },
    });
    const close = (): void => keeper.close();
    this.#open.add(keeper);
    if (signal !== undefined) setMaxListeners(0, signal);
    signal?.addEventListener('abort', close);
    try {
      for (const leaseId of leaseIds) keeper.add(leaseId);
      if (signal?.aborted === true) keeper.close();
    } catch (error) {
      keeper.close();
      throw error;
    }
    return keeper;
  }

  close(): void {
    for (const keeper of this.#open) keeper.close();
  }
}
