description: Machines die, and their addresses drop all packets. Calls go to any instance that works.
callers: [library, gateway, dnsmasq, envoy-http, consul]
isolated: true
steps:
  - rollcall: fail-open web full
  - backends: { w1..10: { registration: session, ttlMs: 10000 } }
  - callers: { start: all }
  - await: { to: w1..10 }
  - powerOff: w1..7
  - listed: { passing: 3 }
  - measure: { feature: 7 of 10 machines die, to: w8..10 }
  - powerOff: w8..10
  - listed: { passing: 0 }
  - measure: { feature: all machines die, failed: all, count: 10, timeoutMs: 5000 }
  - backends: { new: { registration: session } }
  - await: { to: new, timeoutMs: 2000 }
  - measure: { feature: one new machine, to: new }
