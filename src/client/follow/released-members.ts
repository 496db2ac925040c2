// The only module of the resolvers that reads a member's text. It serves members up to version 0.2.0.

/**
 * These members lack the field `drained`, and name some drained instances as "ID: drained" or "ID: draining".
 * @internal
 */
export function drainedInText(excluded: readonly string[]): string[] {
  return excluded.flatMap((line) => /^(\S+): drain/.exec(line)?.[1] ?? []);
}
