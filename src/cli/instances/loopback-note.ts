import { isLoopback } from '../../base/net/loopback.ts';
import { hostOf } from '../../client/connection/addresses.ts';
import type { InstanceInput } from '../../client/types.ts';
import type { CliContext } from '../context.ts';

/** After a login, a command that was meant for `rollcall dev` would put a laptop's instance into a shared cluster. */
export function noteLoopback({ login, output, servers }: CliContext, { endpoints }: InstanceInput): void {
  const local = endpoints.find(({ address }) => isLoopback(address));
  if (local === undefined || servers.some((server) => isLoopback(hostOf(server)))) return;
  const cluster = `${login === undefined ? 'the cluster' : `the context ${login.name}`} at ${servers.join(',')}`;
  output.message(
    `warning: this registers ${local.address} in ${cluster}, whose callers on other machines cannot reach it; ` +
      'for a member on this machine, add --server 127.0.0.1:7400',
  );
}
