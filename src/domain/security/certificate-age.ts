/** A certificate is due for renewal in its last 30 days. */
const renewWithinMs = 30 * 86_400_000;
/** A short-lived one is due in its last quarter. Tools such as cert-manager renew while a third is left. */
const renewWithinShare = 1 / 4;

/** When a certificate is valid, Unix ms. */
export interface Validity {
  /** 0: unknown, as with members of earlier versions. */
  readonly validFromMs: number;
  readonly expiresMs: number;
}

/** An expiry warning, as in "its certificate expires on 2027-01-31", and what to do about it. */
export interface ExpiryWarning {
  readonly hasExpired: boolean;
  readonly problem: string;
  readonly next: string;
}

/** How long before its expiry a certificate is due for renewal. */
export function renewalMs({ expiresMs, validFromMs }: Validity): number {
  return validFromMs === 0 ? renewWithinMs : Math.min(renewWithinMs, (expiresMs - validFromMs) * renewWithinShare);
}

/** Returns undefined if the certificate is not due for renewal. */
export function expiryWarning(validity: Validity, nowMs: number): ExpiryWarning | undefined {
  const { expiresMs } = validity;
  const leftMs = expiresMs - nowMs;
  if (leftMs > renewalMs(validity)) return undefined;
  const hasExpired = leftMs <= 0;
  const problem = hasExpired ? 'has expired' : `expires on ${new Date(expiresMs).toISOString().slice(0, 10)}`;
  return { hasExpired, problem, next: 'renew it: `rollcall certs renew`, or with your own CA' };
}
