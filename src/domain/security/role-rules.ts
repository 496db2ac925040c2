/**
 * In place of a service, the rule `read=role:*` lets a caller list the roles. No service has this name, and no other
 * pattern covers it.
 */
export const allRoles = 'role:*';

/** Members accept such identities, but they hardly do what their author meant. */
export function wildcardWarnings(identities: readonly string[]): string[] {
  return identities
    .filter((identity) => identity.includes('*'))
    .map((identity) => `${identity} matches only that very name, since an identity has no wildcard; name each in full`);
}
