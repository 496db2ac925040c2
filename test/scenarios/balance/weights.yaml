description: Instances with the weights 1 and 10 get calls in that proportion, also while calls overlap.
alone: true
callers: [library, gateway, envoy, xds-node, dns, nginx, consul]
limits:
  weights: [dnsmasq, consul]
steps:
  - backends: { light1..2: { weight: 1 }, heavy1..2: { weight: 10 } }
  - callers: { start: all }
  - await: { to: light1..2+heavy1..2 }
  - latency: { backends: light1..2+heavy1..2, ms: 200 }
  - await: { feature: weights, to: { light1..2: 9.1, heavy1..2: 90.9 }, count: 330, everyMs: 50, waitTimeoutMs: 300000 }
  # Each should get 4.5 %.
  - busiest: { name: weight 1 beside 10, of: light1..2, count: 440, everyMs: 50 }
