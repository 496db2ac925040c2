// A copy that `rollcall sync` has made says so in its metadata, in each registry that has metadata.

/** Its value is the name of the sync that has made the copy. */
export const syncKey = 'rollcall-sync';
/** Its value says for people where the original is. */
export const originKey = 'rollcall-origin';
/** In other registries: its value is the id of the cluster that has the original. */
export const clusterKey = 'rollcall-cluster';

/** Where the original of a copy is. Undefined: the instance is an original. */
export function originOf(metadata: Readonly<Record<string, string>>): string | undefined {
  return Object.hasOwn(metadata, syncKey) ? (metadata[originKey] ?? metadata[syncKey]) : undefined;
}
