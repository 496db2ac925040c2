/** Hex digits of the tag: see `rejoinedId`. */
const tagDigits = 8;
const rejoined = new RegExp(`^([^.]+)\\.[0-9a-f]{${tagDigits}}$`);

/**
 * The id under which a member rejoins after losing its data directory: `a.4f09c2d1` for member a. The tag comes from
 * the new directory, so the id is stable across restarts and differs for each directory. Configured ids cannot contain
 * a dot, so they never collide with it.
 */
export function rejoinedId(configuredId: string, directoryId: string): string {
  return `${configuredId}.${directoryId.slice(0, tagDigits)}`;
}

/** The id in a member's configuration: `a` for `a.4f09c2d1`, and for `a`. */
export function configuredIdOf(memberId: string): string {
  return rejoined.exec(memberId)?.[1] ?? memberId;
}

/** Whether a certificate issued to `certifiedId` is valid for `memberId`: the same id, or its rejoined form. */
export function certifies(certifiedId: string, memberId: string): boolean {
  return certifiedId === memberId || certifiedId === configuredIdOf(memberId);
}
