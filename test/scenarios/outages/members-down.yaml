description: The cluster loses its quorum, and then its last member. Callers run on, and restart.
callers: [library, gateway, dnsmasq, envoy-http, consul]
members: 3
target: { nearestMember: a }
limits:
  no quorum, new callers: consul
  no member, running callers: dnsmasq
  no member, restarted callers: [dnsmasq, envoy, consul]
steps:
  - rollcall: fail-open web full
  - backends: { w1..3: { registration: session, ttlMs: 10000 } }
  - callers: { start: all }
  - await: { to: w1..3 }
  - startCalls: { pauseMs: 500 }
  - members: { kill: [a, b] }
  # Longer than the leases, and than the 15 s after which a member counts as stale.
  - holdMs: 20000
  - measure: { feature: 'no quorum, running callers', to: w1..3 }
  - stopCalls: { to: { w1..3: 100 } }
  - callers: { wipe: all }
  - callers: { start: all }
  # Even the first call succeeds.
  - calls: { callers: [library, gateway], to: w1..3 }
  - measure: { feature: 'no quorum, new callers', to: w1..3 }

  - members: { start: [a, b] }
  - await: { to: w1..3 }
  - members: { kill: all }
  - holdMs: 10000
  - measure: { feature: 'no member, running callers', to: { w1..3: 100 }, count: 30, parallel: 30, timeoutMs: 6000 }
  - callers: { restart: all }
  - calls: { callers: [library, gateway], to: w1..3 }
  - measure: { feature: 'no member, restarted callers', to: { w1..3: 100 }, count: 30, parallel: 30, timeoutMs: 6000 }

  # A cached answer yields to a fresh one.
  - members: { start: all }
  - backends: { new: {} }
  - await: { to: w1..3+new }
