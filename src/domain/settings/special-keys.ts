// The web UI imports this module, so it must not need Node.js.

/** A gradual release keeps the next value of `web/timeout` in the key `web/timeout/.next`. */
const nextName = '/.next';

/** The name of a key with the schema of all keys beside and below it. */
export const schemaName = '.schema';

export function nextKeyOf(key: string): string {
  return `${key}${nextName}`;
}

/** Maps `web/timeout/.next` to `web/timeout`. Returns undefined for an ordinary key. */
export function releasedKeyOf(key: string): string | undefined {
  return key.length > nextName.length && key.endsWith(nextName) ? key.slice(0, -nextName.length) : undefined;
}

export function isSchemaKey(key: string): boolean {
  return key === schemaName || key.endsWith(`/${schemaName}`);
}
