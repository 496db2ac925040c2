// The entry point of `rollcall/grpc`.
import type { experimental } from '@grpc/grpc-js';
import { SystemClock } from '../base/system-clock.ts';
import { checkArguments } from './arguments.ts';
import type { RollcallClient } from './client.ts';
import { ClientError } from './client-error.ts';
import { authorityOf, ChannelResolver, type ResolverArguments } from './grpc-js/channel-resolver.ts';
import { ChooserConfig, chooserName, ChoosingBalancer } from './grpc-js/choosing-balancer.ts';
import { FollowedServices } from './grpc-js/followed-services.ts';
import { checkGrpc, type Grpc, type GrpcModule } from './grpc-js/grpc-module.ts';
import { GuardConfig, GuardedBalancer, guardName } from './grpc-js/guarded-balancer.ts';
import type { RegisterOptions } from './grpc-js/register-options.ts';
import { warnOfUnknownFields } from './grpc-js/secure-subchannel.ts';

export type { GrpcModule } from './grpc-js/grpc-module.ts';
export type { RegisterOptions } from './grpc-js/register-options.ts';
export { reportLoad, type ServerLoad } from './grpc-js/load-trailer.ts';

/**
 * Makes `rollcall:///SERVICE` and `rollcall://NAMESPACE/SERVICE` targets for the clients of your program: calls go to
 * the instances that can be called now. Later channels use the last registration.
 *
 * @param grpc The module that your clients use, versions 1.10 to 1.14: `import * as grpc from '@grpc/grpc-js'`.
 * @throws ClientError INVALID_FIELD for another module or version.
 */
export function register(grpc: GrpcModule, client: RollcallClient, options: RegisterOptions = {}): void {
  const module = checkGrpc(grpc);
  if (typeof client?.resolver !== 'function') throw ClientError.invalidField('client', 'must be a RollcallClient');
  const { keyFrom, ...others } = options;
  checkArguments.resolver('', others);
  if (keyFrom !== undefined && !(typeof keyFrom === 'string' && /^[\w.-]+$/.test(keyFrom))) {
    throw ClientError.invalidField('keyFrom', 'must be a metadata key, such as "user-id"');
  }
  const { policy, slowStartMs, zone } = others;
  const hasChooser = [keyFrom, policy, slowStartMs, zone].some((given) => given !== undefined);
  const services = new FollowedServices(client, options, new SystemClock());
  registerBalancers(module);
  const warn = client.identityWarner;
  if (warn !== undefined) warnOfUnknownFields(module, warn);
  module.experimental.registerResolver(
    'rollcall',
    class extends ChannelResolver {
      static getDefaultAuthority = authorityOf;

      constructor(...given: ResolverArguments) {
        super({ services, hasChooser }, ...given);
      }
    },
  );
}

function registerBalancers(grpc: Grpc): void {
  type Given = readonly [helper: experimental.ChannelControlHelper, ...rest: unknown[]];
  const guard = class extends GuardedBalancer {
    constructor(...given: Given) {
      super(grpc, ...given);
    }
  };
  const chooser = class extends ChoosingBalancer {
    constructor(...given: Given) {
      super(grpc, ...given);
    }
  };
  grpc.experimental.registerLoadBalancerType(guardName, guard, GuardConfig);
  grpc.experimental.registerLoadBalancerType(chooserName, chooser, ChooserConfig);
}
