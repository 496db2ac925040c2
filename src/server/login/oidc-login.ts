import { randomBytes } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { Login } from '../../gen/responses.ts';
import { loginEnded, unauthenticated } from '../../registry/auth/access.ts';
import {
  type CompanyLogin,
  type IsNamed,
  loginIdAt,
  loginIdSuffix,
  loginTokenPrefix,
  type OpenLogin,
  type Renewed,
} from '../../registry/auth/company-login.ts';
import type { Identity } from '../../registry/auth/identity.ts';
import { actorOf, checkRequired, claimAt, groupsOf } from './login-claims.ts';
import type { LoginConfig } from './login-config.ts';
import { readKey } from './login-files.ts';
import { LoginSeals, type Opened, type Sealed, type Session } from './login-seals.ts';
import { OidcProvider, type Person } from './oidc-provider.ts';
import { errorOfProvider, unavailable } from './provider-errors.ts';
import { Renewals } from './renewals.ts';

const loginLimits = {
  /** A changed group or a blocked account takes effect after this at the latest, if the login can be renewed. */
  tokenMsMax: 900_000,
  pendingMs: 900_000,
  /** Logins that wait for the provider. Renewals count apart, since anybody can begin a login. */
  inFlightMax: 64,
  /** Of those logins, so that one machine cannot keep everybody out. */
  inFlightOfAddressMax: 16,
} as const;

export interface OidcLoginOptions {
  readonly config: LoginConfig;
  readonly clock: Clock;
  /** Called for a failure that an operator must correct, at most once a minute. */
  readonly onFailed: (problem: string) => void;
}

/** The company login. A member is the provider's client, and gives each person a token of its own. */
export class OidcLogin implements CompanyLogin {
  readonly #options: OidcLoginOptions;
  readonly #seals: LoginSeals;
  readonly #provider: OidcProvider;
  readonly #inFlight = { logins: 0, renewals: 0 };
  readonly #finishing = new Map<string, number>();
  readonly #renewals: Renewals;
  #reportedMs = -Infinity;

