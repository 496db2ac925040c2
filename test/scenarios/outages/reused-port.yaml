description: Another program takes over the port of a missing instance.
callers: [library, gateway, dnsmasq, envoy-http, consul]
limits:
  unregistered program: all
steps:
  - rollcall: fail-open web full
  - backends:
      w1..6: { registration: session, ttlMs: 10000 }
      w7: { registration: session, ttlMs: 10000, check: true, checkMs: 3000 }
  - callers: { start: all }
  - await: { to: w1..7 }
  - stopRenewing: w1..7
  - backends: { before-expiry: { service: billing, replaces: w1 } }
  - listed: { passing: 0 }
  - backends: { after-expiry: { service: billing, replaces: w2 } }
  - measure: { feature: another service, to: w3..7 }
  # An HTTP check can tell another program from the instance; TCP cannot.
  - backends: { noticed: { registration: none, replaces: w7 } }
  - respond: { backends: noticed, checks: 500 }
  - await: { to: w3..6 }
  - backends: { unnoticed: { registration: none, replaces: w3 } }
  - measure: { feature: unregistered program, to: w4..6 }
