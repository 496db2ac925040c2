import type { Clock } from '../../base/clock.ts';
import type { CompanyLogin } from '../../registry/auth/company-login.ts';
import type { JwtVerifier } from '../../registry/auth/credentials.ts';
import type { MemberConfig } from '../config/config.ts';
import { openJwtVerifier } from './jwt-keys.ts';
import type { ProcessFacts } from '../process-facts.ts';

/** They check the tokens that the cluster does not store. Undefined: not configured. */
export interface Verifiers {
  readonly jwt: JwtVerifier | undefined;
  readonly login: CompanyLogin | undefined;
}

/** Loads only the libraries that the configuration needs. */
export async function openVerifiers(
  config: MemberConfig,
  clock: Clock,
  onFailed: (problem: string) => void,
  facts: ProcessFacts,
): Promise<Verifiers> {
  const jwt = await openJwtVerifier(config.issuers, clock, onFailed, facts.keyFailures);
  if (config.login === undefined) return { jwt, login: undefined };
  const { OidcLogin } = await import('../login/oidc-login.ts');
  const login = await OidcLogin.open({ config: config.login, clock, onFailed });
  facts.loginKeyDigest = login.keyDigest;
  return { jwt, login };
}
