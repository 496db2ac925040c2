description: A primary with the policy off gets no call without its check or its lease, although its port is open.
callers: [library, gateway, dnsmasq, envoy-http, consul]
target: { service: db }
steps:
  - rollcall: fail-open * full
  - rollcall: fail-open db off
  - backends: { old: { service: db, registration: session, ttlMs: 10000, check: true, checkMs: 3000 } }
  - callers: { start: all }
  - await: { to: old, count: 10 }
  - respond: { backends: old, checks: hang }
  - await: { failed: all, count: 10, parallel: 10 }
  - respond: { backends: old, checks: 200 }
  - await: { to: old, count: 10 }
  - stopRenewing: old
  - listed: { passing: 0 }
  - measure: { feature: primary loses its lease, failed: all, count: 20, parallel: 20 }
  - backends: { new: { service: db } }
  - await: { to: new }
  # Resolvers do not keep it for a new cluster either.
  - members: { wipe: a }
  - members: { start: a }
  - await: { callers: [library, gateway], failed: all, count: 10, parallel: 10 }
