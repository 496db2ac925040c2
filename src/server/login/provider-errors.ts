import * as oidc from 'openid-client';
import { RollcallError } from '../../domain/errors.ts';
import { loginEnded, unauthenticated } from '../../registry/auth/access.ts';

const quotedMax = 300;

/** Whether the provider has not accepted the id or secret of the client. */
export function isClientRejected(error: unknown): boolean {
  if (error instanceof oidc.WWWAuthenticateChallengeError) return true;
  return error instanceof oidc.ResponseBodyError && ['invalid_client', 'unauthorized_client'].includes(error.error);
}

/** UNAUTHENTICATED if only a new login can help, otherwise LOGIN_UNAVAILABLE. Never repeats a token or claim. */
export function errorOfProvider(error: unknown, issuer: string): RollcallError {
  if (error instanceof RollcallError) return error;
  if (isClientRejected(error)) {
    return unavailable(issuer, 'does not accept this client; check auth.oidc.clientId and clientSecretFile');
  }
  const isResponse = error instanceof oidc.AuthorizationResponseError || error instanceof oidc.ResponseBodyError;
  // Keycloak says `not_allowed` if a person lacks its role for offline_access.
  if (isResponse && ['invalid_scope', 'not_allowed'].includes(error.error)) {
    const next = 'an administrator must allow it there, or list the others in auth.oidc.scopes';
    return unavailable(issuer, `refuses a scope that members request: ${quoted(error)}; ${next}`);
  }
  if (error instanceof oidc.AuthorizationResponseError) {
    return unauthenticated(`the provider has refused the login: ${quoted(error)}`);
  }
  if (error instanceof oidc.ResponseBodyError) {
    const isFinal = error.status !== 429 && !['server_error', 'temporarily_unavailable'].includes(error.error);
    if (isFinal) return loginEnded(`the provider has refused the login: ${quoted(error)}`);
    return unavailable(issuer, `has failed: ${quoted(error)}`);
  }
  return unavailable(issuer, `cannot be used: ${causeOf(error)}`);
}

/** Names the address, since it may be on another host than the issuer. */
export function errorOfUserInfo(error: unknown, issuer: string, endpoint: string = ''): RollcallError {
  return unavailable(issuer, `cannot be used for the user info at ${printable(endpoint)}: ${causeOf(error)}`);
}

export function unavailable(issuer: string, problem: string): RollcallError {
  return new RollcallError('LOGIN_UNAVAILABLE', `the login provider ${issuer} ${problem}`);
}

function quoted({ error, error_description: description }: { error: string; error_description?: unknown }): string {
  return printable(typeof description === 'string' ? `${error} (${description})` : error);
}

function printable(text: string): string {
  return text.replaceAll(/\p{Cc}+/gu, ' ').slice(0, quotedMax);
}

/** The library wraps the error that says what happened. */
function causeOf(error: unknown): string {
  const { cause, code = '', message, name } = error as NodeJS.ErrnoException;
  if (cause instanceof Error) return causeOf(cause);
  const { attribute, body, status } = (cause ?? {}) as { attribute?: string; body?: unknown; status?: number };
  if (name === 'TimeoutError' || name === 'AbortError') return 'it does not respond';
  if (status !== undefined) {
    return status === 200 ? 'it responds with something other than JSON' : `it responds with status ${status}`;
  }
  if (attribute === 'issuer') {
    const own = printable(String((body as { readonly issuer: unknown }).issuer));
    return `it calls itself "${own}"; write exactly that as auth.oidc.issuer`;
  }
  if (/SELF_SIGNED|UNABLE_TO_(?:GET|VERIFY)/.test(code)) return `${message}; name its CA as auth.oidc.ca`;
  if (code === 'OAUTH_JWT_TIMESTAMP_CHECK_FAILED') return `${message}; compare its clock with that of the member`;
  return printable(message || code);
}
