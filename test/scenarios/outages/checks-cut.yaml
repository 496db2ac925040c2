description: Health checks time out at instances that callers can reach.
callers: [library, gateway, dnsmasq, envoy-http, consul]
# Pauses of a loaded machine must not move calls beyond the capacity of an instance.
target: { passOverSlow: false }
limits:
  checks reach 1 of 10: all
steps:
  - rollcall: fail-open web full
  - backends: { w1..10: { check: true, checkMs: 3000 } }
  - callers: { start: all }
  - await: { to: w1..10 }
  - startCalls: { pauseMs: 200 }
  - respond: { backends: w2..10, checks: hang }
  - await: { to: w1 }
  - measure: { feature: checks reach 1 of 10, to: w1..10, capacity: 20 }
  # The others return without a slow start.
  - respond: { backends: w1, checks: hang }
  - listed: { failing: 10 }
  - measure: { feature: checks reach no instance, to: w1..10, count: 300, capacity: 60 }
  - stopCalls: { to: { w1..10: 100 } }
