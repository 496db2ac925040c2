/** How long before it expires a certificate should be renewed: 30 days. */
const renewWithinMs = 30 * 86_400_000;

/** An expiry warning, as in "its certificate expires on 2027-01-31", and what to do about it. */
export interface ExpiryWarning {
  readonly hasExpired: boolean;
  readonly problem: string;
  readonly next: string;
}

/** Returns undefined if the certificate is not due for renewal. */
export function expiryWarning(expiresMs: number, nowMs: number): ExpiryWarning | undefined {
  const leftMs = expiresMs - nowMs;
  if (leftMs > renewWithinMs) return undefined;
  const hasExpired = leftMs <= 0;
  const problem = hasExpired ? 'has expired' : `expires on ${new Date(expiresMs).toISOString().slice(0, 10)}`;
  return { hasExpired, problem, next: 'renew it: `rollcall certs renew`' };
}
