/** A server's load report, as in ORCA (used by gRPC and Envoy). */
export interface LoadReport {
  /** 0: idle, 1: fully used; may be higher. */
  readonly utilization: number;
  readonly requestsPerSecond: number;
  readonly errorsPerSecond: number;
}

/** How far a measurement may move the share of an instance. */
const factorMax = 10;

/**
 * Estimates the calls per second that a server could handle. Errors count as load, because a server that rejects calls
 * looks idle.
 *
 * @returns Undefined if the report has too little data.
 */
export function capacityOf({ errorsPerSecond, requestsPerSecond, utilization }: LoadReport): number | undefined {
  // Errors alone say nothing of the load: one error a second would look like a server that is nearly idle.
  if (!(requestsPerSecond > 0 && utilization > 0)) return undefined;
  const used = utilization + errorsPerSecond / requestsPerSecond;
  return Number.isFinite(used) ? requestsPerSecond / used : undefined;
}

/** The factor for each server's share. A server of unknown capacity gets 1, the average. */
export function capacityFactors(capacities: readonly (number | undefined)[]): number[] {
  const known = capacities.filter((capacity) => capacity !== undefined);
  const mean = known.reduce((sum, capacity) => sum + capacity, 0) / known.length;
  return capacities.map((capacity) =>
    capacity === undefined ? 1 : Math.min(factorMax, Math.max(1 / factorMax, capacity / mean)),
  );
}
