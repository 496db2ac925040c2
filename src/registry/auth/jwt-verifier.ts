import { hash } from 'node:crypto';
import type * as Jose from 'jose';
import type { Clock } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';

/** Asymmetric algorithms only. With HS256 and the like, anyone who can verify a token can also forge one. */
export const jwtAlgorithms: readonly string[] = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA'.split(
  ' ',
);

export interface JwtLimits {
  /** Characters of a token. */
  readonly tokenUnitsMax: number;
  /** Verified tokens that are cached. */
  readonly verifiedMax: number;
  /** Different tokens that are being verified or wait for it. */
  readonly inFlightMax: number;
  /** Concurrent signature checks: each occupies a pool thread that disk syncs need. */
  readonly atOnceMax: number;
}

export const jwtLimits: JwtLimits = { tokenUnitsMax: 8_192, verifiedMax: 10_000, inFlightMax: 1_024, atOnceMax: 4 };

/** Tolerated clock skew, in seconds, of an issuer whose clock is ahead. */
const aheadMax = 30;
const retryAfterMs = 1_000;
/** The largest valid Date. */
const dateMsMax = 8.64e15;

/** Where the keys of an issuer come from. */
export interface KeySource {
  /** Returns the same object until the keys change. Undefined: they could not be read yet. */
  readonly current: Jose.JSONWebKeySet | undefined;
  /** Reloads the keys, at most once per 30 s. Resolves once no reload is in flight; never rejects. */
  reload(): Promise<void>;
}

export interface JwtIssuer {
  /** The claim `iss` of its tokens. */
  readonly issuer: string;
  /** The claim `aud` must name it. */
  readonly audience: string;
  /** A subset of jwtAlgorithms. */
  readonly algorithms: readonly string[];
  /** The current JWK set. */
  readonly keys: KeySource;
}

export interface VerifiedJwt {
  readonly issuer: string;
  readonly subject: string;
  readonly expiresMs: number;
}

interface Remembered {
  readonly jwt: VerifiedJwt;
  readonly source: KeySource;
  /** After a change of the keys the token is verified again: its key may have been withdrawn. */
  readonly keys: Jose.JSONWebKeySet;
}

/** Verifies the tokens of the configured issuers. It caches hashes of tokens, never a token. */
export class JwtVerifier {
  readonly #jose: typeof Jose;
  readonly #clock: Clock;
  readonly #limits: JwtLimits;
  readonly #issuers: ReadonlyMap<string, JwtIssuer>;
  readonly #finders = new WeakMap<Jose.JSONWebKeySet, Jose.JWTVerifyGetKey>();
  /** By the hash of the token, the oldest first. */
  readonly #verified = new Map<string, Remembered>();
  readonly #inFlight = new Map<string, Promise<VerifiedJwt>>();
  readonly #waiting: (() => void)[] = [];
  #atOnce = 0;

  private constructor(jose: typeof Jose, issuers: readonly JwtIssuer[], clock: Clock, limits: JwtLimits) {
    this.#jose = jose;
    this.#clock = clock;
    this.#limits = limits;
    this.#issuers = new Map(issuers.map((each) => [each.issuer, each]));
  }

  /** Loads jose, which a member without issuers need not wait for. */
  static async open(issuers: readonly JwtIssuer[], clock: Clock, limits = jwtLimits): Promise<JwtVerifier> {
    return new JwtVerifier(await import('jose'), issuers, clock, limits);
  }

