import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../client/connection/backoff.ts';
import type { ClientOptions } from '../../client/client-options.ts';
import { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ClusterMember, Membership } from '../../client/types.ts';
import { isReason, RollcallError } from '../../domain/errors.ts';
import { configuredIdOf } from '../../domain/member-ids.ts';
import { SystemRandom } from '../../base/system-random.ts';
import { failureSummary } from '../output/retry-text.ts';

export interface JoinRequesterOptions {
  /** Client addresses of members of the cluster. */
  readonly servers: readonly string[];
  /** Stay a learner. */
  readonly learner: boolean;
  /** Called with the reason for a delay, again only if the reason changes. */
  readonly onTrouble: (text: string, reason: ClientError['reason']) => void;
  /** Overrides the client's default options. */
  readonly client?: Omit<ClientOptions, 'servers'> | undefined;
}

/** The timeout of one call, after which the delay is reported. */
const reportAfterMs = 5_000;
/** Every start with --auto-join may wait this long for a silent member. */
const statusTimeoutMs = 2_000;

/** A membership whose every member is of a kind that this version knows. */
export interface KnownMembership extends Membership {
  readonly members: readonly (ClusterMember & { readonly kind: 'voter' | 'learner' | 'outgoing' })[];
}

/**
 * Requests that a running cluster add the member waiting at an address. Uses any member that responds, and retries
 * transient errors.
 */
export class JoinRequester {
  readonly #options: JoinRequesterOptions;
  readonly #client: RollcallClient;
  readonly #ended = new AbortController();

  /** @throws ClientError INVALID_FIELD for an invalid address. */
  constructor(options: JoinRequesterOptions) {
    this.#options = options;
    this.#client = new RollcallClient({
      namespace: 'default',
      callTimeoutMs: reportAfterMs,
      ...options.client,
      servers: options.servers,
    });
  }

  /** Rejects with RollcallError if the cluster permanently rejects the member, and after `close`. */
  async request(peerAddress: string): Promise<KnownMembership> {
    const { learner, onTrouble } = this.#options;
    const random = new SystemRandom();
    let said = '';
    for (let failures = 0; ; failures++) {
      try {
        return known(await this.#client.cluster.addMember({ peerAddress, learnerOnly: learner }));
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (!isTransient(error) || this.#ended.signal.aborted) throw rejection(error);
        // The cause has no count of attempts, so an unchanged reason is reported only once.
        const trouble = failureSummary(error.cause instanceof ClientError ? error.cause : error);
        if (trouble !== said) onTrouble(trouble, error.reason);
        said = trouble;
        const pauseMs = backoffMs(failures, error.retryAfterMs, random);
        await sleep(pauseMs, undefined, { signal: this.#ended.signal }).catch(() => undefined);
      }
    }
  }

  /** Whether the servers have a cluster in which this member is no voter. False if none responds. */
  async isLeftOut(memberId: string): Promise<boolean> {
    const responses = await Promise.allSettled(
      this.#options.servers.map((address) => this.#client.statusOf(address, { timeoutMs: statusTimeoutMs })),
    );
    const voters = responses
      .flatMap((response) => (response.status === 'fulfilled' ? [response.value] : []))
      .flatMap(({ members, role }) => (role === 'forming' || role === 'starting' ? [] : members))
      .filter(({ kind }) => kind !== 'learner');
    return voters.length > 0 && !voters.some((voter) => configuredIdOf(voter.memberId) === memberId);
  }

  /** Ends the current `request`. */
  close(): void {
    this.#ended.abort();
    this.#client.close();
  }
}

/** A kind that only newer versions know counts as a learner here. */
function known(membership: Membership): KnownMembership {
  const members = membership.members.map((member) => {
    const { kind } = member;
    return { ...member, kind: kind === 'unknown' ? ('learner' as const) : kind };
  });
  return { ...membership, members };
}

/**
 * Whether the error is transient. An unreachable new member may have only just started listening. A leader that
 * recently heard from this member's predecessor accepts the new one once the old one falls silent.
 */
function isTransient({ retryable, facts }: ClientError): boolean {
  return retryable || facts['problem'] === 'unreachable' || facts['problem'] === 'former-answers';
}

function rejection(error: ClientError): RollcallError {
  const reason = isReason(error.reason) ? error.reason : 'INTERNAL';
  // A peer port, or another program, does not know this call.
  const stranger = error.code === 'UNIMPLEMENTED' || error.reason === 'UNRECOGNISED';
  const hint = stranger ? '; name the client addresses of members, such as 127.0.0.1:7410' : '';
  return new RollcallError(reason, `${error.message}${hint}`, { facts: error.facts, cause: error });
}
