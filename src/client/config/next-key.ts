// A gradual release keeps the next value of `web/timeout` in the key `web/timeout/.next`.
const nextName = '/.next';

/** @internal */
export function nextKeyOf(key: string): string {
  return `${key}${nextName}`;
}

/**
 * Maps `web/timeout/.next` to `web/timeout`. Returns undefined for an ordinary key.
 * @internal
 */
export function releasedKeyOf(key: string): string | undefined {
  return key.length > nextName.length && key.endsWith(nextName) ? key.slice(0, -nextName.length) : undefined;
}
