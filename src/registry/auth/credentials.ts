import { RollcallError } from '../../domain/errors.ts';
import { tokenPrefix } from '../../domain/security/token-text.ts';
import { type Access, type EarlyCheck, loginEnded, unauthenticated } from './access.ts';
import { type CompanyLogin, loginTokenPrefix } from './company-login.ts';
import type { ClientIdentities } from './connections.ts';
import { anonymous, type Identity } from './identity.ts';

/** Verifies tokens from external issuers, such as Kubernetes. */
export interface JwtVerifier {
  /** Rejects with UNAUTHENTICATED. */
  verify(token: string): Promise<{ readonly issuer: string; readonly subject: string; readonly expiresMs: number }>;
}

export interface CredentialsOptions {
  readonly access: Access;
  /** Undefined: the member has no TLS. */
  readonly connections: ClientIdentities | undefined;
  /** Undefined: none are accepted. */
  readonly jwt: JwtVerifier | undefined;
  /** Default: there is no company login. */
  readonly login?: Pick<CompanyLogin, 'verify'> | undefined;
}

/** A token's identity, or why the token is invalid. */
export type TokenResult = Identity | RollcallError;

/** The limit of the actor field in a log entry. */
const actorBytesMax = 256;

/** Authenticates callers: by the token of the call, otherwise by the certificate of its connection. */
export class Credentials {
  readonly #options: CredentialsOptions;
  #reviewedRevision = 0;

  constructor(options: CredentialsOptions) {
    this.#options = options;
  }

  /** Why a call without a token is rejected; undefined: it is not. */
  rejectionOf(connectionId: string): string | undefined {
    const { access, connections } = this.#options;
    const identity = connections?.identityOf(connectionId);
    return connections?.rejectionOf(connectionId) ?? (identity && access.removalOf(identity));
  }

  /** Closes the connections of revoked certificates. Cheap unless the permissions have changed. */
  closeRevoked(): void {
    const { access, connections } = this.#options;
    if (access.revision === this.#reviewedRevision) return;
    this.#reviewedRevision = access.revision;
    connections?.closeWhere((identity) => access.removalOf(identity) !== undefined);
  }

  /** Verifies an external or login token. Returns undefined for other tokens, which `identityOf` checks synchronously. */
  verify(token: string | undefined): Promise<TokenResult> | undefined {
    const { access, jwt } = this.#options;
    if (token?.startsWith(loginTokenPrefix) === true && !access.knows(token)) return this.#ofLogin(token);
    if (jwt === undefined || token === undefined || this.#isOurs(token)) return undefined;
    return jwt.verify(token).then(
      ({ issuer, subject, expiresMs }) => jwtIdentity(issuer, subject, expiresMs),
      (error: unknown) => {
        if (error instanceof RollcallError) return access.lag() ?? error;
        throw error;
      },
    );
  }

  /**
   * Throws UNAUTHENTICATED if neither the connection nor the token is valid.
   *
   * @param connectionId The result of `connectionIdOf`.
   * @param verified The result of `verify` for the token.
   * @param isProbe The caller only asks what a token may do. Without a token, the rejection is not recorded.
   */
  identityOf(
    connectionId: string,
    token: string | undefined,
    verified: TokenResult | undefined,
    isProbe: boolean = false,
  ): Identity {
    const rejection = this.rejectionOf(connectionId);
    const connected = this.#options.connections?.identityOf(connectionId) ?? { actor: anonymous };
    // A member that joins may have the token of some client in its environment.
    if (rejection === undefined && connected.actor.startsWith('member:')) return connected;
    const named = verified ?? this.#ofToken(token);
    if (named === undefined) {
      if (rejection === undefined) return connected;
      if (isProbe && connected.actor === anonymous) throw unauthenticated(rejection);
      throw this.connectionRejected(connectionId, rejection);
    }
    if (!(named instanceof RollcallError)) return named;
    if (rejection !== undefined) throw this.#recorded(isProbe ? 'ProbeToken' : 'Authenticate', named, connectionId);
    // As long as permissions are not enforced, a bad token does no harm.
    return { ...connected, problem: named };
  }

  /** Records a rejection from `rejectionOf`, and returns it as the call's error. */
  connectionRejected(connectionId: string, rejection: string): RollcallError {
    this.#options.connections?.closeSoon(connectionId);
    return this.#recorded('Authenticate', unauthenticated(rejection), connectionId);
  }

  #recorded(method: EarlyCheck, error: RollcallError, connectionId: string): RollcallError {
    const { access, connections } = this.#options;
    const origin = connections?.originOf(connectionId);
    // A closed connection, or a member that is not ready, says nothing about the credential.
    if (origin !== undefined && error.reason === 'UNAUTHENTICATED')
      access.authenticationFailed(method, connections?.identityOf(connectionId)?.actor ?? anonymous, origin, error);
    return error;
  }

  async #ofLogin(token: string): Promise<TokenResult> {
    const { access, login } = this.#options;
    if (login === undefined) return unauthenticated('this member has no company login: it lacks auth.oidc');
    try {
      const identity = await login.verify(token);
      return access.isLoginEnded(identity.loginId ?? '') ? loggedOut() : identity;
    } catch (error) {
      if (error instanceof RollcallError) return error;
      throw error;
    }
  }

  /** Imported tokens lack our prefix. */
  #isOurs(token: string): boolean {
    return token.startsWith(tokenPrefix) || this.#options.access.knows(token);
  }

  #ofToken(token: string | undefined): TokenResult | undefined {
    const { access } = this.#options;
    if (token === undefined) return undefined;
    if (!this.#isOurs(token)) {
      const what = 'this cluster has no such token, and this member does not know its issuer';
      const next = 'copy the token completely, or see auth.jwt in the configuration of the member';
      return access.lag() ?? unauthenticated(`${what}: ${next}`);
    }
    try {
      return access.ofToken(token);
    } catch (error) {
      if (error instanceof RollcallError) return error;
      throw error;
    }
  }
}

export function loggedOut(): RollcallError {
  return loginEnded('this login has ended with a logout');
}

/** Extracts the token from an `authorization` header. */
export function bearerToken(header: string | undefined): string | undefined {
  return header === undefined ? undefined : /^bearer +(\S+)$/i.exec(header)?.[1];
}

function jwtIdentity(issuer: string, subject: string, expiresMs: number): TokenResult {
  const actor = `jwt:${issuer}:${subject}`;
  if (Buffer.byteLength(actor) <= actorBytesMax) return { actor, expiresMs };
  const what = `issuer and subject of the token have more than ${actorBytesMax} bytes together`;
  return unauthenticated(`${what}; use a certificate, or a token from \`rollcall token create\``);
}
