import type { IdentityPaths } from '../client/mutual-tls/identity-files.ts';

/** The variables from which the libraries take their identity. */
export function identityVariables({ certificate, key, roots }: IdentityPaths): Readonly<Record<string, string>> {
  return { ROLLCALL_IDENTITY: certificate, ROLLCALL_IDENTITY_KEY: key, ROLLCALL_IDENTITY_ROOTS: roots };
}
