/** Selects the instances whose leases expire. */
export interface ExpireOptions {
  /** Default `default`. */
  readonly namespace?: string | undefined;
  readonly service: string;
  /** Default: all instances of the service. */
  readonly id?: string | undefined;
}

/** A registry for tests. Stop it at the end, or the process does not end. */
export interface TestRegistry {
  /** `host:port`, for the option `servers` of a client and for the environment variable ROLLCALL_SERVER. */
  readonly address: string;
  /**
   * Ends the lease of an instance, or those of all instances of a service, as if nobody had renewed them in time. All
   * instances on such a lease leave. Resolves once they have left; rejects if no such instance has a lease.
   */
  expire(options: ExpireOptions): Promise<void>;
  /** Breaks all connections and accepts no new ones, as in an outage. Leases can still expire. */
  disconnect(): void;
  /** Ends `disconnect`. */
  reconnect(): void;
  /** Stops responding, like a frozen process: connections stay open, and no lease expires. */
  pause(): void;
  /** Ends `pause`, and handles the requests received during it. */
  resume(): void;
  /** Breaks all connections, frees the port and removes the data. Rejects if the registry has failed. */
  stop(): Promise<void>;
}
