/** How long before it expires a certificate should be renewed: 30 days. */
const renewWithinMs = 30 * 86_400_000;

/** What is wrong with the age of a certificate, as in "its certificate expires on 2027-01-31", and what to do. */
export interface CertificateTrouble {
  readonly hasExpired: boolean;
  readonly problem: string;
  readonly next: string;
}

/** Undefined: the certificate is good for longer. */
export function certificateTrouble(expiresMs: number, nowMs: number): CertificateTrouble | undefined {
  const leftMs = expiresMs - nowMs;
  if (leftMs > renewWithinMs) return undefined;
  const hasExpired = leftMs <= 0;
  const problem = hasExpired ? 'has expired' : `expires on ${new Date(expiresMs).toISOString().slice(0, 10)}`;
  return { hasExpired, problem, next: 'renew it: `rollcall certs renew`' };
}
