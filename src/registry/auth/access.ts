import { must } from '../../base/assert.ts';
import { RollcallError } from '../../domain/errors.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import { hashOfToken } from '../../domain/security/token-text.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import {
  accessRevision,
  accessTableName,
  type Enforcement,
  enforcementIn,
  type RecordKind,
  rolesIn,
  tokenIn,
  type Verb,
} from '../../core/state-machine/tables/access-table.ts';
import { isLoginEnded } from '../../core/state-machine/tables/revocations.ts';
import { CredentialUses } from './credential-uses.ts';
import { everything, Grants, memberPrefix } from './grants.ts';
import { anonymous, type Grantee, type Identity } from './identity.ts';
import type { GuardedMethod, MethodName, Permission, Permissions } from './permissions.ts';
import { certificateRejection } from './revoked-certificates.ts';
import type { ErrorProblem } from '../../domain/released-texts.ts';

/** A change that a caller has made. */
export interface AccessChange {
  readonly method: MethodName;
  readonly actor: string;
  readonly origin: string;
  /** A human-readable name of the changed object. */
  readonly target: string;
  readonly revision: number;
  readonly reason: string;
  /** What a role allows, as `VERBS=NAME`, and who has it. */
  readonly rules?: readonly string[];
  readonly identities?: readonly string[];
  /** A fact that the other fields do not give, such as a token's expiry. */
  readonly message?: string;
}

/** A response with the values of secret keys. */
export interface SecretRead extends Pick<AccessChange, 'method' | 'actor' | 'origin'> {
  /** `namespace/key` each, or `*` for all. */
  readonly secrets: readonly string[];
}

/** Stands for the method of a call that was rejected before it was read. `ProbeToken` is an agent's routine query. */
export type EarlyCheck = 'Authenticate' | 'ProbeToken';

/** A call that was denied, or would be under enforcement. */
export interface AccessDenial {
  readonly method: MethodName | EarlyCheck;
  readonly actor: string;
  readonly origin: string;
  /** The service, or a prefix followed by `*`; '' for none. */
  readonly target: string;
  readonly error: RollcallError;
  /** False: permissions are in trial mode, and the call proceeds. */
  readonly isEnforced: boolean;
}

export interface AccessOptions {
  readonly permissions: Permissions;
  readonly state: () => Registry;
  /** Identities that may do everything, whatever the rules are. */
  readonly administrators: readonly string[];
  /** Enforces permissions whatever the cluster has stored, and thus also after a loss of all data. Default: false. */
  readonly alwaysEnforces?: boolean | undefined;
  /** This member has just started, and may lack rules and tokens of its cluster. Default: never. */
  readonly isBehind?: () => boolean;
  /** Whether the cluster has removed the member that a certificate names. Default: never. */
  readonly isRemoved?: (memberId: string) => boolean;
  /** Unix ms. */
  readonly wallMs: () => number;
  readonly onRejected: (rejection: AccessDenial) => void;
  readonly onChanged: (change: AccessChange) => void;
  readonly onSecretRead?: ((read: SecretRead) => void) | undefined;
}

interface ReadKey {
  readonly key: string;
  readonly isSecret: boolean;
}

interface Rules {
  readonly revision: number;
  readonly enforcement: Enforcement;
  readonly grants: Grants;
  /** Of certificates. Without any, a call needs no lookup. */
  readonly hasRevocations: boolean;
  /** Hashes of the tokens that were found at this revision. */
  readonly validTokens: Set<string>;
}

const none = (): readonly string[] => [];

/** Decides who may do what, by the rules that this member has applied. */
export class Access {
  readonly uses = new CredentialUses();
  readonly #options: AccessOptions;
  readonly #administrators: ReadonlySet<string>;
  #permissions: Permissions;
  #rules: Rules | undefined;

  constructor(options: AccessOptions) {
    this.#options = options;
    this.#permissions = options.permissions;
    this.#administrators = new Set(options.administrators);
  }

