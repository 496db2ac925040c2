description: A new instance gets a tenth of its share during its warm-up, and then all of it.
target: { passOverSlow: false }
limits:
  warm-up: [dnsmasq, consul]
steps:
  - backends: { old1..2: {} }
  # The first step then outlasts the scenario.
  - rollcall: policy web --warm-up 1h
  - callers: { start: all }
  - await: { to: old1..2, count: 10 }
  - backends: { new: {} }
  - await: { feature: warm-up, to: { old1..2: 95.2, new: 4.8 }, count: 300, parallel: 10 }
  - rollcall: policy web --warm-up 10s
  - await: { to: { old1..2: 66.7, new: 33.3 }, count: 300, parallel: 10 }
  # This one passes through all steps by itself.
  - backends: { newest: {} }
  - await: { to: { old1..2+new: 75, newest: 25 }, count: 300, parallel: 10 }
