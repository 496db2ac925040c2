import { hostname } from 'node:os';
import type { Clock } from '../base/clock.ts';
import type { RollcallClient } from '../client/client.ts';
import type { IdentityPaths } from '../client/mutual-tls/identity-files.ts';
import { identityPathsIn } from '../identity-keeper/identity-directory.ts';
import { IdentityKeeper } from '../identity-keeper/identity-keeper.ts';
import type { GatewayConfig } from './config.ts';

/** Empty paths: the gateway has no identity in its configuration. */
export function identityPathsOf({ identity }: GatewayConfig): IdentityPaths {
  return identity.directory === '' ? identity : identityPathsIn(identity.directory);
}

/** Undefined unless the gateway obtains its certificate itself. */
export function keeperOf(
  config: GatewayConfig,
  client: RollcallClient,
  clock: Clock,
  warn: (message: string) => void,
): IdentityKeeper | undefined {
  const { directory, service: name } = config.identity;
  if (directory === '') return undefined;
  const [service = '', namespace = 'default'] = name.split('/').reverse();
  const program = `${hostname()}, process ${process.pid}`;
  return new IdentityKeeper({
    orders: client.access.identities,
    clock,
    name: { namespace, service },
    program,
    directory,
    // With `helm --wait`, the chart sets the gateway's role only once the gateway is ready.
    mayStartDenied: true,
    notice: () => undefined,
    warn,
  });
}