  private constructor(options: OidcLoginOptions, key: string) {
    const { clock, config } = options;
    this.#options = options;
    this.#seals = new LoginSeals(key, `${config.issuer} ${config.clientId}`, clock);
    this.#provider = new OidcProvider(config, clock);
    this.#renewals = new Renewals({
      clock,
      loginMs: config.hours * 3_600_000,
      renew: (renewal, isNamed) => this.#renew(renewal, isNamed),
      lateError: () => unavailable(config.issuer, 'cannot be used: it does not respond'),
    });
  }

  /** Rejects with LoginFileError. */
  static async open(options: OidcLoginOptions): Promise<OidcLogin> {
    return new OidcLogin(options, await readKey(options.config));
  }

  get issuer(): string {
    return this.#options.config.issuer;
  }

  get keyDigest(): string {
    return this.#seals.digest;
  }

  async start(redirectUri: string): Promise<{ readonly url: string; readonly pending: string }> {
    const { url, pending } = await this.#call('logins', () => this.#provider.start(redirectUri));
    return { url, pending: await this.#seals.seal('pending', pending, this.#nowMs + loginLimits.pendingMs) };
  }

  async finish(sealed: string, query: string, isNamed: IsNamed, address: string): Promise<Login> {
    const { groupsClaim, hours, nameClaim = '' } = this.#options.config;
    const pending = valid(await this.#seals.open('pending', sealed), 'the attempt to log in').content;
    const parameters = new URLSearchParams(query);
    if (parameters.get('state') !== pending.state) {
      throw loginEnded("the provider's response belongs to another login: its state differs");
    }
    const person = await this.#callFor(address, () => this.#provider.finish(pending, parameters));
    const { claims, idToken, refreshToken, subject } = person;
    const warnings: string[] = [];
    const actor = actorOf(claims, nameClaim, (text) => warnings.push(text));
    const endsMs = Math.min(this.#nowMs + hours * 3_600_000, refreshToken === '' ? expiryOf(person) : Infinity);
    const id = loginIdAt(endsMs, randomBytes(12).toString('base64url')) + loginIdSuffix(actor);
    const hasGroupsInIdToken = claimAt(idToken ?? {}, groupsClaim) !== undefined;
    return this.#login({ id, actor, subject, endsMs, refreshToken, hasGroupsInIdToken }, person, isNamed, warnings);
  }

  renew(renewal: string, isNamed: IsNamed): Promise<Renewed> {
    return this.#renewals.renew(renewal, isNamed);
  }

  async loginOf(renewal: string): Promise<OpenLogin | undefined> {
    const opened = await this.#seals.open('renewal', renewal);
    return opened === 'expired' ? undefined : valid(opened, 'the login').content;
  }

  async verify(token: string): Promise<Identity> {
    const opened = await this.#seals.open('token', token.slice(loginTokenPrefix.length));
    const { content, expiresMs } = valid(opened, 'the login');
    return { actor: content.actor, groups: content.groups, loginId: content.id, expiresMs };
  }

  get #nowMs(): number {
    return Math.floor(this.#options.clock.wallMs());
  }

  async #renew(renewal: string, isNamed: IsNamed): Promise<Renewed> {
    const session = valid(await this.#seals.open('renewal', renewal), 'the login').content;
    const { hasGroupsInIdToken, refreshToken, subject } = session;
    if (refreshToken === '') throw loginEnded('the provider does not renew this login');
    let next = session;
    const onReplaced = (replacement: string): void => void (next = { ...session, refreshToken: replacement });
    let person: Person;
    try {
      person = await this.#call('renewals', () => this.#provider.renew(refreshToken, subject, onReplaced));
    } catch (error) {
      if (next === session || !(error instanceof RollcallError) || error.reason !== 'LOGIN_UNAVAILABLE') throw error;
      const none = { token: '', validMs: 0, lastsMs: 0, identity: '', groups: [], warnings: [] };
      const login = { ...none, renewal: await this.#seals.seal('renewal', next, next.endsMs) };
      return { login, problem: error.message };
    }
    if (person.subject !== subject) throw loginEnded('the provider has named another person');
    const hasGroups = claimAt(person.claims, this.#options.config.groupsClaim) !== undefined;
    if (hasGroupsInIdToken && person.idToken === undefined && !hasGroups) {
      throw loginEnded('the provider does not confirm your groups when it renews a login');
    }
    return { login: await this.#login(next, person, isNamed, []), problem: '' };
  }

  async #login(session: Session, person: Person, isNamed: IsNamed, warnings: string[]): Promise<Login> {
    const { actor, endsMs, id, refreshToken } = session;
    checkRequired(person.claims, this.#options.config.requiredClaims);
    const groups = groupsOf(person.claims, this.#options.config.groupsClaim, isNamed, (text) => warnings.push(text));
    const nowMs = this.#nowMs;
    const renewByMs = Math.min(nowMs + loginLimits.tokenMsMax, expiryOf(person));
    const expiresMs = refreshToken === '' ? endsMs : Math.min(endsMs, renewByMs);
    if (expiresMs <= nowMs)
      throw unauthenticated("the login has expired; log in again, or check the provider's clock", 'login-ended');
    return {
      token: loginTokenPrefix + (await this.#seals.seal('token', { id, actor, groups }, expiresMs)),
      validMs: expiresMs - nowMs,
      renewal: await this.#seals.seal('renewal', session, endsMs),
      lastsMs: endsMs - nowMs,
      identity: actor,
      groups,
      warnings,
    };
  }

  async #callFor<Result>(address: string, call: () => Promise<Result>): Promise<Result> {
    const count = this.#finishing.get(address) ?? 0;
    if (count >= loginLimits.inFlightOfAddressMax) throw overloaded(`${count} other logins from your address`);
    this.#finishing.set(address, count + 1);
    try {
      return await this.#call('logins', call);
    } finally {
      const left = (this.#finishing.get(address) ?? 0) - 1;
      if (left > 0) this.#finishing.set(address, left);
      else this.#finishing.delete(address);
    }
  }

  async #call<Result>(kind: 'logins' | 'renewals', call: () => Promise<Result>): Promise<Result> {
    const { clock, onFailed } = this.#options;
    if (this.#inFlight[kind] >= loginLimits.inFlightMax) throw overloaded(`${loginLimits.inFlightMax} other ${kind}`);
    this.#inFlight[kind] += 1;
    try {
      return await call();
    } catch (thrown) {
      const error = errorOfProvider(thrown, this.issuer);
      if (error.reason === 'LOGIN_UNAVAILABLE' && clock.monotonicMs() - this.#reportedMs >= 60_000) {
        this.#reportedMs = clock.monotonicMs();
        onFailed(error.message);
      }
      throw error;
    } finally {
      this.#inFlight[kind] -= 1;
    }
  }
}

function overloaded(others: string): RollcallError {
  return new RollcallError('OVERLOADED', `${others} wait for the provider; try again later`, { retryAfterMs: 1_000 });
}

/** Unix ms. */
function expiryOf({ idToken }: Person): number {
  return idToken === undefined ? Infinity : Math.floor(idToken.exp * 1_000);
}

function valid<Content>(opened: Opened<Content>, what: string): Sealed<Content> {
  if (typeof opened !== 'string') return opened;
  if (opened === 'expired') throw loginEnded(`${what} has expired`);
  const cause = 'it is of another cluster, or auth.oidc has changed or differs between the members';
  throw loginEnded(`${what} is not valid here: ${cause}`);
}
