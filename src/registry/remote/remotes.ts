import { X509Certificate } from 'node:crypto';
import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessRejected } from '../routing/cluster-view.ts';
import type { RemoteReport, RemoteRequest, RemoteService, RemoteSource } from '../routing/remote-types.ts';
import type { Clock } from '../../base/clock.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { pemParts } from '../../base/text/pem.ts';
import type { Quotas } from '../../domain/limits/shared-quota.ts';
import { hostOf } from '../../client/connection/addresses.ts';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import type { Replica } from '../../core/replica/types.ts';
import {
  allServices,
  policiesOf,
  policyTableName,
  type RemotePolicy,
} from '../../core/state-machine/tables/policy-table.ts';
import { remoteLimits } from './limits.ts';
import { type ClusterHost, RemoteCluster } from './remote-cluster.ts';
import type { RemoteChannel } from './remote-connection.ts';

/** The cluster behind a developer's member, with the developer's credentials. */
export interface SharedCluster {
  /** Only these get the credentials: anybody who reaches such a member can change its remotes. */
  readonly servers: readonly string[];
  readonly tls: ClientTls | undefined;
  readonly tokenFile: string | undefined;
}

export interface RemotesOptions {
  readonly replica: Pick<Replica, 'clusterId' | 'onApplied' | 'onReplaced' | 'state'>;
  readonly clock: Clock;
  /** Has a file NAME.token for each cluster that requires one; '': there are none. */
  readonly tokenDirectory: string;
  readonly sharedCluster?: SharedCluster | undefined;
  readonly quotas: () => Quotas;
  /** See ClusterHost. */
  readonly onContact?: ((cluster: string, problem: string) => void) | undefined;
}

interface Known {
  readonly record: RemotePolicy;
  readonly revision: number;
  readonly cluster: RemoteCluster;
}

const corruptCa = 'its CA certificate is corrupt; repeat `rollcall remote add` with a valid --remote-ca';

/** The remote clusters configured in the replicated state. */
export class Remotes implements RemoteSource {
  readonly #options: RemotesOptions;
  readonly #known = new Map<string, Known>();
  /** Pinned watches: a fallback needs the remote instances before a partition or a local outage. */
  #standing: (() => void)[] = [];
  #revision = 0;
  #isStopped = false;

  constructor(options: RemotesOptions) {
    this.#options = options;
    const { replica } = options;
    replica.onReplaced(() => this.#update());
    replica.onApplied(() => {
      if (replica.state.table(policyTableName).lastChangedAt !== this.#revision) this.#update();
    });
  }

  get isOverlay(): boolean {
    return this.#options.sharedCluster !== undefined;
  }

  read(cluster: string, name: RemoteRequest): RemoteService | undefined {
    const known = this.#known.get(cluster);
    return known && { ...known.cluster.read(name), gateway: known.record.gateway };
  }

  listen(cluster: string, name: RemoteRequest, listener: () => void): () => void {
    return this.#known.get(cluster)?.cluster.listen(name, listener) ?? (() => undefined);
  }

  reports(): RemoteReport[] {
    return [...this.#known].map(([name, { cluster, record }]) => {
      const dates = pemParts(record.ca).map(expiryOf);
      const ends = dates.filter((ms) => !Number.isNaN(ms));
      const report = cluster.report();
      const problem = ends.length < dates.length ? corruptCa : report.problem;
      const caExpiresMs = ends.length === 0 ? 0 : Math.max(1, ...ends);
      return { name, servers: record.servers, gateway: record.gateway, caExpiresMs, ...report, problem };
    });
  }

  stop(): void {
    this.#isStopped = true;
    for (const { cluster } of this.#known.values()) cluster.close();
  }

  #update(): void {
    const { clock, replica } = this.#options;
    if (this.#isStopped) return;
    const table = replica.state.table(policyTableName);
    this.#revision = table.lastChangedAt;
    const before = new Map(this.#known);
    this.#known.clear();
    for (const { policy: record, revision, service: name } of policiesOf(table, 'remote')) {
      const line = {
        clock,
        servers: record.servers,
        connect: (address: string) => this.#connect(name, record, address),
      };
      const known = before.get(name);
      if (known !== undefined && known.revision !== revision) known.cluster.reconnect(line);
      this.#known.set(name, {
        record,
        revision,
        cluster: known?.cluster ?? new RemoteCluster(line, this.#hostOf(name)),
      });
    }
    for (const [name, { cluster }] of before) if (!this.#known.has(name)) cluster.close();
    for (const stop of this.#standing) stop();
    const named = [...policiesOf(table, 'fallback')].filter(({ service }) => service !== allServices);
    this.#standing = named.flatMap((name) =>
      name.policy.clusters.flatMap((cluster) =>
        unlessRejected(() => this.#known.get(cluster)?.cluster.pin(name) ?? []).flat(),
      ),
    );
  }

  #hostOf(name: string): ClusterHost {
    const { onContact, quotas, replica } = this.#options;
    return {
      ownId: () => replica.clusterId,
      skipsLoopback: () => {
        const { gateway = '', servers = [] } = this.#known.get(name)?.record ?? {};
        return this.isOverlay && gateway === '' && !servers.some((server) => isLoopback(hostOf(server)));
      },
      quota: quotas().create(`remote_services:${name}`, remoteLimits.servicesMax),
      onContact: (problem) => onContact?.(name, problem),
    };
  }

  /** Except for a shared cluster, uses only the record and the token file: our credentials are for our own cluster. */
  async #connect(name: string, { ca }: RemotePolicy, address: string): Promise<RemoteChannel> {
    const { sharedCluster: shared, tokenDirectory } = this.#options;
    const { channelWith } = await import('../../client/connection/grpc-channel.ts');
    if (shared?.servers.includes(address)) return { channel: channelWith(address, shared.tls, shared.tokenFile) };
    const file = join(tokenDirectory, `${name}.token`);
    const isThere = (error: NodeJS.ErrnoException): boolean => error.code !== 'ENOENT';
    const hasToken = tokenDirectory !== '' && (await access(file).then(() => true, isThere));
    const channel = channelWith(address, ca === '' ? undefined : { ca }, hasToken ? file : undefined);
    return hasToken || tokenDirectory === '' ? { channel } : { channel, missingTokenFile: file };
  }
}

/** NaN for a corrupt certificate, which an earlier version may have stored. */
function expiryOf(pem: string): number {
  try {
    return Date.parse(new X509Certificate(pem).validTo);
  } catch {
    return Number.NaN;
  }
}
