import { type Access, unauthenticated } from './access.ts';
import type { Identity } from './identity.ts';

/** Throws UNAUTHENTICATED if the credential has expired or was revoked since the request arrived. */
export function checkCredential(access: Pick<Access, 'endOf'>, caller: Identity): void {
  if (access.endOf(caller) === undefined) return;
  throw unauthenticated(
    `the credential of ${caller.actor} has expired or was revoked; retry with a valid one`,
    'expired',
  );
}
