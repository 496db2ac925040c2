description: Healthy providers lose their link to the members, and their leases expire. Calls go on.
callers: [library, gateway, dnsmasq, envoy-http, consul]
members: 3
# Pauses of a loaded machine must not move calls beyond the capacity of an instance.
target: { passOverSlow: false }
steps:
  - rollcall: fail-open web full
  - backends:
      w1..5: { registration: session, ttlMs: 10000 }
      w6..10: { registration: session, ttlMs: 10000, check: true, checkMs: 3000 }
  - callers: { start: all }
  - await: { to: w1..10 }
  - startCalls: { pauseMs: 200 }
  - link: { from: providers, state: cut }
  - listed: { passing: 0 }
  - measure: { feature: all providers are cut off, to: w1..10, count: 300, capacity: 60 }
  - link: { from: providers }
  - listed: { passing: 10 }
  - stopRenewing: w1..7
  - listed: { passing: 3 }
  - measure: { feature: 7 of 10 are cut off, to: w1..10, count: 300, capacity: 60 }
  - stopCalls: { to: { w1..10: 100 } }
  # The policy makes the difference.
  - rollcall: fail-open web checks
  - await: { to: w8..10 }
