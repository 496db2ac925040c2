import * as oidc from 'openid-client';
import { EnvHttpProxyAgent, Agent, fetch } from 'undici';
import type { Clock } from '../../base/clock.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { checkServerName } from '../../base/net/server-name.ts';
import { type Claims, needsUserInfo } from './login-claims.ts';
import type { LoginConfig } from './login-config.ts';
import { readAuthorities, readClientSecret } from './login-files.ts';
import type { Pending } from './login-seals.ts';
import { errorOfUserInfo, isClientRejected } from './provider-errors.ts';

/** What the provider says about a person. */
export interface Person {
  readonly subject: string;
  /** Those of the ID token, and of the user info if the ID token lacks one that matters. */
  readonly claims: Claims;
  /** Undefined: there was none, which is allowed for a renewal. */
  readonly idToken: oidc.IDToken | undefined;
  /** '': there was none. */
  readonly refreshToken: string;
}

type Tokens = oidc.TokenEndpointResponse & Pick<oidc.TokenEndpointResponseHelpers, 'claims'>;

const responseSecondsMax = 8;
/** The provider may spend a refresh token however late it responds, and only its response has the next one. */
const renewalSecondsMax = 120;
const responseBytesMax = 1024 * 1024;
const discoverAgainMs = 600_000;
const usualScopes = ['email', 'profile', 'groups', 'offline_access'];

/** Calls an OpenID Connect provider. It is contacted only for a login, so a member starts without it. */
export class OidcProvider {
  readonly #config: LoginConfig;
  readonly #clock: Clock;
  #known: { readonly metadata: oidc.ServerMetadata; readonly atMs: number } | undefined;
  #discovering: Promise<oidc.ServerMetadata> | undefined;
  /** The way of sending the secret that has worked. Providers fix it for each client, and do not publish that. */
  #sendsSecretInBody: boolean | undefined;

  constructor(config: LoginConfig, clock: Clock) {
    this.#config = config;
    this.#clock = clock;
  }

