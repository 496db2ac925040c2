import { hash } from 'node:crypto';
import type { Login, RenewLoginResponse } from '../../gen/responses.ts';
import type { Identity } from './identity.ts';

/** The tokens of a company login begin with this. */
export const loginTokenPrefix = 'rcl_';

/** The methods that a caller needs before it has a credential. They ignore any that it sends. */
export const loginMethods: ReadonlySet<string> = new Set([
  'GetLoginProvider',
  'StartLogin',
  'FinishLogin',
  'RenewLogin',
  'EndLogin',
]);

/** Whether a role or the administrators name a group. Such groups come first if not all fit into a token. */
export type IsNamed = (group: string) => boolean;

/** One login of a person, across its renewals. */
export interface OpenLogin {
  readonly id: string;
  readonly actor: string;
}

export type Renewed = RenewLoginResponse & { readonly login: Login };

/** Logs people in at an OpenID Connect provider. Rejects with UNAUTHENTICATED, LOGIN_UNAVAILABLE or OVERLOADED. */
export interface CompanyLogin {
  readonly issuer: string;
  start(redirectUri: string): Promise<{ readonly url: string; readonly pending: string }>;
  finish(pending: string, query: string, isNamed: IsNamed, address: string): Promise<Login>;
  renew(renewal: string, isNamed: IsNamed): Promise<Renewed>;
  /** Undefined: it has expired. */
  loginOf(renewal: string): Promise<OpenLogin | undefined>;
  /** Needs no provider. */
  verify(token: string): Promise<Identity>;
}

/** Ids sort by the time at which their login ends, so that ended ones are easy to forget. @param endsMs Unix ms. */
export function loginIdAt(endsMs: number, random: string = ''): string {
  return `${Math.floor(endsMs).toString(36).padStart(9, '0')}${random}`;
}

/** The ids of a person's logins end with this, so that one person cannot use up the logouts of all. */
export function loginIdSuffix(actor: string): string {
  return `.${hash('sha256', actor, 'base64url').slice(0, 8)}`;
}
