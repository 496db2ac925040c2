description: One of 11 instances is five times slower. It gets fewer calls until it recovers.
alone: true
callers: [library, gateway, envoy, xds-node, haproxy, nginx]
limits:
  slow instances: [xds-node, haproxy, nginx]
steps:
  - backends: { w1..10: {}, slow: {} }
  - callers: { start: all }
  - await: { to: w1..10+slow, count: 110 }
  - latency: { backends: w1..10, ms: 200 }
  - latency: { backends: slow, ms: 1000 }
  # In turn, it would get 9.1 %.
  - await:
      feature: slow instances
      to: { w1..10+slow: 100 }
      atMost: { backends: slow, percent: 7 }
      count: 330
      everyMs: 50
      waitTimeoutMs: 300000
  - busiest: { name: five times slower, of: slow, count: 880, everyMs: 50 }
  - latency: { backends: slow, ms: 200 }
  - await: { to: { w1..10: 90.9, slow: 9.1 }, count: 660, everyMs: 50, waitTimeoutMs: 300000 }