  async start(redirectUri: string): Promise<{ readonly url: string; readonly pending: Pending }> {
    const metadata = await this.#metadata();
    const { parameters, scopes } = this.#config;
    // Providers reject scopes that they do not know.
    const supported = metadata.scopes_supported ?? ['email', 'profile'];
    const requested = scopes.length > 0 ? scopes : usualScopes.filter((scope) => supported.includes(scope));
    const [state, nonce, verifier] = [oidc.randomState(), oidc.randomNonce(), oidc.randomPKCECodeVerifier()];
    const url = oidc.buildAuthorizationUrl(this.#client(metadata, oidc.None()), {
      ...parameters,
      redirect_uri: redirectUri,
      scope: [...new Set(['openid', ...requested])].join(' '),
      state,
      nonce,
      code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
    });
    return { url: url.href, pending: { redirectUri, state, nonce, verifier } };
  }

  finish({ nonce, redirectUri, state, verifier }: Pending, query: URLSearchParams): Promise<Person> {
    const url = new URL(`${redirectUri}?${query.toString()}`);
    const checks = { expectedNonce: nonce, expectedState: state, pkceCodeVerifier: verifier };
    return this.#person(undefined, (client) => oidc.authorizationCodeGrant(client, url, checks));
  }

  /** @param onReplaced Gets a new refresh token at once: the former one is spent, even if the renewal then fails. */
  renew(refreshToken: string, subject: string, onReplaced: (refreshToken: string) => void): Promise<Person> {
    return this.#person(subject, async (client) => {
      client.timeout = renewalSecondsMax;
      const tokens = await oidc.refreshTokenGrant(client, refreshToken);
      if (tokens.refresh_token !== undefined) onReplaced(tokens.refresh_token);
      return tokens;
    });
  }

  async #person(known: string | undefined, grant: (client: oidc.Configuration) => Promise<Tokens>): Promise<Person> {
    const metadata = await this.#metadata();
    const tokens = await this.#authenticated(metadata, grant);
    const idToken = tokens.claims();
    const subject = idToken?.sub ?? known ?? '';
    const { groupsClaim, nameClaim, requiredClaims } = this.#config;
    const names = nameClaim === undefined ? ['email', 'email_verified'] : [nameClaim];
    const wanted = [groupsClaim, ...Object.keys(requiredClaims), ...(known === undefined ? names : [])];
    const { userinfo_endpoint: endpoint } = metadata;
    const isNeeded = endpoint !== undefined && needsUserInfo(endpoint, idToken, wanted);
    const info = isNeeded ? await this.#userInfo(metadata, tokens.access_token, subject) : {};
    return { subject, claims: { ...info, ...idToken }, idToken, refreshToken: tokens.refresh_token ?? '' };
  }

  async #authenticated(
    metadata: oidc.ServerMetadata,
    grant: (client: oidc.Configuration) => Promise<Tokens>,
  ): Promise<Tokens> {
    // Read each time, since secrets expire.
    const secret = await readClientSecret(this.#config);
    if (secret === '') return grant(this.#client(metadata, oidc.None()));
    const attempt = async (isInBody: boolean): Promise<Tokens> => {
      const tokens = await grant(
        this.#client(metadata, (isInBody ? oidc.ClientSecretPost : oidc.ClientSecretBasic)(secret)),
      );
      this.#sendsSecretInBody = isInBody;
      return tokens;
    };
    const first =
      this.#sendsSecretInBody ??
      metadata.token_endpoint_auth_methods_supported?.includes('client_secret_post') === true;
    try {
      return await attempt(first);
    } catch (error) {
      if (!isClientRejected(error)) throw error;
      return attempt(!first);
    }
  }

  async #userInfo(metadata: oidc.ServerMetadata, accessToken: string, subject: string): Promise<Claims> {
    try {
      return await oidc.fetchUserInfo(this.#client(metadata, oidc.None()), accessToken, subject);
    } catch (error) {
      // An access token for another resource is not valid here. In an outage, the groups must not just vanish.
      const { cause, status } = error as { readonly cause?: { readonly status?: number }; readonly status?: number };
      if ([400, 401, 403].includes(status ?? cause?.status ?? 0)) return {};
      throw errorOfUserInfo(error, this.#config.issuer, metadata.userinfo_endpoint);
    }
  }

  #client(metadata: oidc.ServerMetadata, authentication: oidc.ClientAuth): oidc.Configuration {
    const client = new oidc.Configuration(metadata, this.#config.clientId, undefined, authentication);
    client[oidc.customFetch] = this.#fetch;
    client.timeout = responseSecondsMax;
    for (const change of this.#changes) change(client);
    return client;
  }

  /** The configuration allows plain HTTP only on loopback. */
  get #changes(): ((client: oidc.Configuration) => void)[] {
    return new URL(this.#config.issuer).protocol === 'http:' ? [oidc.allowInsecureRequests] : [];
  }

  #metadata(): Promise<oidc.ServerMetadata> {
    const known = this.#known;
    if (known !== undefined && this.#clock.monotonicMs() - known.atMs < discoverAgainMs) {
      return Promise.resolve(known.metadata);
    }
    return (this.#discovering ??= this.#discover().finally(() => (this.#discovering = undefined)));
  }

  async #discover(): Promise<oidc.ServerMetadata> {
    const { clientId, issuer } = this.#config;
    const options = { [oidc.customFetch]: this.#fetch, timeout: responseSecondsMax, execute: this.#changes };
    const metadata = (await oidc.discovery(new URL(issuer), clientId, undefined, undefined, options)).serverMetadata();
    this.#known = { metadata, atMs: this.#clock.monotonicMs() };
    return metadata;
  }

  readonly #fetch: oidc.CustomFetch = async (url, { body, headers, method, redirect, signal }) => {
    const ca = await readAuthorities(this.#config);
    const tls = { allowH2: false, checkServerIdentity: checkServerName, ...(ca !== undefined && { ca }) };
    const options = { allowH2: false, connect: tls, maxResponseSize: responseBytesMax };
    const isLocal = isLoopback(new URL(url).hostname.replace(/^\[|\]$/g, ''));
    const dispatcher = isLocal ? new Agent(options) : new EnvHttpProxyAgent({ ...options, requestTls: tls });
    try {
      const text = body instanceof URLSearchParams ? body.toString() : null;
      const response = await fetch(url, { body: text, headers, method, redirect, signal: signal ?? null, dispatcher });
      const content = await response.arrayBuffer();
      const init = { status: response.status, headers: [...response.headers] };
      return new Response(content.byteLength === 0 ? null : content, init);
    } finally {
      await dispatcher.destroy();
    }
  };
}