  /**
   * Rejects with UNAUTHENTICATED for an invalid token, with OVERLOADED if too many are pending, and with NOT_SERVING if
   * this member has never loaded the issuer's keys: another member may have them.
   */
  async verify(token: string): Promise<VerifiedJwt> {
    const { tokenUnitsMax, inFlightMax } = this.#limits;
    if (token.length > tokenUnitsMax) throw rejected(`has more than ${tokenUnitsMax} characters`);
    const id = hash('sha256', token, 'base64');
    const known = this.#verified.get(id);
    if (known !== undefined) {
      if (known.jwt.expiresMs > this.#clock.wallMs() && known.keys === known.source.current) return known.jwt;
      this.#verified.delete(id);
    }
    const begun = this.#inFlight.get(id);
    if (begun !== undefined) return begun;
    if (this.#inFlight.size >= inFlightMax) {
      throw new RollcallError('OVERLOADED', `${inFlightMax} other tokens are being verified`, { retryAfterMs });
    }
    const verification = this.#verifyNew(token, id).finally(() => this.#inFlight.delete(id));
    this.#inFlight.set(id, verification);
    return verification;
  }

  async #verifyNew(token: string, id: string): Promise<VerifiedJwt> {
    const issuer = this.#issuerOf(token);
    const { current } = issuer.keys;
    let remembered = current === undefined ? undefined : await this.#verifyWith(current, issuer, token);
    if (remembered === undefined || remembered instanceof RollcallError) {
      await issuer.keys.reload();
      const renewed = issuer.keys.current;
      if (renewed === undefined) {
        throw new RollcallError('NOT_SERVING', 'this member has not loaded the keys of the issuer yet', {
          retryAfterMs,
        });
      }
      if (renewed !== current) remembered = await this.#verifyWith(renewed, issuer, token);
    }
    if (remembered === undefined) throw rejected('is signed with a key that its issuer does not publish');
    if (remembered instanceof RollcallError) throw remembered;
    const [oldest] = this.#verified.keys();
    if (oldest !== undefined && this.#verified.size >= this.#limits.verifiedMax) this.#verified.delete(oldest);
    this.#verified.set(id, remembered);
    return remembered.jwt;
  }

  /** Uses the unverified claims. Most invalid tokens have expired, and cost no more than this. */
  #issuerOf(token: string): JwtIssuer {
    let claims: Jose.JWTPayload;
    try {
      claims = this.#jose.decodeJwt(token);
    } catch {
      throw rejected('is not a JWT');
    }
    const issuer = this.#issuers.get(String(claims.iss));
    if (issuer === undefined) throw rejected('is from an issuer that is not configured');
    // jose would apply the clock tolerance to expiry too.
    if (Number(claims.exp) * 1_000 <= this.#clock.wallMs()) throw expired();
    return issuer;
  }

  /** Returns undefined or an error if the token may use a newer key. Not every issuer gives its keys an id. */
  async #verifyWith(
    keys: Jose.JSONWebKeySet,
    issuer: JwtIssuer,
    token: string,
  ): Promise<Remembered | RollcallError | undefined> {
    const { audience, algorithms, keys: source } = issuer;
    const finder = this.#finders.get(keys) ?? this.#jose.createLocalJWKSet(keys);
    this.#finders.set(keys, finder);
    if (this.#atOnce < this.#limits.atOnceMax) this.#atOnce += 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      const { payload } = await this.#jose.jwtVerify(token, finder, {
        issuer: issuer.issuer,
        audience,
        algorithms: [...algorithms],
        requiredClaims: ['exp', 'sub'],
        clockTolerance: aheadMax,
        currentDate: new Date(this.#clock.wallMs()),
      });
      const { exp = 0, sub: subject } = payload;
      if (typeof subject !== 'string' || subject === '') throw rejected('has an empty or non-string subject (sub)');
      const expiresMs = Math.min(exp * 1_000, dateMsMax);
      return { jwt: { issuer: issuer.issuer, subject, expiresMs }, source, keys };
    } catch (error) {
      if (error instanceof this.#jose.errors.JWKSNoMatchingKey) return undefined;
      if (error instanceof RollcallError) throw error;
      const problem =
        error instanceof this.#jose.errors.JWTExpired ? expired() : rejected(this.#problemOf(error, issuer));
      if (error instanceof this.#jose.errors.JWSSignatureVerificationFailed) return problem;
      throw problem;
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#atOnce -= 1;
      else next();
    }
  }

  /** Uses our own messages: jose's errors contain the claims and must not leak. */
  #problemOf(error: unknown, { audience, algorithms }: JwtIssuer): string {
    const { errors } = this.#jose;
    if (error instanceof errors.JWTClaimValidationFailed) {
      if (error.reason === 'missing') return `has no claim "${error.claim}"`;
      if (error.claim === 'aud') return `is not for the audience "${audience}"`;
      return error.claim === 'nbf' ? 'is not valid yet' : `has a malformed claim "${error.claim}"`;
    }
    if (error instanceof errors.JOSEAlgNotAllowed) return `is not signed with ${algorithms.join(' or ')}`;
    if (error instanceof errors.JWSSignatureVerificationFailed) return 'has an invalid signature';
    if (error instanceof errors.JWKSMultipleMatchingKeys) return 'does not say which key of its issuer signed it (kid)';
    // A JOSEError concerns the token; any other error means that the key is too short or corrupt.
    return error instanceof errors.JOSEError ? 'is malformed' : 'cannot be verified with the key of its issuer';
  }
}

function expired(): RollcallError {
  return new RollcallError('UNAUTHENTICATED', 'the token has expired', { facts: { problem: 'expired' } });
}

function rejected(problem: string): RollcallError {
  return new RollcallError('UNAUTHENTICATED', `the token ${problem}`);
}
