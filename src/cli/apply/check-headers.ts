import type { HealthCheck } from '../../client/types.ts';

/** The values of headers are often credentials, so `apply` prints none. */
export function withoutHeaderValues(check: HealthCheck): HealthCheck {
  return check.headers ? { ...check, headers: check.headers.map(({ name }) => ({ name, value: '(secret)' })) } : check;
}
