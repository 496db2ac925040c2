import type { experimental } from '@grpc/grpc-js';
import type * as grpcJs from '@grpc/grpc-js';
import { ClientError } from '../client-error.ts';

/** The program's own grpc-js: another copy does not know the resolver. Only its types are imported here. */
export type Grpc = typeof grpcJs;

/** The module passed to `register`. Loosely typed, because types differ between versions. */
export interface GrpcModule {
  readonly experimental: object;
}

/** The function arities in grpc-js 1.10 and 1.11, 1.12, 1.13, and 1.14. */
const testedArguments: ReadonlySet<string> = new Set(['2,3,3', '3,4,3', '1,3,3', '1,4,4']);

const advice = 'install a version from 1.10 to 1.14, such as `npm install @grpc/grpc-js@1.14`';

/** @throws ClientError unless it is grpc-js with an interface that Rollcall was tested with. */
export function checkGrpc(given: unknown): Grpc {
  const grpc = given as Partial<Grpc> | null | undefined;
  if (typeof grpc?.experimental !== 'object' || typeof grpc.makeGenericClientConstructor !== 'function') {
    const example = "`import * as grpc from '@grpc/grpc-js'`, then `register(grpc, client)`";
    throw ClientError.invalidField('grpc', `is not the module @grpc/grpc-js; write ${example}`);
  }
  if (!isTested(grpc.experimental)) {
    throw ClientError.invalidField(
      'grpc',
      `is a version of @grpc/grpc-js that Rollcall was not tested with; ${advice}`,
    );
  }
  return grpc as Grpc;
}

/** Unwraps the endpoint list passed to a balancer. Errors never reach this function's callers. */
export function endpointsOf(
  result: experimental.StatusOr<experimental.Endpoint[]> | readonly experimental.Endpoint[],
): readonly experimental.Endpoint[] {
  if (!('ok' in result)) return result;
  return result.ok ? result.value : [];
}

/** Balancer constructor arguments, from `register` and grpc-js. Versions before 1.13 pass extra ones. */
export type BalancerArguments = readonly [grpc: Grpc, helper: experimental.ChannelControlHelper, ...rest: unknown[]];

/** The module does not expose its version, so infer it from the arity of these functions. */
function isTested({ ChildLoadBalancerHandler, LeafLoadBalancer }: Partial<Grpc['experimental']>): boolean {
  const update: unknown = ChildLoadBalancerHandler?.prototype['updateAddressList'];
  const functions = [ChildLoadBalancerHandler, LeafLoadBalancer, update] as readonly ({ length: number } | undefined)[];
  return testedArguments.has(functions.map((each) => each?.length).join());
}
