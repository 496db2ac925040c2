import { hash } from 'node:crypto';
import type * as Jose from 'jose';
import type { Clock } from '../../base/clock.ts';
import { RollcallError } from '../../base/errors.ts';

/** Those with a public key. With HS256 and its like, whoever can verify a token can also make one. */
export const jwtAlgorithms: readonly string[] = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA'.split(
  ' ',
);

export interface JwtBounds {
  /** Characters of a token. */
  readonly tokenUnitsMax: number;
  /** Verified tokens that are remembered. */
  readonly verifiedMax: number;
  /** Different tokens that are being verified or wait for it. */
  readonly underWayMax: number;
  /** Signatures that are checked at a time: each takes a thread of the pool that syncs of the disk need. */
  readonly atOnceMax: number;
}

export const jwtBounds: JwtBounds = { tokenUnitsMax: 8_192, verifiedMax: 10_000, underWayMax: 1_024, atOnceMax: 4 };

/** How far the clock of an issuer may be ahead of this one, s. */
const aheadMax = 30;
const retryAfterMs = 1_000;
/** No date is later. */
const dateMsMax = 8.64e15;

/** Where the keys of an issuer come from. */
export interface KeySource {
  /** The same object until the keys change. Undefined: they could not be read yet. */
  readonly current: Jose.JSONWebKeySet | undefined;
  /** Reads them again, unless that began within the last 30 s. Resolves once no reading is under way; never rejects. */
  reload(): Promise<void>;
}

export interface JwtIssuer {
  /** The claim `iss` of its tokens. */
  readonly issuer: string;
  /** The claim `aud` must name it. */
  readonly audience: string;
  /** Some of jwtAlgorithms. */
  readonly algorithms: readonly string[];
  /** The JWK set, as now known. */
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

/** Verifies the tokens of the configured issuers. It remembers hashes of tokens, never a token. */
export class JwtVerifier {
  readonly #jose: typeof Jose;
  readonly #clock: Clock;
  readonly #bounds: JwtBounds;
  readonly #issuers: ReadonlyMap<string, JwtIssuer>;
  readonly #finders = new WeakMap<Jose.JSONWebKeySet, Jose.JWTVerifyGetKey>();
  /** By the hash of the token, the oldest first. */
  readonly #verified = new Map<string, Remembered>();
  readonly #underWay = new Map<string, Promise<VerifiedJwt>>();
  readonly #waiting: (() => void)[] = [];
  #atOnce = 0;

  private constructor(jose: typeof Jose, issuers: readonly JwtIssuer[], clock: Clock, bounds: JwtBounds) {
    this.#jose = jose;
    this.#clock = clock;
    this.#bounds = bounds;
    this.#issuers = new Map(issuers.map((each) => [each.issuer, each]));
  }

  /** Loads jose, which a member without issuers need not wait for. */
  static async open(issuers: readonly JwtIssuer[], clock: Clock, bounds = jwtBounds): Promise<JwtVerifier> {
    return new JwtVerifier(await import('jose'), issuers, clock, bounds);
  }

  /**
   * Rejects with UNAUTHENTICATED and what is wrong with the token, with OVERLOADED if too many others wait, and with
   * NOT_SERVING if this member has never reached the keys of the issuer: another one may have them.
   */
  async verify(token: string): Promise<VerifiedJwt> {
    const { tokenUnitsMax, underWayMax } = this.#bounds;
    if (token.length > tokenUnitsMax) throw refused(`has more than ${tokenUnitsMax} characters`);
    const id = hash('sha256', token, 'base64');
    const known = this.#verified.get(id);
    if (known !== undefined) {
      if (known.jwt.expiresMs > this.#clock.wallMs() && known.keys === known.source.current) return known.jwt;
      this.#verified.delete(id);
    }
    const begun = this.#underWay.get(id);
    if (begun !== undefined) return begun;
    if (this.#underWay.size >= underWayMax) {
      throw new RollcallError('OVERLOADED', `${underWayMax} other tokens are being verified`, { retryAfterMs });
    }
    const verification = this.#verifyNew(token, id).finally(() => this.#underWay.delete(id));
    this.#underWay.set(id, verification);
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
        throw new RollcallError('NOT_SERVING', 'this member has not reached the keys of the issuer yet', {
          retryAfterMs,
        });
      }
      if (renewed !== current) remembered = await this.#verifyWith(renewed, issuer, token);
    }
    if (remembered === undefined) throw refused('is signed with a key that its issuer does not publish');
    if (remembered instanceof RollcallError) throw remembered;
    const [oldest] = this.#verified.keys();
    if (oldest !== undefined && this.#verified.size >= this.#bounds.verifiedMax) this.#verified.delete(oldest);
    this.#verified.set(id, remembered);
    return remembered.jwt;
  }

