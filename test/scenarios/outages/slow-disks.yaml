description: The leader's disk is slow, then hangs, and then all disks hang. No call fails.
callers: [library, gateway, dnsmasq, envoy-http, consul]
members: 3
isolated: true
steps:
  - rollcall: fail-open web full
  - backends: { w1..2: { registration: session, ttlMs: 15000 } }
  - callers: { start: all }
  - await: { to: w1..2 }
  - startCalls: { pauseMs: 500 }
  - rollcall: { args: cluster transfer a, await: true }
  - disk: { of: a, syncMs: 3000 }
  - backends: { w3: {} }
  - measure: { feature: disk is slow, to: w1..3 }

  - disk: { of: a, syncMs: 0 }
  - rollcall: { args: cluster transfer a, await: true }
  - disk: { of: a, syncMs: 3600000 }
  - backends: { w4: {} }
  - measure: { feature: disk hangs, to: w1..4 }

  - disk: { of: all, syncMs: 3600000 }
  # Shows that the disks hang, and outlasts the leases.
  - rollcall: { args: config set key value --timeout 20s, exit: 5 }
  - measure: { feature: all disks hang, to: { w1..2: some, w3..4: any } }
  - stopCalls: { to: { w1..4: 100 } }
