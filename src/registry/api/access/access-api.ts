import { X509Certificate } from 'node:crypto';
import type { Access, AccessChange } from '../../auth/access.ts';
import { type CompanyLogin, loginIdAt, loginIdSuffix } from '../../auth/company-login.ts';
import { revokes } from '../../auth/revoked-certificates.ts';
import type { GuardedMethod } from '../../auth/permissions.ts';
import { InvariantError, unreachable } from '../../../base/assert.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { quoted } from '../../../domain/limits/field-checks.ts';
import type { Replica } from '../../../core/replica/types.ts';
import {
  accessTableLimits,
  type AccessCommand,
  type AccessResult,
  accessTableName,
  decodeAccessResult,
  encodeAccessCommand,
  type Enforcement,
  type ListedToken,
  rolesIn,
  tokenIn,
  tokenNamed,
  tokensIn,
} from '../../../core/state-machine/tables/access-table.ts';
import {
  endedLogins,
  type Revocation,
  revocationIn,
  revocationsIn,
} from '../../../core/state-machine/tables/revocations.ts';
import { LoginApi } from './login-api.ts';
import type { RevokeCertificateRequest } from './parse-credentials.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { rejectionError } from '../rejection.ts';
import { tableChange } from '../table-change.ts';
import type {
  Caller,
  CreateTokenRequest,
  NamedRole,
  RevokeTokenRequest,
  WhoAmIResponse,
  WhoAmIRequest,
} from '../types.ts';

export interface AccessApiOptions {
  readonly replica: Replica;
  readonly access: Access;
  /** Unix ms. */
  readonly wallMs: () => number;
  readonly login?: CompanyLogin | undefined;
  /** The CAs of the clients, as PEM. Default: none. */
  readonly clientAuthorities?: (() => readonly string[]) | undefined;
}

/** More would make each member slow to read them. */
const rolesMax = 1_000;
const tokensMax = 10_000;
/** All must fit in one response. */
const revocationsMax = 5_000;
const endedLoginsMax = 10_000;
const endedLoginsOfPersonMax = 100;
/** An ended login is kept for this much longer, since the members' clocks differ. */
const clockSkewMsMax = 600_000;
/** All roles must fit in one response. */
const rolesBytesMax = 2 * 1_024 * 1_024;

/** Reads and changes roles, credentials and their enforcement. Most calls are for administrators. */
export class AccessApi {
  readonly logins: LoginApi;
  readonly #replica: Replica;
  readonly #access: Access;
  readonly #wallMs: () => number;
  readonly #clientAuthorities: () => readonly string[];

