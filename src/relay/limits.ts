/** For one relay. */
export const relayLimits = {
  /** Connections that wait for their verdict, or for the end of their rejection. */
  pendingMax: 1_024,
  pendingMsMax: 10_000,
  /** Handshakes that begin in one turn of the event loop, which also renews the lease. */
  handshakesPerTurn: 4,
  /** Concurrent handshakes of one address, so that few finish in one turn. A stalled one counts only briefly. */
  handshakesPerAddress: 16,
  handshakeCountsMs: 1_000,
  connectionsMax: 10_000,
  /** Unless the protocol is HTTP or gRPC, a caller that is silent for this long may wait for the server to speak. */
  silentMs: 1_000,
  /** How often the relay checks that its program listens, while no connection shows that. */
  probeMs: 1_000,
  probeClosedMs: 100,
  /** How often it checks that the program has not begun to listen beyond loopback, as after a reload. */
  examineMs: 5_000,
  /** How long a caller may keep an idle connection that the program has closed. */
  lingerMs: 30_000,
  /** How long the last bytes may take to arrive, before a reset follows them. */
  resetDelayMs: 500,
  /** Different callers between two reports. */
  callersMax: 2_000,
} as const;