  /** By what the token says of itself. Most invalid tokens have expired, and cost no more than this. */
  #issuerOf(token: string): JwtIssuer {
    let claims: Jose.JWTPayload;
    try {
      claims = this.#jose.decodeJwt(token);
    } catch {
      throw refused('is not a JWT');
    }
    const issuer = this.#issuers.get(String(claims.iss));
    if (issuer === undefined) throw refused('is of an issuer that is not configured');
    // jose would allow for clocks that differ here as well.
    if (Number(claims.exp) * 1_000 <= this.#clock.wallMs()) throw refused('has expired');
    return issuer;
  }

  /** Undefined, or an error: the key of the token may be a newer one. Not every issuer gives its keys an id. */
  async #verifyWith(
    keys: Jose.JSONWebKeySet,
    issuer: JwtIssuer,
    token: string,
  ): Promise<Remembered | RollcallError | undefined> {
    const { audience, algorithms, keys: source } = issuer;
    const finder = this.#finders.get(keys) ?? this.#jose.createLocalJWKSet(keys);
    this.#finders.set(keys, finder);
    if (this.#atOnce < this.#bounds.atOnceMax) this.#atOnce += 1;
    else await new Promise<void>((go) => this.#waiting.push(go));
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
      if (typeof subject !== 'string' || subject === '') throw refused('has no text as its subject (sub)');
      const expiresMs = Math.min(exp * 1_000, dateMsMax);
      return { jwt: { issuer: issuer.issuer, subject, expiresMs }, source, keys };
    } catch (error) {
      if (error instanceof this.#jose.errors.JWKSNoMatchingKey) return undefined;
      if (error instanceof RollcallError) throw error;
      const problem = refused(this.#problemOf(error, issuer));
      if (error instanceof this.#jose.errors.JWSSignatureVerificationFailed) return problem;
      throw problem;
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#atOnce -= 1;
      else next();
    }
  }

  /** In words of our own: the errors of jose carry the claims, so they go no further either. */
  #problemOf(error: unknown, { audience, algorithms }: JwtIssuer): string {
    const { errors } = this.#jose;
    if (error instanceof errors.JWTExpired) return 'has expired';
    if (error instanceof errors.JWTClaimValidationFailed) {
      if (error.reason === 'missing') return `has no claim "${error.claim}"`;
      if (error.claim === 'aud') return `is not for the audience "${audience}"`;
      return error.claim === 'nbf' ? 'is not valid yet' : `has a malformed claim "${error.claim}"`;
    }
    if (error instanceof errors.JOSEAlgNotAllowed) return `is not signed with ${algorithms.join(' or ')}`;
    if (error instanceof errors.JWSSignatureVerificationFailed) return 'has a wrong signature';
    if (error instanceof errors.JWKSMultipleMatchingKeys) return 'does not say which key of its issuer signed it (kid)';
    // Of the token, as all above, or of a key that is too short or broken.
    return error instanceof errors.JOSEError ? 'is malformed' : 'cannot be verified with the key of its issuer';
  }
}

function refused(problem: string): RollcallError {
  return new RollcallError('UNAUTHENTICATED', `the token ${problem}`);
}
