// Metadata keys that identify a copy made by `rollcall sync`, in every registry that supports metadata.

/** Its value is the name of the sync that has made the copy. */
export const syncKey = 'rollcall-sync';
/** Its value is the human-readable location of the original. */
export const originKey = 'rollcall-origin';
/** In other registries: its value is the id of the cluster that has the original. */
export const clusterKey = 'rollcall-cluster';

/** Where the original of a copy is. Undefined: the instance is an original. */
export function originOf(metadata: Readonly<Record<string, string>>): string | undefined {
  return Object.hasOwn(metadata, syncKey) ? (metadata[originKey] ?? metadata[syncKey]) : undefined;
}

/** Whether the instance was copied into Rollcall. Its Consul node, if any, belongs to the other registry. */
export function isImported(metadata: Readonly<Record<string, string>> | null | undefined): boolean {
  return metadata?.[syncKey] !== undefined && metadata[originKey] !== undefined;
}
