import type { HostPort } from '../daemon/config/config-fields.ts';
import type { AutoJoinOptions } from '../core/replica/membership/joining.ts';
import type { RecordedMembership } from '../core/replica/membership/cluster-admin.ts';
import type { SharedCluster } from '../registry/remote/remotes.ts';

export type { SharedCluster };

export interface RunOptions {
  /** The program version, shown by `cluster status`. */
  readonly version: string;
  /** An additional address that serves the same routes as `listen.web`. */
  readonly furtherWeb?: HostPort;
  /** For `rollcall dev --fallback`. */
  readonly sharedCluster?: SharedCluster | undefined;
  /** With TLS, the HTTP ports also accept plaintext from other machines, which then need a token. */
  readonly acceptsPlaintextTokens?: boolean;
  /** Every SIGHUP stops the member. Default: only that of a closed terminal. */
  readonly stopsOnHangup?: boolean;
  /** How long the member keeps serving after SIGTERM, before it begins to stop. Default: not at all. */
  readonly stopDelayMs?: number | undefined;
  /** Called right before the member listens for clients and peers. */
  readonly releasePorts?: () => Promise<void>;
  /** Called once the member serves: addresses as `host:port`. */
  readonly onReady?: (info: ReadyInfo) => void;
  /** If present, an empty directory joins a running cluster instead of forming a new one. */
  readonly join?: JoinRun;
  /** If present, a member whose directory is lost joins its cluster again. */
  readonly rejoin?: JoinRun;
  /** If present, an empty member joins a cluster that other initial members have without it. */
  readonly autoJoin?: JoinRun & Pick<AutoJoinOptions, 'clusters'>;
}

/** Where a member listens. */
export interface ReadyInfo {
  readonly clientAddress: string;
  readonly httpAddress: string;
  /** Undefined: the configuration has no `listen.web`. */
  readonly webAddress: string | undefined;
  /** Undefined: there is no `RunOptions.furtherWeb`. */
  readonly furtherWebAddress: string | undefined;
  /** Undefined: the configuration has no `listen.dns`. */
  readonly dnsAddress: string | undefined;
}

/** How a member joins a running cluster. */
interface JoinRun {
  /** The member stays a learner. */
  readonly learner: boolean;
  /**
   * Asks the cluster to add the member that listens for peers at this address, and retries until it has. Rejects with
   * RollcallError if the cluster rejects the member.
   */
  readonly request: (peerAddress: string) => Promise<RecordedMembership>;
}
