export const inventoryLimits = {
  /** In one response. */
  hostsMax: 10_000,
  zonesMax: 1_000,
  instancesMax: 1_000,
  /** With `instanceBytesMax`, they fit into one response. */
  servicesMax: 10_000,
  instanceBytesMax: 1024 * 1024,
  searchBytesMax: 256,
  /** Running and waiting scans of all instances, and likewise of all call histories. */
  scansMax: 32,
} as const;
