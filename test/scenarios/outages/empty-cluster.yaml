description: The cluster returns without its data. Providers register again, first late and then at once.
callers: [library, gateway, dnsmasq, envoy-http, consul]
limits:
  providers are late: [dnsmasq, consul]
steps:
  - rollcall: fail-open web full
  - backends: { w1..3: { registration: session } }
  - callers: { start: all }
  - await: { to: w1..3 }
  - startCalls: { callers: [library, gateway, envoy], pauseMs: 200 }
  - link: { from: providers, state: refused }
  - members: { wipe: a }
  - members: { start: a }
  - holdMs: 20000
  - listed: { passing: 0 }
  - measure: { feature: providers are late, to: w1..3 }
  - link: { from: providers }
  - listed: { passing: 3 }

  - members: { wipe: a }
  - members: { start: a }
  - listed: { passing: 3 }
  - measure: { feature: providers return at once, to: w1..3 }
  - stopCalls: { callers: [library, gateway, envoy], to: { w1..3: 100 } }
