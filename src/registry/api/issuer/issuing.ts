import { TokenBucket } from '../../../base/token-bucket.ts';
import { policyOf, policyTableName, trustName } from '../../../core/state-machine/tables/policy-table.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { identityLimits } from '../../../domain/limits/identity-limits.ts';
import { quotaKeyOf } from '../../../domain/limits/shared-quota.ts';
import { serverNameOf, spiffeIdOf } from '../../../domain/security/spiffe-id.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import type { Caller } from '../types.ts';
import type { IdentityParts, Issuer, IssueRequest, IssuerOf } from './identity-types.ts';

const bucketsMax = 1_000;
const retryAfterMs = 500;

/** Decides whether this member signs a certificate, and what that says. */
export class Issuing {
  readonly #parts: IdentityParts;
  readonly #ownIssuerOf: IssuerOf;
  readonly #all: TokenBucket;
  readonly #byCaller = new Map<string, TokenBucket>();

  constructor(parts: IdentityParts, issuerOf: IssuerOf) {
    this.#parts = parts;
    this.#ownIssuerOf = issuerOf;
    this.#all = new TokenBucket(identityLimits.issuedPerSecond, parts.clock);
  }

  /** Read replicas often stand in less protected places. */
  get isVoter(): boolean {
    const { admin, memberId } = this.#parts.replica;
    return admin.membership().members.some((each) => each.memberId === memberId && each.kind === 'voter');
  }

  /** The issuer that this member may use for a root, or why it has none. */
  issuerOf(root: string): Issuer | string {
    if (!this.isVoter) return 'only voters issue certificates';
    const issuer = this.#ownIssuerOf(root);
    return typeof issuer === 'string' || issuer.expiresMs > this.#parts.clock.wallMs()
      ? issuer
      : 'its issuer has expired';
  }

  /** The caller's permission must have been checked. */
  async issue(request: IssueRequest, caller: Caller): Promise<string> {
    const { access, replica } = this.#parts;
    if (access.enforcement !== 'on') {
      const message = 'permissions are not enforced, so anybody could get any identity; run `rollcall role enforce on`';
      throw new RollcallError('NOT_ISSUING', message);
    }
    const trust = policyOf(replica.state.table(policyTableName), 'trust', trustName)?.policy;
    if (trust?.roots[0] === undefined) {
      throw new RollcallError('NOT_ISSUING', 'the cluster has no root for services; add one with `rollcall roots add`');
    }
    const issuer = this.issuerOf(trust.roots[0]);
    if (typeof issuer === 'string') {
      const message = `member ${replica.memberId} cannot issue certificates: ${issuer}; see \`rollcall roots\``;
      throw new RollcallError('NO_ISSUER', message, { retryAfterMs });
    }
    this.#admit(caller);
    const { domain, lifetimeMs } = trust;
    const uri = spiffeIdOf(domain, request);
    const chain = await issuer.sign({
      uri,
      dnsName: serverNameOf(domain, request),
      publicKey: request.publicKey,
      lifetimeMs,
    });
    const { actor, origin } = caller;
    const { revision } = replica.state.position;
    const message = `${uri} for ${Math.round(lifetimeMs / 1_000)} s`;
    access.changed({
      method: 'IssueIdentity',
      actor,
      origin,
      target: serviceTarget(request),
      revision,
      reason: '',
      message,
    });
    return chain;
  }

  #admit(caller: Caller): void {
    const { issuedPerIdentityPerSecond: each, issuedPerSecond: all } = identityLimits;
    const key = quotaKeyOf(caller);
    if (this.#byCaller.size >= bucketsMax) this.#byCaller.clear();
    const own = this.#byCaller.get(key) ?? new TokenBucket(each, this.#parts.clock);
    this.#byCaller.set(key, own);
    if (own.take() && this.#all.take()) return;
    const message = `this member issues at most ${all} certificates a second, and ${each} to one identity; retry later`;
    throw new RollcallError('OVERLOADED', message, { retryAfterMs });
  }
}
