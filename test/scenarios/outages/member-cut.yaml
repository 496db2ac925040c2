description: The callers' member is cut from the leader, and later from all peers. Then all instances are replaced.
callers: [library, gateway, dnsmasq, envoy-http, consul]
members: 3
isolated: true
target: { nearestMember: a }
# On a busy machine, an election would move the leader away from the cut.
configuration: { raft: { electionTicksMin: 50, electionTicksMax: 100 } }
limits:
  cut from all members: dnsmasq
steps:
  - rollcall: fail-open web full
  - link: { from: providers, to: a, state: refused }
  - backends: { first: {} }
  - link: { from: callers, to: [b, c], state: refused }
  - callers: { start: all }
  - await: { to: first, count: 10 }
  - rollcall: { args: cluster transfer b, await: true }
  - link: { from: callers }
  - peerLink: { from: a, to: b, state: cut }
  - backends: { second: {} }
  - deregister: first
  - crash: first
  - measure: { feature: cut from the leader, to: second }

  - peerLink: { from: a, state: open }
  - link: { from: callers, to: [b, c], state: refused }
  - backends: { third: {} }
  - deregister: second
  - await: { to: third }
  - link: { from: callers }
  - peerLink: { from: a, state: cut }
  - backends: { fourth: {} }
  - deregister: third
  - crash: third
  - measure: { feature: cut from all members, to: fourth }
