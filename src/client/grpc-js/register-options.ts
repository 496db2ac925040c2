import type { ResolverOptions } from '../resolve/resolver-types.ts';

/**
 * As for `client.resolver`. With `policy`, `zone`, `slowStartMs` or `keyFrom`, or if weights differ, Rollcall chooses
 * the instance for each call. Otherwise `round_robin` of grpc-js does, which avoids instances that are slow or fail most
 * calls.
 */
export interface RegisterOptions extends Omit<ResolverOptions, 'namespace' | 'onChange' | 'onFailed' | 'signal'> {
  /** Calls with the same value of this metadata go to the same instance: `policy` is then `consistent-hash`. */
  readonly keyFrom?: string | undefined;
}
