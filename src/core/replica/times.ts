/** The times of a replica, derived from the configured ticks. */
export interface ReplicaTimes {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  /** The longest election timeout, ms. */
  readonly electionTimeoutMs: number;
  /** Calls end within two election timeouts. */
  readonly callTimeoutTicks: number;
  /** Half an election timeout, ms. A longer pause of the event loop is a stall. */
  readonly stallMs: number;
}

export function replicaTimes(
  tickMs: number,
  heartbeatTicks: number,
  electionTicksMin: number,
  electionTicksMax: number,
): ReplicaTimes {
  return {
    tickMs,
    heartbeatTicks,
    electionTicksMin,
    electionTicksMax,
    electionTimeoutMs: tickMs * electionTicksMax,
    // One tick less, since a call may arrive just before a tick, and its response leaves after another.
    callTimeoutTicks: electionTicksMax * 2 - 1,
    stallMs: (tickMs * electionTicksMin) / 2,
  };
}
