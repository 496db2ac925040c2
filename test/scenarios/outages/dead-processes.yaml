description: Processes really die, or the service scales to zero. Fail-open keeps none of them.
callers: [library, gateway, dnsmasq, envoy-http, consul]
steps:
  - rollcall: fail-open web full
  - backends: { w1..10: { registration: session, ttlMs: 10000 } }
  - callers: { start: all }
  - await: { to: w1..10 }
  - crash: w1..7
  - listed: { passing: 3 }
  # Without a wait: dead instances must not return while members check them.
  - calls: { callers: [library-http, gateway, envoy], to: w8..10 }
  - measure: { feature: 7 of 10 processes die, to: w8..10 }
  # Their ports stay open, so a call would arrive.
  - deregister: w8..10
  - measure: { feature: scales to zero, failed: all, count: 20, parallel: 20 }
