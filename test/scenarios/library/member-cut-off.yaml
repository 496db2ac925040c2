description: A session leaves a member that is cut off from its peers, before its lease expires.
members: 3
callers: library-http
steps:
  - backends: { own: { registration: none } }
  - link: { from: callers, to: [leader, follower-2], state: refused }
  - callers: { start: all }
  - driver: { op: register, args: { service: $caller, id: one, address: $address(own), port: $port(own), ttlMs: 15000 } }
  - link: { from: callers }
  - peerLink: { from: follower-1, state: cut }
  - holdMs: 20000
  # Shows that the member is really without a leader.
  - link: { from: providers, to: [leader, follower-2], state: refused }
  - rollcall: { args: services --timeout 5s, via: providers, exit: 5, output: leader, await: true }
  - peerLink: { from: follower-1, state: open }
  - rollcall: { callers: all, args: history $caller, output: '\b1 change\b', await: true }