  /** Adds the permissions for a service's methods, before their first call. It cannot override existing ones. */
  permit(added: Permissions): void {
    this.#permissions = { ...added, ...this.#permissions };
  }

  get enforcement(): Enforcement {
    return this.#present().enforcement;
  }

  get alwaysEnforces(): boolean {
    return this.#options.alwaysEnforces === true;
  }

  /** The identities in this member's `auth.administrators`. */
  get administrators(): ReadonlySet<string> {
    return this.#administrators;
  }

  /** Changes whenever a permission, a role or a token does. */
  get revision(): number {
    return this.#present().revision;
  }

  /** A watch that resumes from before this revision may have missed what its caller could not see then; 0: none. */
  get withdrawnAt(): number {
    return this.enforcement === 'on' ? accessRevision(this.#table, 'withdrawn') : 0;
  }

  isLoginEnded(loginId: string): boolean {
    return isLoginEnded(this.#table, loginId);
  }

  /** Whether this cluster has a token with this text, also an expired one. Looks for the hash, not for the text. */
  knows(text: string): boolean {
    return tokenIn(this.#table, hashOfToken(text)) !== undefined;
  }

  /** The identity that a token of this cluster stands for. Throws UNAUTHENTICATED. */
  ofToken(text: string): Identity {
    const tokenHash = hashOfToken(text);
    const token = tokenIn(this.#table, tokenHash);
    if (token === undefined) {
      this.#assertCaughtUp();
      throw unauthenticated(
        'the token is not valid: it was revoked, belongs to another cluster, or was not copied completely',
      );
    }
    const { name, expiresMs } = token;
    const actor = `token:${name}`;
    if (expiresMs === 0) return { actor, tokenHash };
    if (expiresMs > this.#options.wallMs()) return { actor, tokenHash, expiresMs };
    this.uses.note({ actor, tokenHash, expiresMs }, this.#options.wallMs);
    throw unauthenticated(`the token ${name} expired at ${new Date(expiresMs).toISOString()}; renew it`, 'expired');
  }

  /**
   * Throws unless the caller may call this method for all of these services.
   *
   * @param targets `namespace/service` each, or a prefix followed by `*`.
   * @returns The revision of the rules that a write must carry, even if they are not enforced: this member may be the
   *   last one to learn that they are. Undefined: the cluster is too old for rules.
   */
  check(method: MethodName, identity: Identity, targets: () => readonly string[] = none): number | undefined {
    this.uses.note(identity, this.#options.wallMs);
    const { enforcement, revision } = this.#present();
    const allowedAt = levelAllows(this.#options.state().featureLevel, 'access-rules') ? revision : undefined;
    const permission = must(this.#permissions[method], method);
    const isAlways = permission.on === 'always' || 'isAlways' in permission;
    if (enforcement === 'off' && !isAlways) {
      identity.uses?.leaveUnchecked();
      return allowedAt;
    }
    const used = targets();
    const rejected = this.#firstDenied(method, identity, used);
    if (rejected === undefined) {
      for (const target of used.length === 0 ? [''] : used) identity.uses?.add(method, target);
      return allowedAt;
    }
    const isEnforced = enforcement === 'on' || isAlways;
    if (isEnforced) this.#assertCaughtUp();
    const { actor, origin = '' } = identity;
    this.#options.onRejected({ method, actor, origin, ...rejected, isEnforced });
    if (isEnforced) throw rejected.error;
    identity.uses?.leaveUnchecked();
    return allowedAt;
  }

  /**
   * The parts of a pattern that the caller may list, as sorted, non-overlapping names and patterns. A listing reads
   * only these, so its cost is proportional to its result.
   */
  partsSeen(who: Grantee, pattern: string, kind: RecordKind = 'service'): readonly string[] {
    return this.enforcement === 'on' ? this.#present().grants.readableParts(who, pattern, kind) : [pattern];
  }

  /** Whether the caller may see this service, or all that a pattern covers, in a list. */
  sees(identity: Identity, target: string): boolean {
    return this.enforcement !== 'on' || this.may(identity, 'read', target);
  }

  /** @param target `namespace/key`. */
  seesKey(identity: Identity, target: string): boolean {
    return this.enforcement !== 'on' || this.may(identity, 'read', target, 'key');
  }

  /** Whether the caller may see the headers of this service's health checks. */
  seesCheckHeaders(identity: Identity, target: string): boolean {
    return this.enforcement !== 'on' || (this.may(identity, 'register', target) && !this.#isRevoked(identity));
  }

  /**
   * Whether the caller may renew, use and end a lease: it is theirs, or nobody's, or they may operate everything; or
   * permissions are not enforced. The state must know the lease.
   */
  owns(method: GuardedMethod, identity: Identity, leaseId: number): boolean {
    const { actor, origin = '', uses } = identity;
    const { enforcement } = this;
    if (enforcement === 'off') return true;
    const owner = this.#options.state().leaseOwner(leaseId);
    if (owner === '' || owner === actor) return true;
    if (this.may(identity, 'operate', everything)) {
      if (uses !== undefined) uses.hasForeignLease = true;
      return true;
    }
    const isEnforced = enforcement === 'on';
    const error = notOwned(leaseId);
    this.#options.onRejected({ method, actor, origin, target: '', error, isEnforced });
    uses?.leaveUnchecked();
    return !isEnforced;
  }

  /** For the logs and the list of problems. */
  authenticationFailed(method: EarlyCheck, actor: string, origin: string, error: RollcallError): void {
    this.#options.onRejected({ method, actor, origin, target: '', error, isEnforced: true });
  }

  /** For the audit log. */
  changed(change: AccessChange): void {
    this.#options.onChanged(change);
  }

  /** False: `readKeys` does nothing, so its keys need not be decoded. */
  get guardsSecrets(): boolean {
    return this.#options.onSecretRead !== undefined || this.enforcement !== 'off';
  }

  /** Whether a caller that may read this key also gets its value if that is secret. */
  seesSecret(who: Grantee, namespace: string, key: string): boolean {
    return this.enforcement !== 'on' || this.#present().grants.maySeeSecret(who, namespace, key);
  }

  /** Throws if one of these keys has a secret that the caller may not see. */
  checkSecrets(method: MethodName, identity: Identity, namespace: string, keys: Iterable<ReadKey>): void {
    const { enforcement, grants } = this.#present();
    if (enforcement === 'off') return;
    const hidden = Iterator.from(keys).find(
      ({ isSecret, key }) => isSecret && !grants.maySeeSecret(identity, namespace, key),
    );
    if (hidden === undefined) return;
    const { actor, origin = '' } = identity;
    const target = `${namespace}/${hidden.key}`;
    const error = denied(
      `${actor} has no right to read the secret ${target}, since a rule for a whole namespace does not cover secrets; ` +
        `add a rule for its prefix, such as read=key:${namespace}/${hidden.key.replace(/\/.*/, '/*')}`,
    );
    const isEnforced = enforcement === 'on';
    if (isEnforced) this.#assertCaughtUp();
    this.#options.onRejected({ method, actor, origin, target, error, isEnforced });
    if (isEnforced) throw error;
  }

  /** The caller gets the values of these keys. Throws like `checkSecrets`, and otherwise writes the audit log. */
  readKeys(method: MethodName, identity: Identity, namespace: string, keys: readonly ReadKey[]): void {
    this.checkSecrets(method, identity, namespace, keys);
    const { actor, origin = '' } = identity;
    const { onSecretRead } = this.#options;
    if (onSecretRead === undefined) return;
    const secrets = new Set(keys.filter(({ isSecret }) => isSecret).map(({ key }) => `${namespace}/${key}`));
    if (secrets.size > 0) onSecretRead({ method, actor, origin, secrets: [...secrets] });
  }

  /** For the audit log: the caller gets the whole state. */
  readAll(method: MethodName, { actor, origin = '' }: Identity): void {
    this.#options.onSecretRead?.({ method, actor, origin, secrets: [everything] });
  }

  /** Returns the rejection message if the certificate was revoked, or belongs to a removed member. */
  removalOf({ actor, certificate }: Identity): string | undefined {
    if (certificate !== undefined) {
      return this.#present().hasRevocations ? certificateRejection(this.#table, certificate) : undefined;
    }
    const memberId = actor.startsWith(memberPrefix) ? actor.slice(memberPrefix.length) : undefined;
    if (memberId === undefined || this.#options.isRemoved?.(memberId) !== true) return undefined;
    return (
      `the certificate belongs to member ${memberId}, which was removed from the cluster; ` +
      'use a client certificate, or create one for a new member with a new id'
    );
  }

  /** The error that ends a stream after credential expiry or member removal. Cheap: it runs every second per stream. */
  expiryOf(identity: Identity): RollcallError | undefined {
    const { actor, expiresMs } = identity;
    this.uses.note(identity, this.#options.wallMs);
    const removal = this.removalOf(identity);
    if (removal !== undefined) return changed(removal);
    if (expiresMs === undefined || expiresMs > this.#options.wallMs()) return undefined;
    return changed(`the credential of ${actor} has expired: open the stream again with another one`);
  }

  /** Like `expiryOf`, but also rechecks the token and permissions after a rule change. */
  endOf(identity: Identity): RollcallError | undefined {
    const { actor, uses } = identity;
    const again = 'open the stream again';
    const expired = this.expiryOf(identity);
    if (expired !== undefined) return expired;
    if (this.#isRevoked(identity)) {
      return changed(`the token of ${actor} was revoked: ${again} with another one`);
    }
    if (uses === undefined || this.enforcement !== 'on') return undefined;
    const isLost =
      uses.isUnchecked ||
      (uses.hasForeignLease && !this.may(identity, 'operate', everything)) ||
      [...uses].some(([method, target]) => {
        return this.#firstDenied(method as MethodName, identity, target === '' ? [] : [target]) !== undefined;
      });
    return isLost ? changed(`the permissions of ${actor} have changed: ${again}`) : undefined;
  }

  /** Whether the rules allow it, enforced or not. */
  may(who: Grantee, verb: Verb, target: string, kind: RecordKind = 'service'): boolean {
    return this.#present().grants.may(who, verb, target, kind);
  }

  /** Whether a role or the administrators name this identity. */
  names(identity: string): boolean {
    return this.#present().grants.names(identity);
  }

  get #table(): ReturnType<Registry['table']> {
    return this.#options.state().table(accessTableName);
  }

  #isRevoked(identity: Identity): boolean {
    const { certificate, loginId, tokenHash } = identity;
    if (certificate !== undefined) return this.removalOf(identity) !== undefined;
    if (loginId !== undefined) return this.isLoginEnded(loginId);
    if (tokenHash === undefined) return false;
    const { validTokens } = this.#present();
    if (!validTokens.has(tokenHash) && tokenIn(this.#table, tokenHash) !== undefined) validTokens.add(tokenHash);
    return !validTokens.has(tokenHash);
  }

  /** A request is identified when it arrives, and may then wait, for example until a lagging member has caught up. */
  #lostCredential(identity: Identity): RollcallError | undefined {
    const { actor, expiresMs, uses } = identity;
    const isExpired = expiresMs !== undefined && expiresMs <= this.#options.wallMs();
    if (!isExpired && !this.#isRevoked(identity)) return undefined;
    const message = `the credential of ${actor} ${isExpired ? 'has expired' : 'was revoked'}; use another one`;
    // The client of a stream may have a newer credential already.
    return uses === undefined ? unauthenticated(message, isExpired ? 'expired' : undefined) : changed(message);
  }

  /** Takes precedence over a denial: this member may not have applied the permission or token yet. */
  lag(): RollcallError | undefined {
    if (this.#options.isBehind?.() !== true) return undefined;
    const message = 'this member has just started, and has not loaded all permissions yet; try another member';
    return new RollcallError('NOT_SERVING', message, { retryAfterMs: 100 });
  }

  #assertCaughtUp(): void {
    const lag = this.lag();
    if (lag !== undefined) throw lag;
  }

  #present(): Rules {
    const table = this.#table;
    const revision = accessRevision(table, 'changed');
    if (revision === this.#rules?.revision) return this.#rules;
    const grants = new Grants(rolesIn(table), this.#administrators);
    const enforcement = this.alwaysEnforces ? 'on' : enforcementIn(table);
    this.#rules = { revision, enforcement, grants, hasRevocations: table.count('revoked') > 0, validTokens: new Set() };
    return this.#rules;
  }

  #firstDenied(
    method: MethodName,
    identity: Identity,
    targets: readonly string[],
  ): { readonly target: string; readonly error: RollcallError } | undefined {
    const permission = must(this.#permissions[method], method);
    if (permission.on === 'anybody') return undefined;
    const { actor, problem = this.#lostCredential(identity) } = identity;
    if (problem !== undefined) return { target: targets[0] ?? '', error: problem };
    // Lease ownership is checked by `owns`.
    const verb = 'verb' in permission ? permission.verb : undefined;
    const target = this.#deniedTarget(permission, identity, targets);
    if (target === undefined) return undefined;
    const kind = 'kind' in permission ? permission.kind : 'service';
    const what = [verb ?? 'use', target === everything ? 'everything' : target || `any ${kind}`].join(' ');
    if (actor !== anonymous) return { target, error: denied(`${actor} has no right to ${what}`) };
    const hint = 'call with a certificate or a token that has this permission';
    return { target, error: unauthenticated(`a credential is required to ${what}: ${hint}`) };
  }

  #deniedTarget(permission: Permission, who: Grantee, targets: readonly string[]): string | undefined {
    const { grants } = this.#present();
    const kind = 'kind' in permission ? permission.kind : 'service';
    switch (permission.on) {
      case 'anybody':
        return undefined;
      case 'owner':
        return who.actor === anonymous && !grants.hasAny(who) ? '' : undefined;
      case 'some':
        if (permission.or !== undefined && grants.hasAny(who, ...permission.or)) return undefined;
        return grants.hasAny(who, permission.verb, kind) ? undefined : '';
      case 'all':
      case 'always': {
        const { target = everything, verb } = permission;
        return this.may(who, verb, target) ? undefined : target;
      }
      case 'each': {
        const { verb } = permission;
        // A stream names its services later.
        if (targets.length === 0) return grants.hasAny(who, verb, kind) ? undefined : '';
        return targets.find((target) => !this.may(who, verb, target, kind));
      }
      default:
        return permission satisfies never;
    }
  }
}

export function unauthenticated(message: string, problem?: ErrorProblem): RollcallError {
  return new RollcallError('UNAUTHENTICATED', message, problem && { facts: { problem } });
}

export function loginEnded(why: string): RollcallError {
  return unauthenticated(`${why}; log in again`, 'login-ended');
}

function denied(message: string): RollcallError {
  return new RollcallError('PERMISSION_DENIED', message);
}

export function notOwned(leaseId: number): RollcallError {
  return denied(`lease ${leaseId} belongs to another identity`);
}

/** The client's next attempt gets the precise error, and succeeds if its credential is renewed. */
function changed(message: string): RollcallError {
  return new RollcallError('RIGHTS_CHANGED', message, { retryAfterMs: 10 });
}
