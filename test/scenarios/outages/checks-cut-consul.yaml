description: Checks time out for longer than DeregisterCriticalServiceAfter. The service stays.
callers: [library, gateway, dnsmasq, envoy-http, consul]
steps:
  - rollcall: fail-open web full
  # With ten, the safeguard for the whole cluster would apply too.
  - backends:
      w1..5: { registration: consul, check: true, checkMs: 3000, deregisterAfter: 1m }
      dead: { service: control, registration: consul, check: true, checkMs: 3000, deregisterAfter: 1m }
  - callers: { start: all }
  - await: { to: w1..5 }
  - startCalls: { pauseMs: 1000 }
  - respond: { backends: w1..5, checks: hang }
  - listed: { failing: 5 }
  # Its removal shows that the time has passed.
  - crash: dead
  - holdMs: 65000
  - rollcall: { args: history control, output: deregistered, await: true }
  - respond: { backends: w1..5, checks: 200 }
  - listed: { passing: 5 }
  - measure: { feature: checks return, to: w1..5 }
  - stopCalls: { to: { w1..5: 100 } }