  constructor({ replica, access, wallMs, login, clientAuthorities = () => [] }: AccessApiOptions) {
    this.#clientAuthorities = clientAuthorities;
    this.logins = new LoginApi(login, access, (id, person) => this.#endLogin(id, person));
    this.#replica = replica;
    this.#access = access;
    this.#wallMs = wallMs;
  }

  async whoAmI({ right }: WhoAmIRequest, caller: Caller): Promise<WhoAmIResponse> {
    const { actor, expiresMs = 0, groups = [], problem } = caller;
    await this.#replica.readBarrier();
    const allowed = right !== undefined && this.#access.may(caller, right.verb, right.name, right.kind);
    const { clusterId } = this.#replica;
    return {
      clusterId,
      actor,
      groups,
      alwaysEnforces: this.#access.alwaysEnforces,
      configuredAdministrator: [actor, ...groups].some((name) => this.#access.administrators.has(name)),
      expiresMs,
      enforcement: this.#access.enforcement,
      allowed,
      problem: problem?.message ?? '',
    };
  }

  async listRoles(
    caller: Caller,
  ): Promise<{ readonly roles: readonly NamedRole[]; readonly enforcement: Enforcement }> {
    await this.#read('ListRoles', caller);
    return { roles: [...rolesIn(this.#table)], enforcement: this.#access.enforcement };
  }

  /** Resolves with whether it changed. */
  async putRole(role: NamedRole, caller: Caller): Promise<boolean> {
    return (await this.#change('PutRole', { kind: 'put-role', ...role }, caller)) === 'changed';
  }

  /** Resolves with whether it existed. */
  async deleteRole(name: string, caller: Caller): Promise<boolean> {
    return (await this.#change('DeleteRole', { kind: 'delete-role', name }, caller)) !== 'absent';
  }

  async listTokens(caller: Caller): Promise<readonly (ListedToken & { readonly lastUsedMs: number })[]> {
    await this.#read('ListTokens', caller);
    return Array.from(tokensIn(this.#table), (token) => ({ lastUsedMs: this.#access.uses.usedMs(token.id), ...token }));
  }

  /** Resolves with when it expires, Unix ms; 0: never. */
  async createToken({ name, ttlMs, hash, renew }: CreateTokenRequest, caller: Caller): Promise<number> {
    const createdMs = this.#wallMs();
    const expiresMs = ttlMs === 0 ? 0 : createdMs + ttlMs;
    const token = { name, expiresMs, createdMs, createdBy: caller.actor };
    const kind = renew ? 'renew-token' : 'put-token';
    const outcome = await this.#change('CreateToken', { kind, hash, ...token }, caller);
    switch (outcome) {
      case 'changed':
      case 'unchanged':
        // A retry finds the token of the first attempt.
        return tokenIn(this.#table, hash)?.expiresMs ?? expiresMs;
      case 'taken': {
        const other = tokenIn(this.#table, hash);
        if (other !== undefined) {
          const message = `the token ${other.name} has the same text: use that one, or revoke it first`;
          throw new RollcallError('ALREADY_REGISTERED', message, { field: 'sha256' });
        }
        const message = `there is a token ${name} already: renew it, revoke it first, or choose another name`;
        throw new RollcallError('ALREADY_REGISTERED', message, { field: 'name' });
      }
      case 'absent':
        throw invalidField('name', `is ${name}, which has no token to renew; create the first one`);
      case 'full': {
        const { tokensOfNameMax } = accessTableLimits;
        throw invalidField(
          'name',
          `is ${name}, which has ${tokensOfNameMax} valid tokens, the limit; revoke one first`,
        );
      }
      default:
        return unreachable(outcome);
    }
  }

  /** Resolves with whether it existed. */
  async revokeToken(request: RevokeTokenRequest, caller: Caller): Promise<boolean> {
    if ('name' in request) {
      return (await this.#change('RevokeToken', { kind: 'revoke-token', ...request }, caller)) !== 'absent';
    }
    // Another member may have created it a moment ago.
    await this.#read('RevokeToken', caller);
    const token = tokenNamed(this.#table, request.id);
    if (token === undefined) return false;
    return (await this.#change('RevokeToken', { kind: 'revoke-one-token', ...token }, caller)) !== 'absent';
  }

  /** Resolves with whether it changed. */
  async setEnforcement(enforcement: Enforcement, caller: Caller): Promise<boolean> {
    return (await this.#change('SetEnforcement', { kind: 'enforce', enforcement }, caller)) === 'changed';
  }

  async listRevocations(caller: Caller): Promise<readonly Revocation[]> {
    await this.#read('ListRevocations', caller);
    return [...revocationsIn(this.#table)];
  }

  /** Resolves with whether anything changed. */
  async revokeCertificate({ issuer, undo, ...request }: RevokeCertificateRequest, caller: Caller): Promise<boolean> {
    this.#access.check('RevokeCertificate', caller);
    const isOurs = this.#clientAuthorities().some((pem) => new X509Certificate(pem).subject === issuer);
    if (issuer !== '' && !undo && !isOurs) {
      const next = 'call the cluster that the certificate belongs to';
      throw invalidField('issuer', `is ${quoted(issuer)}, which is no CA of this cluster's clients; ${next}`);
    }
    const change: AccessCommand = undo
      ? { kind: 'allow-certificate', name: request.name, serial: request.serial }
      : { kind: 'revoke-certificate', ...request, revokedMs: Math.floor(this.#wallMs()), revokedBy: caller.actor };
    return (await this.#change('RevokeCertificate', change, caller)) === 'changed';
  }

  async #endLogin(id: string, person: Caller): Promise<void> {
    const expiredBelow = loginIdAt(this.#wallMs() - clockSkewMsMax);
    await this.#change('EndLogin', { kind: 'end-login', id, expiredBelow }, person);
  }

  get #table(): ReturnType<Replica['state']['table']> {
    return this.#replica.state.table(accessTableName);
  }

  async #read(method: GuardedMethod, caller: Caller): Promise<void> {
    await this.#replica.readBarrier();
    this.#access.check(method, caller);
  }

  async #change(method: GuardedMethod, change: AccessCommand, caller: Caller): Promise<AccessResult['outcome']> {
    const { actor, deadlineMs, origin } = caller;
    const allowedAt = this.#access.check(method, caller);
    const target = 'name' in change ? change.name : change.kind === 'enforce' ? change.enforcement : actor;
    this.#checkHarmless(change, caller);
    await this.#checkFeatures(change);
    await checkCaughtUp(this.#replica, () => this.#checkCapacity(change, actor));
    const body = tableChange(accessTableName, encodeAccessCommand(change), 'role');
    // A logout needs no permission, so no change of permissions may reject it.
    const guard = allowedAt === undefined || change.kind === 'end-login' ? {} : { allowedAt };
    const result = await this.#replica.execute(
      { actor, origin, reason: '', requestId: '', ...guard, body },
      deadlineMs,
    );
    if (result.kind === 'refused') throw rejectionError(body, result);
    if (result.kind !== 'table-changed') throw new InvariantError(`${method} answered with ${result.kind}`);
    const { outcome } = decodeAccessResult(result.result);
    const { revision } = result;
    if (outcome === 'changed') {
      this.#access.changed({ method, actor, origin, target, revision, reason: '', ...grantOf(change) });
    }
    return outcome;
  }

  #checkHarmless(change: AccessCommand, { certificate }: Caller): void {
    if (change.kind === 'enforce' && change.enforcement !== 'on' && this.#access.alwaysEnforces) {
      const next = "remove that key from each member's configuration, and restart the members";
      throw invalidField('enforcement', `is ${change.enforcement}, but this member has auth.enforce; first ${next}`);
    }
    if (change.kind === 'revoke-certificate' && certificate !== undefined && revokes(change, certificate)) {
      const next = 'call with a new certificate, and make that the exception';
      throw invalidField('name', `is ${change.name}, which would revoke the certificate of this call; ${next}`);
    }
  }

  async #checkFeatures(change: AccessCommand): Promise<void> {
    const replica = this.#replica;
    if (change.kind === 'end-login') return needFeature(replica, 'renewal', 'revocations');
    await needFeature(replica, 'name' in change ? 'name' : 'enforcement', 'access-rules');
    if ('serial' in change) await needFeature(replica, 'name', 'revocations');
    if (change.kind === 'renew-token') await needFeature(replica, 'renew', 'token-renewal');
    if (change.kind === 'revoke-one-token') await needFeature(replica, 'id', 'token-renewal');
    if (change.kind === 'put-role' && change.rules.some(({ kind }) => kind !== 'service')) {
      await needFeature(replica, 'role.rules', 'configuration');
    }
    if (change.kind === 'put-role' && change.rules.some(({ verbs }) => verbs.includes('identify'))) {
      await needFeature(replica, 'role.rules', 'identities', 'has identify');
    }
  }

  #checkCapacity(change: AccessCommand, actor: string): void {
    const table = this.#table;
    const isNewRevocation = change.kind === 'revoke-certificate' && revocationIn(table, change) === undefined;
    if (isNewRevocation && table.count('revoked') >= revocationsMax) throw tooMany(revocationsMax, 'revocations');
    if (change.kind === 'end-login') checkLogouts(endedLogins(table, change.expiredBelow), change.id, actor);
    const isNewToken =
      (change.kind === 'put-token' && table.get('name', change.name) === undefined) ||
      (change.kind === 'renew-token' && tokenIn(table, change.hash) === undefined);
    if (isNewToken && table.count('token') >= tokensMax) throw tooMany(tokensMax, 'tokens');
    if (change.kind !== 'put-role') return;
    const others = [...table.records('role')].filter(({ id }) => id !== change.name);
    if (others.length >= rolesMax) throw tooMany(rolesMax, 'roles');
    const bytes = others.reduce((sum, { value }) => sum + value.length, encodeAccessCommand(change).length);
    if (bytes <= rolesBytesMax) return;
    const problem = `would make ${bytes} bytes of all roles together, at most ${rolesBytesMax} are allowed`;
    throw invalidField('role', `${problem}; remove some first`);
  }
}

/** What a change grants, for the audit log. */
function grantOf(change: AccessCommand): Pick<AccessChange, 'rules' | 'identities' | 'message'> {
  if (change.kind === 'put-role') {
    const rules = change.rules.map(
      ({ kind, name, verbs }) => `${verbs.join(',')}=${kind === 'service' ? '' : `${kind}:`}${name}`,
    );
    return { rules, identities: change.identities };
  }
  if ('serial' in change) {
    const except = 'exceptSerial' in change && change.exceptSerial !== '' ? ` except ${change.exceptSerial}` : '';
    const which = change.serial === '' ? `all certificates${except}` : `the certificate ${change.serial}`;
    return { message: `${change.kind === 'revoke-certificate' ? 'revokes' : 'no longer revokes'} ${which}` };
  }
  if (!('expiresMs' in change)) return {};
  return {
    message: change.expiresMs === 0 ? 'never expires' : `expires at ${new Date(change.expiresMs).toISOString()}`,
  };
}

function checkLogouts(ended: readonly string[], id: string, actor: string): void {
  const suffix = loginIdSuffix(actor);
  const own = ended.filter((each) => each.endsWith(suffix));
  if (own.includes(id) || (ended.length < endedLoginsMax && own.length < endedLoginsOfPersonMax)) return;
  const limits = `${endedLoginsOfPersonMax} logouts for a person and ${endedLoginsMax} in all`;
  throw invalidField('renewal', `cannot be ended, since the cluster keeps at most ${limits}; it expires by itself`);
}

function tooMany(max: number, what: string): RollcallError {
  return invalidField('name', `would exceed the limit of ${max} ${what} per cluster; remove some first`);
}
