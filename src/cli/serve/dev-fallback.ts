// `rollcall dev --fallback`: services that are not registered here resolve to a shared cluster.
import { RollcallClient } from '../../client/client.ts';
import { channelWith } from '../../client/connection/grpc-channel.ts';
import { policyTableLimits } from '../../core/state-machine/tables/policy-table.ts';
import type { SharedCluster } from '../../server/run-options.ts';
import { existingLogin } from '../access/chosen-cluster.ts';
import { keepRenewed } from '../access/login-renewal.ts';
import { firstContact } from '../cluster/remote-command.ts';
import type { CliContext } from '../context.ts';

/** The name of the remote, whatever the context is called: the names of contexts are not valid in DNS. */
const remoteName = 'shared';
const reason = 'rollcall dev --fallback';

export class DevFallback {
  readonly cluster: SharedCluster;
  readonly #namespaces: ReadonlySet<string>;
  readonly #stopRenewing: (() => void) | undefined;

  /** @throws CliError if there is no such login, or it has expired. */
  static async of(
    name: string,
    { io, namespace, namespaceGiven, output, timeoutMs }: CliContext,
  ): Promise<DevFallback> {
    const login = existingLogin(io.environment, name);
    const servers = login.servers.slice(0, policyTableLimits.serversMax);
    const cluster = { servers, tls: login.tls, tokenFile: login.tokenLink ?? login.tokenFile };
    const namespaces = ['default', login.namespace ?? 'default', ...(namespaceGiven ? [namespace] : [])];
    return new DevFallback(cluster, new Set(namespaces), (await keepRenewed(login, timeoutMs, output))?.stop);
  }

  private constructor(cluster: SharedCluster, namespaces: ReadonlySet<string>, stopRenewing: (() => void) | undefined) {
    this.cluster = cluster;
    this.#namespaces = namespaces;
    this.#stopRenewing = stopRenewing;
  }

  /** What falls back, and where to. */
  get text(): string {
    return `${this.cluster.servers.join(',')}, for the namespace ${[...this.#namespaces].join(' and ')}`;
  }

  /** Stores the remote and the fallbacks in the member. Resolves with why the cluster cannot be read; '' if it can. */
  async start(member: string): Promise<string> {
    // The credentials in the environment are those of another cluster.
    const connect = (): ReturnType<typeof channelWith> => channelWith(member, undefined, undefined);
    const client = new RollcallClient({ servers: [member], namespace: 'default', connect });
    try {
      await client.setRemote(remoteName, { servers: this.cluster.servers }, { reason });
      for (const namespace of this.#namespaces) {
        await client.setPolicy('*', { namespace, fallback: { clusters: [remoteName] }, reason });
      }
      return (await firstContact(client, remoteName))?.problem ?? '';
    } finally {
      client.close();
    }
  }

  stop(): void {
    this.#stopRenewing?.();
  }
}
