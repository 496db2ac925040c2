// The web UI imports this module, so it must not need Node.js.

interface Stored {
  readonly secret?: boolean | undefined;
  /** JSON has it as a string. */
  readonly modifyRevision?: number | string | undefined;
}

/**
 * Whether a gradual release is secret when its share changes, and its key after the promotion. A plain release that is
 * newer than its secret key counts as plain, since that is what `--no-secret` stores.
 */
export function isSecretRelease(present: Stored | undefined, next: Stored | undefined): boolean {
  const isKeyNewer = Number(present?.modifyRevision ?? 0) >= Number(next?.modifyRevision ?? 0);
  return next?.secret === true || (present?.secret === true && isKeyNewer);
}
